import type { FileProblem } from '../model/problem.ts'
import { type Draft, problemAt } from './draft.ts'
import { ownerOf } from './schema-problem.ts'
import type { Path } from './source-text.ts'

/**
 * What this release can plan, as paths into the document; `*` stands for any name or index, a path that ends in `**` for
 * everything below. Whatever the schema allows and this list does not is refused by name, so a field is never ignored.
 * A field with values is only supported at those.
 */
const SUPPORTED: Readonly<Record<string, readonly unknown[] | 'any'>> = {
  apiVersion: 'any',
  kind: 'any',
  'metadata.name': 'any',
  'spec.lifecycle': 'any',
  'spec.kubernetes.distribution': ['kubeadm', 'k3s'],
  'spec.kubernetes.version': 'any',
  'spec.kubernetes.runtime': ['containerd', 'crio'],
  'spec.kubernetes.runtime.kind': 'any',
  'spec.kubernetes.runtime.version': 'any',
  'spec.kubernetes.kubelet.maxPods': 'any',
  'spec.kubernetes.kubelet.featureGates.**': 'any',
  'spec.kubernetes.kubelet.systemReserved.**': 'any',
  'spec.kubernetes.kubelet.readOnlyPort': [false],
  'spec.kubernetes.proxyMode': 'any',
  'spec.kubernetes.firewall': 'any',
  'spec.kubernetes.packages.**': 'any',
  'spec.kubernetes.datastore': 'any',
  // Without CoreDNS nobody would know when the cluster answers names.
  'spec.kubernetes.disable.*': ['traefik', 'servicelb', 'local-storage', 'metrics-server'],
  'spec.kubernetes.secretsEncryption': 'any',
  'spec.kubernetes.embeddedRegistry': 'any',
  'spec.kubernetes.tailnet.**': 'any',
  'spec.kubernetes.upgradeByController': [false],
  'spec.endpoint.address': 'any',
  'spec.endpoint.port': 'any',
  'spec.endpoint.keptBy': 'any',
  'spec.endpoint.certSANs.**': 'any',
  'spec.network.pods': 'any',
  'spec.network.services': 'any',
  'spec.network.dnsDomain': 'any',
  'spec.network.cni.kind': ['cilium', 'flannel'],
  'spec.network.cni.version': 'any',
  'spec.network.cni.backend': 'any',
  'spec.network.cni.interface': 'any',
  'spec.network.cni.encryption': 'any',
  'spec.network.cni.routing': 'any',
  'spec.network.cni.loadBalancer.**': 'any',
  'spec.network.cni.gatewayApi': 'any',
  'spec.network.cni.ingress': 'any',
  'spec.network.cni.hubble.relay': 'any',
  'spec.network.cni.hubble.ui': 'any',
  'spec.network.cni.mtu': 'any',
  'spec.providers.*.kind': ['proxmox'],
  'spec.providers.*.connection': 'any',
  'spec.providers.*.image.**': 'any',
  'spec.providers.*.template': 'any',
  'spec.providers.*.storage': 'any',
  'spec.providers.*.imageStorage': 'any',
  'spec.providers.*.bridge': 'any',
  'spec.providers.*.vlan': 'any',
  'spec.providers.*.gateway': 'any',
  'spec.providers.*.nameservers.**': 'any',
  'spec.providers.*.searchDomain': 'any',
  'spec.providers.*.pool': 'any',
  'spec.providers.*.cpuType': 'any',
  'spec.providers.*.user': 'any',
  'spec.providers.*.authorizedKeys.**': 'any',
  'spec.machines.*.name': 'any',
  'spec.machines.*.role': 'any',
  'spec.machines.*.labels.**': 'any',
  'spec.machines.*.taints.**': 'any',
  'spec.machines.*.optional': 'any',
  'spec.machines.*.reserved.**': 'any',
  'spec.machines.*.provider': 'any',
  'spec.machines.*.node.**': 'any',
  'spec.machines.*.id.**': 'any',
  'spec.machines.*.address.**': 'any',
  'spec.machines.*.cores': 'any',
  'spec.machines.*.memory': 'any',
  'spec.machines.*.disk': 'any',
  'spec.machines.*.extraDisks.**': 'any',
  'spec.machines.*.passthrough.**': 'any',
  'spec.machines.*.performance.hugePages': [false],
  'spec.machines.*.gpus.nvidia': 'any',
  'spec.machines.*.gpus.driver': ['operator', 'none'],
  'spec.machines.*.gpus.driverBranch': 'any',
  'spec.machines.*.gpus.sharing.**': 'any',
  'spec.machines.*.host.**': 'any',
  'spec.machines.*.user': 'any',
  'spec.machines.*.port': 'any',
  'spec.machines.*.hostKey.**': 'any',
  'spec.components.authentik.**': 'any',
  'spec.components.cephfs.**': 'any',
  'spec.components.cert-manager.**': 'any',
  'spec.components.external-dns.mode': ['api'],
  'spec.components.external-dns.provider': 'any',
  'spec.components.external-dns.records.**': 'any',
  'spec.components.external-dns.tokenSecret': 'any',
  'spec.components.external-dns.version': 'any',
  'spec.components.external-dns.zones.**': 'any',
  'spec.components.gateway.address': 'any',
  'spec.components.gateway.class': ['cilium'],
  'spec.components.gateway.hosts.**': 'any',
  'spec.components.gpu-operator.dcgm': 'any',
  'spec.components.gpu-operator.mig': ['none'],
  'spec.components.gpu-operator.timeSlicing': 'any',
  'spec.components.gpu-operator.toolkit': 'any',
  'spec.components.gpu-operator.version': 'any',
  'spec.components.ingress.**': 'any',
  'spec.components.jupyterhub.auth': ['dummy', 'oauth'],
  'spec.components.jupyterhub.authSecret': 'any',
  'spec.components.jupyterhub.cullAfter': 'any',
  'spec.components.jupyterhub.home.**': 'any',
  'spec.components.jupyterhub.host': 'any',
  'spec.components.jupyterhub.oauth.**': 'any',
  'spec.components.jupyterhub.profiles.**': 'any',
  'spec.components.jupyterhub.scratch.**': 'any',
  'spec.components.jupyterhub.version': 'any',
  'spec.components.local-path.class': 'any',
  'spec.components.local-path.default': 'any',
  'spec.components.local-path.path': 'any',
  'spec.components.local-path.purpose': 'any',
  'spec.components.metallb.**': 'any',
  'spec.components.metrics-server.**': 'any',
  'spec.components.monitoring.host': 'any',
  'spec.components.monitoring.logs': 'any',
  'spec.components.monitoring.retention': 'any',
  'spec.components.monitoring.storage.**': 'any',
  'spec.components.monitoring.version': 'any',
  'spec.components.nfs.**': 'any',
  'spec.components.postgresql.instances': 'any',
  'spec.components.postgresql.namespace': 'any',
  'spec.components.postgresql.secret': 'any',
  'spec.components.postgresql.storage.**': 'any',
  'spec.components.postgresql.version': 'any',
  'spec.components.quotas.**': 'any',
  'spec.components.rancher.**': 'any',
  'spec.components.scratch.class': 'any',
  'spec.components.scratch.default': 'any',
  'spec.components.scratch.path': 'any',
  'spec.components.scratch.purpose': 'any',
  'spec.components.storage-classes.**': 'any',
  'spec.components.tailscale-operator.**': 'any',
  'spec.components.traefik.address': 'any',
  'spec.components.traefik.gatewayApi': [false],
  'spec.components.traefik.replicas': 'any',
  'spec.components.traefik.tcp.**': 'any',
  'spec.components.traefik.version': 'any',
  'spec.components.valkey.namespace': 'any',
  'spec.components.valkey.secret': 'any',
  'spec.components.valkey.storage.**': 'any',
  'spec.gitops.engine': 'any',
  'spec.gitops.version': 'any',
  'spec.gitops.repository.**': 'any',
  'spec.gitops.keyType': 'any',
  'spec.gitops.apps': 'any',
  'spec.gitops.interval': 'any',
  'spec.gitops.secrets.sops': 'any',
  'spec.mirrors.**': 'any',
  'spec.upgrades.parallel': 'any',
  'spec.upgrades.drainTimeout': 'any',
  'spec.upgrades.osPackages': 'any',
  'spec.upgrades.window.**': 'any',
  'spec.backup.etcd.schedule': 'any',
  'spec.backup.etcd.keep': 'any',
  'spec.backup.etcd.recipients.**': 'any',
  'spec.backup.etcd.s3.**': 'any',
}

