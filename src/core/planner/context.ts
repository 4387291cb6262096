import type { Blueprint } from '../model/blueprint.ts'
import { type Facts, type HostFacts, isOfCluster, type NodeFacts, type VmFacts } from '../model/facts.ts'
import { ownerMark } from '../model/owner-mark.ts'
import type { ClusterSpec, Kubernetes, Machine, ProxmoxProvider } from '../spec/cluster-spec.ts'
import type { SshTarget } from '../model/steps/host.ts'

/** What planning compares: the wanted cluster, what its templates say, and what was seen of it. */
export interface PlanContext<K extends Kubernetes = Kubernetes> {
  readonly spec: ClusterSpec & { readonly kubernetes: K }
  readonly blueprint: Blueprint
  readonly facts: Facts
  /** In the order of the spec. */
  readonly machines: readonly MachineView[]
  /** The machine that `kubeadm init` runs on when there is no cluster. */
  readonly first: MachineView | undefined
  /** Nodes, VMs with our mark and hosts of the cluster that the spec does not have, by name. */
  readonly leaving: readonly LeavingMachine[]
  /** Those that stay until the API answers, although the spec does not have them. */
  readonly held: readonly string[]
  /** Nodes that neither the spec has nor Slipway made: somebody joined them by hand, and they stay as they are. */
  readonly foreign: readonly string[]
}

/** One machine of the spec beside what was seen of it. */
export interface MachineView {
  readonly machine: Machine
  /** Set for virtual machines. */
  readonly provider?: ProxmoxProvider
  readonly mark: string
  readonly target: SshTarget
  /** `to-make` when there is none; `unseen` when the provider was not asked, but the machine is known to run. */
  readonly vm: 'none' | 'to-make' | 'unseen' | 'there'
  readonly vmFacts?: VmFacts
  readonly host?: HostFacts
  readonly node?: NodeFacts
  /** Its Node stands for nothing that would be a member: it is taken out of the cluster and joins as a new machine. */
  readonly rebuilt: boolean
  /** An optional machine that is not reachable now; it is left for another time. */
  readonly skipped: boolean
}

/** A VM with our mark, as it was seen. */
export type OwnedVm = Facts['strays'][number]

export interface LeavingMachine {
  readonly name: string
  readonly node?: NodeFacts
  /** How to reach it: set for a machine that answered when a spec still had it. */
  readonly target?: SshTarget
  readonly stray?: OwnedVm
}

export function createPlanContext(spec: ClusterSpec, blueprint: Blueprint, facts: Facts): PlanContext {
  const machines = spec.machines.map((machine) => view(spec, facts, machine))
  const gone = leaving(spec, facts)
  const known = new Set([...spec.machines, ...gone].map(({ name }) => name))
  return {
    spec,
    blueprint,
    facts,
    machines,
    first: machines.find(({ machine }) => machine.role === 'control-plane'),
    leaving: gone,
    held: [],
    foreign: Object.keys(facts.kubernetes?.nodes ?? {})
      .filter((name) => !known.has(name))
      .sort(),
  }
}

/**
 * Nobody leaves a cluster whose API does not answer: pods could not move away, and a control plane would be gone without
 * having left etcd.
 */
export function withoutRemovals(now: PlanContext): PlanContext {
  return { ...now, leaving: [], held: [...new Set(now.leaving.map(({ name }) => name))] }
}

/** Whether it is a node of the cluster now and stays one. */
export function isMember(view: MachineView): boolean {
  return view.node !== undefined && !view.rebuilt
}

/** Whether a node can take pods now or in a moment: one that answers without being Ready is on its way, or looked after. */
export function isResponsive({ node, host }: MachineView): boolean {
  return node?.ready === true || host?.reachable === true
}

/**
 * Whether the VM with the spec's id is the machine, so that any other one with its mark is a copy. One that is off while
 * the machine answers is the copy itself.
 */
export function isInPlace({ machine, vmFacts, host }: MachineView): boolean {
  if (machine.kind !== 'vm' || vmFacts?.owner !== 'this-cluster' || vmFacts.vmid !== machine.vmid) return false
  return vmFacts.running || host?.reachable !== true
}

/** Whether it may be in the cluster, for all that was seen: neither is its VM known to be gone, nor is its host empty. */
export function mayRun(facts: Facts, { machine, host, vm }: MachineView): boolean {
  if (host?.reachable === true) return host.kubeadm !== 'none'
  return machine.kind === 'host' || vm !== 'to-make' || getOwn(facts.machines, machine.name) === undefined
}

/**
 * Whether it is a VM of ours that runs and that this runner has never logged in to, while no cluster is seen: it was cut off
 * at its first start, or another runner has made a cluster with it.
 */
export function isUnknown({ facts }: PlanContext, { vmFacts, host }: MachineView): boolean {
  return facts.kubernetes === undefined && vmFacts?.owner === 'this-cluster' && vmFacts.running && host === undefined
}

/** Whether there was a cluster of which nothing is left where it began: what starts there now is another one, and empty. */
export function isClusterLost({ facts, first }: PlanContext): boolean {
  return facts.apiSilent === true && first !== undefined && !mayRun(facts, first)
}

/** Whether there may be a cluster whose API does not answer now: what its machines run is not known then. */
export function isApiUnreachable(situation: PlanContext): boolean {
  return situation.facts.apiSilent === true && !isClusterLost(situation)
}

