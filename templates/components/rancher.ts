import * as z from 'zod'
import { valueAt } from '../../src/core/base/records.ts'
import { minorOf } from '../../src/core/catalog/catalog.ts'
import type { Advisory } from '../../src/core/model/blueprint.ts'
import { compareVersions } from '../../src/core/catalog/known-faults.ts'
import type { Component, KubeObject } from '../../src/core/model/component.ts'
import type { FileProblem } from '../../src/core/base/problem.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { type CommonDraft, problemAt } from '../../src/core/spec/draft.ts'
import { hostName, secretName } from '../../src/core/spec/notation.ts'
import type { Path } from '../../src/core/spec/source-text.ts'
import { engineChart } from './engine-component.ts'
import { type Chart, chartVersion } from './shared/chart.ts'
import { at, defineComponent, incompatible, type ValidationContext } from './shared/definition.ts'
import { componentSchema } from './shared/fields.ts'
import { hasCertificate, hostRoute, ingressIssuer, ingressProvider, issuersOf, SELF_SIGNED } from './shared/routing.ts'
import { knownCluster } from './shared/known-cluster.ts'

const CHART: Chart = {
  name: 'rancher',
  repository: 'https://releases.rancher.com/server-charts/stable',
  version: '2.15.3',
  // From `kubeVersion` in each chart.
  minimumOnKubernetes: { '1.34': '2.13.0', '1.35': '2.14.0', '1.36': '2.15.0' },
}

/** The newest Kubernetes minor that `kubeVersion` in the chart allows, by Rancher minor. */
const NEWEST_KUBERNETES: Readonly<Record<string, string>> = { '2.15': '1.36' }

const schema = componentSchema(
  "Rancher. With the `fleet` engine, the runner installs it, and Rancher's own Fleet is the engine.",
  {
    host: hostName.describe('Host name, served over HTTPS.'),
    replicas: z.int().min(1).max(5).default(3).describe('Replicas, capped at the number of machines.'),
    bootstrapSecret: secretName
      .default('rancher-bootstrap')
      .describe(
        'Secret with the initial password of `admin` in the key `bootstrapPassword`. Not used with the `fleet` engine.',
      ),
  },
)

type Settings = NonNullable<z.output<typeof schema>>

declare module '../../src/core/spec/component-settings.ts' {
  interface ComponentSettings {
    readonly rancher?: Settings | undefined
  }
}

export const rancher = defineComponent('rancher', {
  schema,
  chart: CHART,
  hostName: (_spec, { host }) => host,
  validateKubernetesVersion,
  validate,
  advise,
  render,
})

function validateKubernetesVersion(draft: CommonDraft, { version }: Settings): readonly FileProblem[] {
  const { kubernetesVersion } = knownCluster(draft.spec)
  if (kubernetesVersion === undefined) return []
  const kubernetes = minorOf(kubernetesVersion)
  const minor = minorOf(chartVersion(CHART, version) ?? '')
  const newest = NEWEST_KUBERNETES[minor]
  if (newest === undefined || kubernetes.localeCompare(newest, 'en', { numeric: true }) <= 0) return []
  return [
    problemAt(
      draft,
      ['spec', 'kubernetes', 'version'],
      [
        'compat.rancher',
        `the Rancher ${minor} chart does not support Kubernetes ${kubernetes}`,
        `Stay on Kubernetes ${newest}, or first set a newer Rancher in \`components.rancher.version\`.`,
      ],
    ),
  ]
}

function validate(context: ValidationContext, { host, version }: Settings): readonly FileProblem[] {
  const { spec } = context
  const provider = ingressProvider(spec)
  const problems: FileProblem[] = []
  // Rancher redirects every HTTP request to HTTPS.
  if (provider !== undefined && !hasCertificate(spec, host))
    problems.push(
      incompatible(
        context,
        at('rancher', 'host'),
        'Rancher requires HTTPS, and this host name has no certificate',
        provider === 'gateway'
          ? `Add ${host} to \`gateway.hosts\`.`
          : 'Add `cert-manager` with an `issuer`, and set `ingress.issuer` to it.',
      ),
    )
  return providesEngine(spec) ? [...problems, ...checkAsEngine(context, version)] : problems
}

/** Rancher installs its own Fleet, which cannot coexist with a standalone one. */
const providesEngine = ({ gitops }: ClusterSpec): boolean => gitops.engine === 'fleet'

/** Older charts cannot be installed before cert-manager and an ingress controller, which Fleet deploys. */
const OLDEST_ENGINE = '2.15'

function checkAsEngine(context: ValidationContext, version: string | undefined): readonly FileProblem[] {
  const unused = (path: Path, what: string, remedy: string) =>
    valueAt(context.source.value, ...path) === undefined
      ? []
      : [problemAt(context, path, ['spec.unused-field', what, remedy], 'key')]
  const minor = minorOf(chartVersion(CHART, version) ?? CHART.version)
  return [
    ...unused(
      ['spec', 'gitops', 'version'],
      'version has no effect, because Rancher selects the version of its Fleet',
      'Remove `version`, and set `components.rancher.version` instead.',
    ),
    ...unused(
      at('rancher', 'bootstrapSecret'),
      'bootstrapSecret has no effect, because Rancher starts before Fleet can deliver a Secret',
      'Remove `bootstrapSecret`. Rancher generates the password in the Secret cattle-system/bootstrap-secret.',
    ),
    ...(minor.localeCompare(OLDEST_ENGINE, 'en', { numeric: true }) >= 0
      ? []
      : [
          problemAt(context, at('rancher', 'version'), [
            'compat.rancher',
            `Rancher ${minor} cannot be installed as the GitOps engine`,
            `Use Rancher ${OLDEST_ENGINE} or later.`,
          ]),
        ]),
  ]
}

