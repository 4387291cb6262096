import { digest } from '../canonical.ts'
import type { DiskFacts, LocalVolume } from '../model/facts.ts'
import { ownerMark } from '../model/owner-mark.ts'
import type { Destruction } from '../model/plan.ts'
import type { ClusterSpec } from '../spec/cluster-spec.ts'
import type { StepId } from '../model/step.ts'
import { tailnetAfter } from '../distributions/k3s/tailnet.ts'
import type { PlanDraft } from './draft.ts'
import { isMember, type LeavingMachine, type MachineView, type OwnedVm, type PlanContext } from './context.ts'

/** Nodes whose machine is not what they stand for have to leave the cluster before it joins again. */
export function planRebuilds({ spec, machines }: PlanContext, draft: PlanDraft): void {
  for (const view of machines) {
    const { machine, node } = view
    if (!view.rebuilt || node === undefined) continue
    // What it was in the cluster counts, not what it is to be.
    const plane = node.role === 'control-plane'
    draft.add({
      id: `remove-node/${machine.name}`,
      step: { kind: 'remove-node', cluster: spec.name, node: machine.name, role: node.role },
      after: draft.ids('remove-node').slice(-1),
      machine: machine.name,
      impact: 'replace',
      summary: `${rebuiltSince(view)}: ${plane ? 'its etcd member and its node are taken out' : 'the old node is taken out'}`,
      uses: plane ? [`etcd:${spec.name}`] : [],
    })
  }
}

function rebuiltSince({ vm, node }: MachineView): string {
  if (vm === 'to-make') return 'its VM is gone'
  return node?.leaving === true ? 'it was on its way out' : 'it was reset or installed anew'
}

/**
 * Machines that the spec no longer has: drained, out of the cluster, and destroyed when they are VMs of ours. They go
 * one at a time, after new ones have come, so that pods have somewhere to go.
 * @param which - `first`: those whose address a new machine takes, control planes that are lost or never got in, since etcd
 *   takes nobody in while one of its members is away, and those that others are about to shut out; `last`: the rest.
 */
export function planRemovals(situation: PlanContext, draft: PlanDraft, which: 'first' | 'last'): void {
  for (const leaving of situation.leaving) {
    if (goesFirst(situation, leaving) === (which === 'first')) remove(situation, draft, leaving)
  }
}

function goesFirst(situation: PlanContext, leaving: LeavingMachine): boolean {
  return (
    reusesAddress(situation, leaving) ||
    isLostPlane(leaving) ||
    isWithoutNode(leaving) ||
    (isShutOut(situation, leaving) && !waitsForOthers(situation, leaving))
  )
}

/** Of machines that are cut off while they still have pods. */
export function firewallCutoffNotes(situation: PlanContext): readonly string[] {
  return situation.leaving
    .filter((leaving) => isShutOut(situation, leaving) && !goesFirst(situation, leaving))
    .map(
      ({ name }) =>
        `The firewalls of the other machines may shut ${name} out before its pods have moved; to avoid that, take it out in a pull of its own`,
    )
}

/** What is lost for good with the machines that leave. */
export function destructions({ leaving }: PlanContext): readonly Destruction[] {
  return leaving.flatMap(({ name, stray, node }) => {
    if (stray === undefined) return []
    return [vmLoss({ ...stray, name }, node?.volumes)]
  })
}

/** What is lost with a VM, for people. */
export function vmLoss(vm: OwnedVm, volumes: readonly LocalVolume[] = []): Destruction {
  const count = vm.disks.length
  const detail = `VM ${vm.vmid} on ${vm.node}${
    count === 0 ? '' : ` with ${count === 1 ? 'its disk' : 'its disks'} ${disks(vm.disks)}`
  }`
  const fingerprint = digest({ vmid: vm.vmid, node: vm.node, disks: vm.disks })
  return {
    kind: 'machine',
    name: vm.name,
    fingerprint,
    detail,
    ...(volumes.length === 0 ? {} : { volumes: named(volumes) }),
  }
}

/**
 * @param after - Steps that it waits for beside the one before it on the same machine.
 * @param uses - What no other step may use meanwhile.
 */
export function destroyVm(
  { spec }: PlanContext,
  draft: PlanDraft,
  vm: OwnedVm,
  after: readonly StepId[],
  uses: readonly string[] = [],
): void {
  draft.add({
    id: `destroy-vm/${vm.name}`,
    step: {
      kind: 'destroy-vm',
      connection: vm.connection,
      machine: vm.name,
      vmid: vm.vmid,
      mark: ownerMark(spec, vm.name),
    },
    after,
    machine: vm.name,
    impact: 'data-loss',
    summary: `VM ${vm.vmid} on ${vm.node} destroyed with ${disks(vm.disks)}`,
    uses,
  })
}

/** Of a VM without a node nobody knows the address: it may be that of any machine that comes. */
function reusesAddress({ machines }: PlanContext, { node }: LeavingMachine): boolean {
  return machines.some(
    (view) => view.node === undefined && (node === undefined || view.machine.address === node.address),
  )
}