/** The list once more, taken apart: each field of a file is looked up in all of it. */
const PATTERNS = Object.entries(SUPPORTED).map(([pattern, values]) => {
  const parts = pattern.split('.')
  const open = parts.at(-1) === '**'
  return { fixed: open ? parts.slice(0, -1) : parts, open, values }
})

const REACHED =
  'Leave it out: an entry of `traefik.tcp` leads to it from outside of the cluster, and `external-dns.records` gives that a name.'

/** What to do today instead, where leaving a field out leaves a need. */
const INSTEAD: Readonly<Record<string, string>> = {
  'spec.components.postgresql.host': REACHED,
  'spec.components.valkey.host': REACHED,
  'spec.backup.volumes':
    "Leave it out, and install Velero yourself from the cluster's `apps/` folder: `backup.etcd` saves what the API knows, not what is on volumes.",
}

/** Fields that choose a form: when the choice itself is not supported, the fields beside it are not listed too. */
const CHOICES = new Set(['distribution', 'kind'])

type Verdict = 'yes' | 'deeper' | { readonly only: readonly unknown[] } | 'no'

/** Whether the field at `path` can be planned. Names the words of the schema; lists and names are `*`. */
export function supportOf(path: Path, value: unknown): Verdict {
  // Component by component.
  let deeper = path.length === 2 && path[1] === 'components'
  for (const { fixed, open, values } of PATTERNS) {
    if (!fixed.every((part, i) => i >= path.length || part === '*' || part === path[i])) continue
    if (path.length < fixed.length) deeper = true
    else if (path.length === fixed.length || open) {
      if (values === 'any' || values.includes(value)) return 'yes'
      if (typeof value !== 'object') return { only: values }
    }
  }
  return deeper && typeof value === 'object' ? 'deeper' : 'no'
}