function advise(spec: ClusterSpec): readonly Advisory[] {
  if (ingressProvider(spec) !== 'gateway' || issuersOf(spec)[0] !== SELF_SIGNED) return []
  return [
    {
      what: "Other clusters cannot register with Rancher, because their agents do not trust the Gateway's self-signed certificate",
      remedy: 'To manage other clusters, use an ACME issuer, or serve Rancher through an ingress controller',
    },
  ]
}

const NAME = 'rancher'
/** Rancher's agents and charts hard-code this namespace. */
const NAMESPACE = 'cattle-system'

/** Signs with the CA that Rancher generates at its first start, and that its agents pin. */
const RANCHER_CA: KubeObject = {
  apiVersion: 'cert-manager.io/v1',
  kind: 'Issuer',
  metadata: { name: 'rancher-ca', namespace: NAMESPACE },
  spec: { ca: { secretName: 'tls-rancher' } },
}

/**
 * Rancher publishes its CA only with `tls: ingress` and the source `rancher`. The Gateway's source keeps the chart from
 * rendering an Issuer, whose CRD may not exist yet.
 * @see rancher/rancher, chart/templates/deployment.yaml and ingate/issuer-rancher.yaml
 */
const PRIVATE_TLS = {
  tls: 'ingress',
  agentTLSMode: 'strict',
  ingress: { tls: { source: 'rancher' } },
  gateway: { gatewayClass: { tls: { source: 'secret' } } },
}
const PUBLIC_TLS = { tls: 'external', agentTLSMode: 'system-store' }

/**
 * TLS ends at the Ingress or Gateway. Rancher stores clusters and users in the Kubernetes API, so it is stateful: it
 * stays when the component is removed, until the user runs Rancher's cleanup tool.
 * @see https://github.com/rancher/rancher-cleanup
 */
function render(spec: ClusterSpec, settings: Settings): readonly Component[] {
  const { host, bootstrapSecret } = settings
  const isPrivate = ingressProvider(spec) !== 'gateway' && ingressIssuer(spec) === SELF_SIGNED
  const release = { name: NAME, namespace: NAMESPACE, version: settings.version, stateful: true }
  const values = {
    hostname: host,
    // A second replica on the same machine adds no availability.
    replicas: Math.min(settings.replicas, knownCluster(spec).machines?.length ?? Infinity),
    ...(isPrivate ? PRIVATE_TLS : PUBLIC_TLS),
    networkExposure: { type: 'none' },
    // Argo CD would run this hook when the Application is deleted, although Rancher stays.
    postDelete: { enabled: false },
  }
  const password = 'bootstrapPassword'
  // The pod waits for this Secret. Without a password, Rancher generates one and ignores any that is set later.
  const secretKeyRef = { name: bootstrapSecret, key: password }
  const fleet = spec.gitops.values === undefined ? {} : { fleet: JSON.stringify(spec.gitops.values) }
  const chart: Component = providesEngine(spec)
    ? {
        // The runner applies the mirrors itself.
        ...engineChart({ mirrors: { ...spec.mirrors, charts: {} } }, CHART, {
          ...release,
          values: { ...values, ...fleet },
        }),
        owner: 'runner',
      }
    : engineChart(spec, CHART, {
        ...release,
        values: { ...values, extraEnv: [{ name: 'CATTLE_BOOTSTRAP_PASSWORD', valueFrom: { secretKeyRef } }] },
        credentials: [
          {
            secret: bootstrapSecret,
            keys: [{ name: password, text: 'initial password of the user admin', from: 'generated' }],
          },
        ],
      })
  const issuer = isPrivate ? RANCHER_CA : undefined
  const route = hostRoute(spec, { name: NAME, namespace: NAMESPACE, host, service: NAME, port: 80, issuer })
  // The route stays too, because downstream clusters connect to this host name.
  return [chart, ...route.map((component) => ({ ...component, stateful: true }))]
}

/**
 * The runner installs a Rancher that provides the engine, so a raised default would reach it with no pull request.
 * Without `version`, it therefore stays on an older version that is installed.
 */
export function withInstalledRancher<Spec extends ClusterSpec>(spec: Spec, installed: string | undefined): Spec {
  const settings = spec.components.rancher
  if (settings === undefined || settings.version !== undefined || installed === undefined || !providesEngine(spec))
    return spec
  if (!/^2\.\d+\.\d+$/.test(installed) || compareVersions(installed, CHART.version) >= 0) return spec
  return { ...spec, components: { ...spec.components, rancher: { ...settings, version: installed } } }
}
