import * as z from 'zod'
import { isBundled } from '../../src/core/distributions/index.ts'
import type { FileProblem } from '../../src/core/base/problem.ts'
import { hostName, objectName } from '../../src/core/spec/notation.ts'
import { at, defineComponent, incompatible, type ValidationContext } from './shared/definition.ts'
import { componentSchema } from './shared/fields.ts'
import { knownCluster } from './shared/known-cluster.ts'

const schema = componentSchema('Ingress settings that components share.', {
  class: z
    .enum(['traefik', 'cilium', 'gateway'])
    .describe('Controller that serves the host names. ingress-nginx is retired and not offered.'),
  domain: hostName.describe('Domain for the default host names of components.'),
  issuer: objectName.optional().describe('cert-manager issuer for their certificates.'),
})

type Settings = NonNullable<z.output<typeof schema>>

declare module '../../src/core/spec/component-settings.ts' {
  interface ComponentSettings {
    readonly ingress?: Settings | undefined
  }
}

export const ingress = defineComponent('ingress', {
  schema,
  validate,
  // Earlier releases accepted the field, so it cannot become an error.
  advise: (_spec, { version }) =>
    version === undefined
      ? []
      : [
          {
            what: '`components.ingress.version` has no effect, because this component installs nothing',
            remedy: 'Remove it, and set the version of Traefik or Cilium instead',
          },
        ],
})

function validate(context: ValidationContext, settings: Settings): readonly FileProblem[] {
  const { spec } = context
  const cni = spec.network?.cni
  const report = (what: string, remedy: string) => [incompatible(context, at('ingress', 'class'), what, remedy)]
  if (settings.class === 'gateway' && spec.components.gateway === undefined)
    return report('class "gateway" needs a Gateway, and the spec has none', 'Add `gateway` to `components`.')
  if (knownCluster(spec).mayHaveOwnAddons) return []
  if (settings.class === 'traefik' && spec.components.traefik === undefined && !isBundled(spec, 'traefik'))
    return report('class "traefik" needs Traefik, which is not installed', 'Add `traefik` to `components`.')
  if (settings.class === 'cilium' && !(cni?.kind === 'cilium' && cni.ingress))
    return report(
      `class "cilium" needs Cilium's ingress controller, which is not enabled`,
      'Set `ingress: true` under `network.cni`.',
    )
  return []
}