/**
 * Everything that the file says and this release cannot plan, each at its field.
 * @param broken - Paths whose values have the wrong form: what they were to say is not known.
 */
export function unsupported(draft: Draft, broken: readonly Path[]): readonly FileProblem[] {
  return written(draft, new Set(broken.map((path) => JSON.stringify(path))), draft.source.value, [])
}

function written(draft: Draft, broken: ReadonlySet<string>, value: unknown, path: Path): readonly FileProblem[] {
  if (typeof value !== 'object' || value === null) return []
  const entries: readonly (readonly [string | number, unknown])[] = Array.isArray(value)
    ? value.map((item, i) => [i, item] as const)
    : Object.entries(value)
  const choice = entries.find(
    ([name, chosen]) => CHOICES.has(String(name)) && typeof supportOf([...path, name], chosen) === 'object',
  )
  return (choice === undefined ? entries : [choice]).flatMap(([name, inner]): readonly FileProblem[] => {
    const at = [...path, name]
    if (broken.has(JSON.stringify(at))) return []
    const verdict = supportOf(at, inner)
    if (verdict === 'yes' || (isEmpty(inner) && path[1] !== 'components')) return []
    if (verdict === 'deeper') return written(draft, broken, inner, at)
    const shown = typeof inner === 'object' ? '' : ` ${JSON.stringify(inner)}`
    const what = `${String(name)}${shown}${ownerOf(path, draft.source.value)} is not yet supported`
    const remedy =
      verdict === 'no'
        ? (INSTEAD[at.join('.')] ?? 'Remove this field. This release does not support it.')
        : `This release plans: ${verdict.only.map(String).join(', ')}.`
    return [problemAt(draft, at, ['spec.not-yet-supported', what, remedy], verdict === 'no' ? 'key' : 'value')]
  })
}

/** Says nothing: `labels: {}`. A component with no settings does say something. */
function isEmpty(value: unknown): boolean {
  return value === null || (typeof value === 'object' && Object.keys(value).length === 0)
}
