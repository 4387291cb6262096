import type { FileProblem } from '../../base/problem.ts'
import { valueAt } from '../../base/records.ts'
import { type Check, type CommonDraft, problemAt } from '../../spec/draft.ts'
import type { Path, SourceText } from '../../spec/source-text.ts'
import { addonProblems } from './versions.ts'

/** The fields that an imported cluster cannot have, each with the reason. */
const HOST_FIELDS: readonly (readonly [Path, string])[] = [
  [['kubernetes'], 'Slipway does not install, configure or upgrade its Kubernetes'],
  [['endpoint'], 'its kubeconfig gives the endpoint'],
  [['network'], 'it keeps its own CNI and networks'],
  [['providers'], 'Slipway creates no machines for it'],
  [['machines'], 'Slipway does not manage its machines'],
  [['access'], "the firewall and the API server's flags are set on the hosts"],
  [['egress'], 'registry logins, CAs and the proxy are configured on the hosts'],
  [['upgrades'], 'Slipway does not upgrade or restart its machines'],
  [['backup', 'etcd'], 'snapshots of the datastore are taken on the hosts'],
  [['mirrors', 'packages'], 'Slipway installs no packages on its hosts'],
  [['mirrors', 'containerImages'], 'registry mirrors are configured on the hosts'],
  [['mirrors', 'osImages'], 'Slipway creates no machines for it'],
]

/** Reports the fields that need hosts. The value is returned without them, so that the rest can be checked. */
export function withoutHostFields(source: SourceText): {
  readonly value: unknown
  readonly problems: readonly FileProblem[]
} {
  const value = structuredClone(source.value)
  const problems = HOST_FIELDS.flatMap(([path, reason]) => {
    if (valueAt(value, 'spec', ...path) === undefined) return []
    delete (valueAt(value, 'spec', ...path.slice(0, -1)) as Record<string, unknown>)[String(path.at(-1))]
    const field = `\`${path.join('.')}\``
    const what = `an imported cluster cannot have ${field}: ${reason}`
    const remedy = `Remove ${field}. If Slipway built this cluster, remove \`imported\` instead.`
    return problemAt({ source }, ['spec', ...path], ['spec.needs-machines', what, remedy], 'key')
  })
  return { value, problems }
}

/** The settings of an engine that Slipway installs. */
const MANAGED_FIELDS = [
  'version',
  'values',
  'apps',
  'interval',
  'keyType',
  'secrets',
  'project',
  'domain',
  'cancelHealthChecks',
]
const FLUX_FIELDS = ['source', 'decryptionSecret']

/** A field without effect suggests that the user expects Slipway to change their engine, so it is reported. */
export const existingEngine: Check<CommonDraft> = (draft) => {
  const unused = (path: Path, why: string, remedy = `Remove \`${path.join('.')}\`.`): readonly FileProblem[] =>
    valueAt(draft.source.value, 'spec', ...path) === undefined
      ? []
      : [
          problemAt(
            draft,
            ['spec', ...path],
            ['spec.unused-field', `${path.at(-1)} has no effect ${why}`, remedy],
            'key',
          ),
        ]
  const { imported, gitops } = draft.spec
  if (imported === undefined)
    return unused(['gitops', 'existing'], 'on a cluster that Slipway builds', 'Remove it. It needs `spec.imported`.')
  if (gitops.existing === undefined) return []
  return [
    ...MANAGED_FIELDS.flatMap((field) => unused(['gitops', field], 'on your own engine, which Slipway never changes')),
    ...(gitops.existing.engine === 'flux' ? [] : FLUX_FIELDS).flatMap((field) =>
      unused(['gitops', 'existing', field], 'without Flux'),
    ),
    ...(gitops.existing.engine === 'argocd' ? [] : unused(['gitops', 'existing', 'recurse'], 'without Argo CD')),
  ]
}

export const engineVersion: Check<CommonDraft> = (draft) => {
  const { gitops, floatingVersions } = draft.spec
  if (gitops.engine === 'none' || floatingVersions?.engine === 'minor') return []
  return addonProblems(draft, gitops.engine, gitops.version, ['spec', 'gitops', 'version'], 'compat.engine')
}
