import { pack } from '../../sim/mirror/archive.ts'
import { CHART as METALLB_CHART } from '../../templates/components/metallb.ts'
import { sopsOperator } from '../../templates/components/sops-operator.ts'
import type { ChartSource } from '../../src/core/model/component.ts'

const { version } = METALLB_CHART
const definition = (group: string, kind: string, plural: string): string => `apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: ${plural}.${group} }
spec:
  group: ${group}
  scope: Namespaced
  names: { kind: ${kind}, listKind: ${kind}List, plural: ${plural}, singular: ${kind.toLowerCase()} }
  versions:
    - name: v1beta1
      served: true
      storage: true
      schema: { openAPIV3Schema: { type: object, x-kubernetes-preserve-unknown-fields: true } }
`

const POOLS = definition('metallb.io', 'IPAddressPool', 'ipaddresspools')
const ADVERTISEMENTS = definition('metallb.io', 'L2Advertisement', 'l2advertisements')

/** The files of a repository at `/NAME` that has one chart. */
function repositoryOf(
  name: string,
  chartVersion: string,
  files: Readonly<Record<string, string>>,
): ReadonlyMap<string, Buffer> {
  const archive = `${name}-${chartVersion}.tgz`
  const index = `apiVersion: v1\nentries:\n  ${name}:\n    - { apiVersion: v2, name: ${name}, version: ${chartVersion}, urls: [${archive}] }\n`
  const chart = Object.entries({ 'Chart.yaml': `apiVersion: v2\nname: ${name}\nversion: ${chartVersion}\n`, ...files })
  return new Map([
    [`/${name}/index.yaml`, Buffer.from(index)],
    [
      `/${name}/${archive}`,
      Buffer.from(pack(new Map(chart.map(([path, text]) => [`${name}/${path}`, Buffer.from(text)])))),
    ],
  ])
}

/** A minimal MetalLB chart: its CRDs, and a Deployment that exposes one of Slipway's values. */
export const METALLB = repositoryOf('metallb', version, {
  'values.yaml': 'speaker: { ignoreExcludeLB: false, team: none }\n',
  'crds/pools.yaml': POOLS,
  'crds/advertisements.yaml': ADVERTISEMENTS,
  'templates/controller.yaml': `apiVersion: apps/v1
kind: Deployment
metadata: { name: controller, namespace: {{ .Release.Namespace }} }
spec:
  selector: { matchLabels: { app: metallb } }
  template:
    metadata:
      labels: { app: metallb, everywhere: '{{ .Values.speaker.ignoreExcludeLB }}', team: '{{ .Values.speaker.team }}' }
    spec: { containers: [{ name: controller, image: quay.io/metallb/controller:v${version} }] }
`,
})

/** A MetalLB chart that installs nothing of MetalLB, and the CRDs that it lacks. */
export const EMPTY_METALLB = repositoryOf('metallb', version, {
  'templates/empty.yaml': 'apiVersion: v1\nkind: ConfigMap\nmetadata: { name: empty }\n',
})
export const METALLB_CRDS = [POOLS, ADVERTISEMENTS].join('---\n')

/** A chart that is no component. It writes one of its values into a ConfigMap. */
export const GREETER = repositoryOf('greeter', '1.0.0', {
  'templates/greeting.yaml':
    'apiVersion: v1\nkind: ConfigMap\nmetadata: { name: greeting }\ndata:\n  text: {{ .Values.text | quote }}\n',
})

/** A chart with defaults, a volume claim and a CRD. Its ConfigMap has the values that the templates saw, as JSON. */
export const STORE = repositoryOf('store', '1.0.0', {
  'values.yaml': 'limits: { cpu: 200m, memory: 64Mi }\nprobe: { path: /healthz }\n',
  'templates/values.yaml':
    'apiVersion: v1\nkind: ConfigMap\nmetadata: { name: values }\ndata:\n  json: {{ omit .Values "global" | toJson | quote }}\n',
  'templates/claim.yaml': `apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: data }
spec: { storageClassName: manual, accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } }
`,
  'templates/definition.yaml': definition('{{ .Release.Name }}.example.org', 'Item', 'items'),
})

export const SOPS_OPERATOR_CHART = sopsOperator().source as ChartSource

/** A stand-in that decrypts nothing, for specs that need `sops: true`. The operator is in no package registry. */
export const SOPS_OPERATOR = repositoryOf(SOPS_OPERATOR_CHART.chart, SOPS_OPERATOR_CHART.version, {
  'templates/account.yaml': 'apiVersion: v1\nkind: ServiceAccount\nmetadata: { name: operator }\n',
})
