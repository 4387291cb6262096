import { getOwn } from '../base/records.ts'
import type { Blueprint } from '../model/blueprint.ts'
import type { NodeFacts } from '../model/facts.ts'
import type { Destruction, VolumeMove } from '../model/plan.ts'
import type { Step, StepFields } from '../model/step.ts'
import type { SshTarget } from '../model/steps/host.ts'
import type { ClusterSpec, BuiltSpec, Kubernetes, Machine } from '../spec/cluster-spec.ts'
import { isInNoCluster } from '../model/membership.ts'
import { apiOutage, hostOutage, type ObservedHost, type PlanFacts } from '../model/facts/observations.ts'
import { ifPresent } from '../base/observed.ts'

/** The planner's input: the desired cluster, what the templates derive from it, and the observed state. */
export interface ClusterContext<Spec extends ClusterSpec = ClusterSpec> {
  readonly spec: Spec
  readonly blueprint: Blueprint
  readonly facts: PlanFacts
}

/** The input for a cluster whose machines Slipway manages. */
export interface PlanContext<K extends Kubernetes = Kubernetes> extends ClusterContext<
  BuiltSpec & { readonly kubernetes: K }
> {
  /** In spec order. */
  readonly machines: readonly MachineView[]
  /** Where the cluster is created if there is none. */
  readonly firstControlPlane: MachineView | undefined
  /** The cluster's nodes, instances and hosts that are no longer in the spec, sorted by name. */
  readonly leaving: readonly LeavingMachine[]
  /** Machines that are no longer in the spec but stay until the API is reachable. */
  readonly deferredRemovals: readonly string[]
  /** Nodes that were joined by hand and are not in the spec. Slipway leaves them alone. */
  readonly unmanagedNodes: readonly string[]
  /** The local-path volumes that move, once they have been placed. */
  readonly moves?: readonly VolumeMove[]
}

/**
 * Whether a machine exists.
 * - `preexisting`: the user set it up, so it may run other workloads.
 * - `missing`: its provider has to create it.
 * - `unobserved`: its provider did not report it, but it is known to exist.
 * - `observed`: its provider reported it.
 */
export type Presence = 'preexisting' | 'missing' | 'unobserved' | 'observed'

/** A machine of the spec together with its observed state. */
export interface MachineView<M extends Machine = Machine> {
  readonly machine: M
  /** The owner marker of its instance and host. */
  readonly mark: string
  readonly target: SshTarget
  /** `target`, and what its provider needs to wait for the machine. */
  readonly access: StepFields['await-host']
  readonly presence: Presence
  readonly host: ObservedHost
  readonly node?: NodeFacts
  /** Its Node is stale: the Node is removed and the machine joins again. */
  readonly rebuilt: boolean
  /** An optional machine that is unreachable, or whose Proxmox node is. This plan leaves it out. */
  readonly skipped: boolean
  /**
   * An owned, running instance that this runner has never logged in to, while no cluster is visible. Either its first
   * boot was interrupted, or another runner built a cluster on it.
   */
  readonly unverified: boolean
}

/** What a provider created for a machine, such as a VM. It has this cluster's owner marker. */
export interface Instance {
  /** The machine's name. */
  readonly name: string
  readonly destroyStep: Step
  readonly destroySummary: string
  readonly loss: Destruction
}

export interface LeavingMachine {
  readonly name: string
  readonly node?: NodeFacts
  /** Set if the machine was reachable when it was last in a spec. */
  readonly target?: SshTarget
  readonly instance?: Instance
  /** Its local-path volumes that do not move. */
  readonly lostVolumes?: readonly Destruction[]
}

/** True if the machine is a node of the cluster and remains one. */
export function isMember(view: MachineView): boolean {
  return view.node !== undefined && !view.rebuilt
}

/** A machine has a Node before its join has finished. */
export function hasFullyJoined(view: MachineView): boolean {
  return isMember(view) && ifPresent(view.host)?.joining !== true
}

/** True if the machine may exist, but did not let the runner in. The facts leave out a VM if its provider is down too. */
export function isHostUnreachable({ host, presence }: MachineView): boolean {
  return hostOutage(host) !== undefined || (host.state === 'unknown' && presence === 'unobserved')
}

/** True for a node whose host settings are unknown. No step is derived from them until it can be inspected again. */
export function isUnreachableMember(view: MachineView): boolean {
  return isMember(view) && isHostUnreachable(view)
}

/** True if the node can take pods now or soon. A reachable host that is not Ready is starting, or is being repaired. */
export function isResponsive({ node, host }: MachineView): boolean {
  return node?.ready === true || host.state === 'present'
}

/** True unless the machine is known to be missing, or its host is known to be in no cluster. */
export function mayBeInCluster(
  facts: PlanFacts,
  { machine, host, presence }: Pick<MachineView, 'machine' | 'host' | 'presence'>,
): boolean {
  if (host.state === 'present') return !isInNoCluster(host.value)
  return presence !== 'missing' || getOwn(facts.machines, machine.name) === undefined
}

/** True if a cluster existed but its first control plane has nothing left of it. A plan then creates an empty one. */
export function isClusterLost(context: PlanContext): boolean {
  const { facts, firstControlPlane: first } = context
  return (
    apiOutage(facts) !== undefined && first !== undefined && !mayBeInCluster(facts, first) && !isRepairOnly(context)
  )
}

/** True if a cluster may exist but its API is unreachable, so the state of its nodes is unknown. */
export function isApiUnreachable(context: PlanContext): boolean {
  return apiOutage(context.facts) !== undefined && !isClusterLost(context)
}

/** True if the machine was a node when the API last responded, and nothing suggests that it has stopped being one. */
export function wasMember({ facts }: PlanContext, view: MachineView): boolean {
  const node = getOwn(apiOutage(facts)?.lastSeen?.kubernetes.nodes ?? {}, view.machine.name)
  return node !== undefined && mayBeInCluster(facts, view) && ifPresent(view.host)?.joining !== true
}

/**
 * True if the API of a cluster that was running is unreachable, so only repairs are planned. An interrupted build or
 * upgrade of the first control plane is resumed instead, because that is what brings its API back.
 */
export function isRepairOnly(context: PlanContext): boolean {
  const first = context.firstControlPlane
  if (first === undefined || ifPresent(first.host)?.upgrading !== undefined) return false
  return context.machines.some((view) => view.machine.role === 'control-plane' && wasMember(context, view))
}
