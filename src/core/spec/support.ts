import type { FileProblem } from '../model/problem.ts'
import { type Draft, problemAt } from './draft.ts'
import { ownerOf } from './schema-problem.ts'
import type { Path } from './source-text.ts'

/** Supported values by path pattern. */
export type SupportedFields = Readonly<Record<string, readonly unknown[] | 'any'>>

/** A component's supported settings and its remedies for unsupported ones, by path below the component. */
export interface ComponentSupport {
  readonly name: string
  readonly supported: SupportedFields
  readonly alternatives?: Readonly<Record<string, string>>
}

/**
 * What this release can plan, as paths into the document; `*` stands for any name or index, a path that ends in `**` for
 * everything below. Whatever the schema allows and this list does not is refused by name, so a field is never ignored.
 * A field with values is only supported at those.
 */
const SUPPORTED: SupportedFields = {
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

/** What to do today instead, where leaving a field out leaves a need. */
const INSTEAD: Readonly<Record<string, string>> = {
  'spec.backup.volumes':
    "Leave it out, and install Velero yourself from the cluster's `apps/` folder: `backup.etcd` saves what the API knows, not what is on volumes.",
}

export interface SupportTable {
  readonly patterns: readonly {
    readonly fixed: readonly string[]
    readonly open: boolean
    readonly values: SupportedFields[string]
  }[]
  readonly alternatives: ReadonlyMap<string, string>
}

/** Merges the components' rows with the core's, and splits each pattern once because every field is matched against all. */
export function supportTable(components: readonly ComponentSupport[]): SupportTable {
  const below = <T>(name: string, rows: Readonly<Record<string, T>> = {}) =>
    Object.entries(rows).map(([path, value]) => [`spec.components.${name}.${path}`, value] as const)
  const rows = [...Object.entries(SUPPORTED), ...components.flatMap(({ name, supported }) => below(name, supported))]
  return {
    patterns: rows.map(([pattern, values]) => {
      const parts = pattern.split('.')
      const open = parts.at(-1) === '**'
      return { fixed: open ? parts.slice(0, -1) : parts, open, values }
    }),
    alternatives: new Map([
      ...Object.entries(INSTEAD),
      ...components.flatMap(({ name, alternatives }) => below(name, alternatives)),
    ]),
  }
}

/** Fields that choose a form: when the choice itself is not supported, the fields beside it are not listed too. */
const CHOICES = new Set(['distribution', 'kind'])

export type Verdict = 'yes' | 'deeper' | { readonly only: readonly unknown[] } | 'no'

/** Whether the field at `path` can be planned. Names the words of the schema; lists and names are `*`. */
export function supportIn(table: SupportTable, path: Path, value: unknown): Verdict {
  // Component by component.
  let deeper = path.length === 2 && path[1] === 'components'
  for (const { fixed, open, values } of table.patterns) {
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
export function unsupported(table: SupportTable, draft: Draft, broken: readonly Path[]): readonly FileProblem[] {
  return written(table, draft, new Set(broken.map((path) => JSON.stringify(path))), draft.source.value, [])
}

function written(
  table: SupportTable,
  draft: Draft,
  broken: ReadonlySet<string>,
  value: unknown,
  path: Path,
): readonly FileProblem[] {
  if (typeof value !== 'object' || value === null) return []
  const entries: readonly (readonly [string | number, unknown])[] = Array.isArray(value)
    ? value.map((item, i) => [i, item] as const)
    : Object.entries(value)
  const choice = entries.find(
    ([name, chosen]) => CHOICES.has(String(name)) && typeof supportIn(table, [...path, name], chosen) === 'object',
  )
  return (choice === undefined ? entries : [choice]).flatMap(([name, inner]): readonly FileProblem[] => {
    const at = [...path, name]
    if (broken.has(JSON.stringify(at))) return []
    const verdict = supportIn(table, at, inner)
    if (verdict === 'yes' || (isEmpty(inner) && path[1] !== 'components')) return []
    if (verdict === 'deeper') return written(table, draft, broken, inner, at)
    const shown = typeof inner === 'object' ? '' : ` ${JSON.stringify(inner)}`
    const what = `${String(name)}${shown}${ownerOf(path, draft.source.value)} is not yet supported`
    const remedy =
      verdict === 'no'
        ? (table.alternatives.get(at.join('.')) ?? 'Remove this field. This release does not support it.')
        : `This release plans: ${verdict.only.map(String).join(', ')}.`
    return [problemAt(draft, at, ['spec.not-yet-supported', what, remedy], verdict === 'no' ? 'key' : 'value')]
  })
}

/** Says nothing: `labels: {}`. A component with no settings does say something. */
function isEmpty(value: unknown): boolean {
  return value === null || (typeof value === 'object' && Object.keys(value).length === 0)
}