function view(spec: ClusterSpec, facts: Facts, machine: Machine): MachineView {
  const seen = getOwn(facts.machines, machine.name)
  const node = facts.kubernetes === undefined ? undefined : getOwn(facts.kubernetes.nodes, machine.name)
  const vm = vmState(machine, seen, node)
  const host = vm === 'to-make' ? undefined : seen?.host
  const emptied = isEmptied(host, node)
  const rebuilt = emptied || (node !== undefined && (vm === 'to-make' || node.leaving === true))
  return {
    machine,
    ...(machine.kind === 'vm' ? optional('provider', getOwn(spec.providers, machine.provider)) : {}),
    mark: ownerMark(spec, machine.name),
    target: sshTarget(spec, machine),
    vm,
    ...optional('vmFacts', seen?.vm),
    ...optional('host', emptied ? unprepared(host) : host),
    ...optional('node', node),
    rebuilt,
    skipped: machine.optional && host?.reachable === false,
  }
}

/**
 * Installed anew, or reset: a kubelet that has lost its credentials never comes back by itself. One that was cut off while
 * it joined has none yet, and joins to its end.
 */
function isEmptied(host: HostFacts | undefined, node: NodeFacts | undefined): boolean {
  return host?.reachable === true && host.kubeadm === 'none' && host.joining !== true && node?.ready === false
}

/** Whoever emptied it may have taken programs away as well, whatever our own note there says. */
function unprepared(host: HostFacts | undefined): HostFacts | undefined {
  if (host === undefined) return undefined
  const { recipeDigest: _, ...others } = host
  return others
}

/**
 * A VM that was looked for and not found has to be made. When nobody looked, or the provider did not answer, a node in
 * the cluster or our own preparation on a host that answers are proof enough that it is there.
 */
function vmState(
  machine: Machine,
  seen: Facts['machines'][string] | undefined,
  node: NodeFacts | undefined,
): MachineView['vm'] {
  if (machine.kind === 'host') return 'none'
  if (seen?.vm !== undefined) return 'there'
  if (seen?.hidden === true) return 'unseen'
  if (seen?.host?.reachable === true && (seen.host.kubeadm === 'this-cluster' || seen.host.recipeDigest !== undefined))
    return 'unseen'
  return seen === undefined && node !== undefined ? 'unseen' : 'to-make'
}

function sshTarget(spec: ClusterSpec, machine: Machine): SshTarget {
  if (machine.kind === 'host') {
    const { name, address, port, user, hostKey } = machine
    return { machine: name, address, port, user, hostKey: { from: 'spec', key: hostKey } }
  }
  return {
    machine: machine.name,
    address: machine.address,
    port: 22,
    user: getOwn(spec.providers, machine.provider)?.user ?? 'root',
    hostKey: { from: 'recorded' },
  }
}

function leaving(spec: ClusterSpec, facts: Facts): readonly LeavingMachine[] {
  const wanted = new Set(spec.machines.map(({ name }) => name))
  const nodes = facts.kubernetes?.nodes ?? {}
  const strays = [...facts.strays, ...strandedBy(wanted, facts)].filter(({ name }) => !wanted.has(name))
  const ours = Object.keys(nodes).filter((name) => isOurs(name, facts))
  const names = new Set([...ours, ...strays.map(({ name }) => name), ...withoutNode(facts)])
  return [...names]
    .filter((name) => !wanted.has(name))
    .sort((a, b) => (a < b ? -1 : 1))
    .flatMap((name) => {
      const ofName = strays.filter((stray) => stray.name === name).sort((a, b) => a.vmid - b.vmid)
      const [stray, ...others] = ofName
      return [
        {
          name,
          ...optional('node', getOwn(nodes, name)),
          ...optional('stray', stray),
          ...optional('target', formerTarget(name, getOwn(facts.machines, name)?.host)),
        },
        ...others.map((other) => ({ name, stray: other })),
      ]
    })
}

/** Its node says so, or it was looked at because a spec still had it: no host of another cluster is taken into care. */
function isOurs(name: string, { kubernetes, machines }: Facts): boolean {
  const before = getOwn(machines, name)
  return (
    getOwn(kubernetes?.nodes ?? {}, name)?.ours === true || (before !== undefined && before.host?.kubeadm !== 'another')
  )
}

/** Hosts that were cut off on their way into the cluster, or whose node somebody deleted: etcd may count on them all the same. */
function withoutNode({ kubernetes, apiSilent, machines }: Facts): readonly string[] {
  if (kubernetes === undefined && apiSilent !== true) return []
  return Object.entries(machines).flatMap(([name, { host, vm }]) =>
    vm === undefined && host !== undefined && isOfCluster(host) && formerTarget(name, host) !== undefined ? [name] : [],
  )
}

function formerTarget(machine: string, host: HostFacts | undefined): SshTarget | undefined {
  if (host?.reachable !== true || host.login === undefined || host.hostKey === undefined) return undefined
  return { machine, ...host.login, hostKey: { from: 'spec', key: host.hostKey } }
}

/** Our VMs that no machine of the spec stands for any more; when they were seen, another spec still had them. */
function strandedBy(wanted: ReadonlySet<string>, facts: Facts): Facts['strays'] {
  return Object.entries(facts.machines).flatMap(([name, { vm }]) => {
    if (wanted.has(name) || vm?.owner !== 'this-cluster' || vm.connection === undefined) return []
    const { connection, node, vmid, disks } = vm
    const known = facts.strays.some((stray) => stray.connection === connection && stray.vmid === vmid)
    return known ? [] : [{ connection, node, vmid, name, disks }]
  })
}

/** A member of a record that is really its own: names come from files and hosts, `constructor` is a valid one. */
export function getOwn<T>(record: Readonly<Record<string, T>>, key: string): T | undefined {
  return Object.hasOwn(record, key) ? record[key] : undefined
}

function optional<K extends string, V>(key: K, value: V | undefined): { readonly [P in K]?: V } {
  return value === undefined ? {} : ({ [key]: value } as { readonly [P in K]?: V })
}