/** The firewalls of those that stay let in whom the spec has; of VMs the whole network, but not to etcd. */
function isShutOut({ spec: { kubernetes } }: PlanContext, { stray, node }: LeavingMachine): boolean {
  const managed = kubernetes.distribution === 'kubeadm' && kubernetes.firewall === 'managed'
  return managed && (stray === undefined || node?.role === 'control-plane')
}

/**
 * The pods of a worker need the machines that come, and a node that takes none just now. A control plane does not wait: etcd
 * counts a member that is shut out, and may have no majority without it.
 */
function waitsForOthers({ machines }: PlanContext, { node }: LeavingMachine): boolean {
  const whole = machines.every((view) => view.skipped || (isMember(view) && view.node?.drained !== true))
  return !whole && node?.role !== 'control-plane'
}

function isLostPlane({ node }: LeavingMachine): boolean {
  return node?.role === 'control-plane' && !node.ready
}

/** An existing machine that has something of the cluster, which has no node of it. */
function isWithoutNode({ node, stray }: LeavingMachine): boolean {
  return node === undefined && stray === undefined
}

function remove(situation: PlanContext, draft: PlanDraft, leaving: LeavingMachine): void {
  const { name, node, stray, target } = leaving
  const { spec } = situation
  const joins = draft.ids('join-node', 'join-k3s', 'uncordon-node')
  const earlier = draft.ids('drain-node', 'remove-node', 'destroy-vm').slice(-1)
  // A VM is destroyed as it is. But a server of K3s whose member has left joins etcd anew before that, unless it is stopped.
  const goesWhole = stray !== undefined && !(spec.kubernetes.distribution === 'k3s' && node?.role === 'control-plane')
  if (node !== undefined) {
    draft.add({
      id: `drain-node/${name}`,
      step: { kind: 'drain-node', cluster: spec.name, node: name, timeoutSeconds: spec.upgrades.drainTimeoutSeconds },
      after: [...joins, ...earlier],
      machine: name,
      impact: 'drain',
      summary: `its pods move elsewhere, what ${node.volumes === undefined ? 'volumes hold' : `they keep in ${named(node.volumes)}`} on its own disk does not`,
    })
    draft.add({
      id: `remove-node/${name}`,
      step: {
        kind: 'remove-node',
        cluster: spec.name,
        node: name,
        role: node.role,
        ...(target === undefined || goesWhole ? {} : { target }),
      },
      machine: name,
      impact: 'drain',
      summary: leavingSummary({ name, node, stray, target }, spec),
      uses: node.role === 'control-plane' ? [`etcd:${spec.name}`] : [],
    })
  }
  if (target !== undefined && isWithoutNode(leaving))
    draft.add({
      id: `remove-node/${name}`,
      step: { kind: 'remove-node', cluster: spec.name, node: name, role: 'worker', target },
      after: earlier,
      machine: name,
      impact: 'drain',
      summary: 'was not wholly in the cluster, or lost its node: leaves etcd, if that has it, and is reset',
      uses: [`etcd:${spec.name}`],
    })
  // Without a node it may be a member of etcd all the same, and leaves it then.
  const etcd = node === undefined ? [`etcd:${spec.name}`] : []
  if (stray !== undefined) destroyVm(situation, draft, { ...stray, name }, earlier, etcd)
}

/** Volumes that a sentence names. */
const MAX_NAMED = 10

function named(volumes: readonly LocalVolume[]): string {
  const names = volumes
    .slice(0, MAX_NAMED)
    .map(({ name, claim, size }) => `${claim ?? name}${size === undefined ? '' : ` (${size})`}`)
  const more = volumes.length - names.length
  return `${names.join(', ')}${more === 0 ? '' : ` and ${more} more ${more === 1 ? 'volume' : 'volumes'}`}`
}

function disks(list: readonly DiskFacts[]): string {
  if (list.length === 0) return 'its disks'
  // A detached disk is listed without its size.
  return list
    .map(({ volume, sizeGiB, purpose }) => {
      const about = [...(sizeGiB === 0 ? [] : [`${sizeGiB} GiB`]), ...(purpose === undefined ? [] : [`for ${purpose}`])]
      return about.length === 0 ? volume : `${volume} (${about.join(' ')})`
    })
    .join(', ')
}

function leavingSummary(
  { node, stray, target }: { readonly [K in keyof LeavingMachine]: LeavingMachine[K] | undefined },
  { kubernetes }: ClusterSpec,
): string {
  const what = node?.role === 'control-plane' ? 'leaves etcd and the cluster' : 'leaves the cluster'
  if (stray !== undefined) return what
  const serves = kubernetes.distribution === 'k3s' && node?.role === 'control-plane' && node.ready
  if (target === undefined && serves)
    return `${what}, once somebody has stopped K3s on the machine, which is not reached`
  return target === undefined
    ? `${what}; the machine itself is not reached and stays as it is`
    : `${what}; ${kubernetes.distribution === 'k3s' ? `K3s is taken off the machine${tailnetAfter(kubernetes)}` : "kubeadm's files on the machine are reset"}`
}
