// Replaces control planes that must serve until their successors do, such as the only one. The order is: back up, admit
// the successors, join them, demote the old control plane, and only then move its volumes and drain it. Two etcd members
// tolerate no failure, so nothing slow runs between the join and the demotion.
import { ifPresent } from '../../base/observed.ts'
import { listNames } from '../../base/name-list.ts'
import { distributionOf } from '../../distributions/index.ts'
import { observeCluster } from '../../model/facts/observations.ts'
import { ownerMark } from '../../model/owner-mark.ts'
import { REPLACED_LABEL } from '../../model/steps/node.ts'
import { hasFullyJoined, type LeavingMachine, type MachineView, type PlanContext } from '../../planning/context.ts'
import type { PlanDraft } from '../../planning/draft.ts'
import { planSnapshot } from '../backup.ts'
import { successorRules } from '../firewall.ts'

/** The control planes of the spec that have yet to join, or whose join was interrupted. */
function successors({ machines }: PlanContext): readonly MachineView[] {
  return machines.filter((view) => view.machine.role === 'control-plane' && !hasFullyJoined(view))
}

function isReadyControlPlane({ node }: LeavingMachine): boolean {
  return node?.role === 'control-plane' && node.ready
}

/** The leaving control planes that serve the cluster while none of the spec does. */
export function lastControlPlanes({ machines, leaving }: PlanContext): readonly LeavingMachine[] {
  if (machines.some((view) => view.machine.role === 'control-plane' && hasFullyJoined(view))) return []
  return leaving.filter((one) => isReadyControlPlane(one) && one.node?.leaving !== true)
}

/** True from the first plan of a replacement to its last, because `admit-control-plane` labels the Node. */
export function isReplaced(context: PlanContext, leaving: LeavingMachine): boolean {
  const hasBegun = isReadyControlPlane(leaving) && leaving.node?.labels[REPLACED_LABEL] !== undefined
  return hasBegun || lastControlPlanes(context).includes(leaving)
}

/** True if the cluster's clients still reach the API at this control plane's own address. */
export function holdsEndpoint({ facts }: PlanContext, leaving: LeavingMachine): boolean {
  const { made, endpointsInUse = [] } = ifPresent(observeCluster(facts)) ?? {}
  const isOwn = (endpoint: string | undefined): boolean => endpoint?.startsWith(`${leaving.node?.address}:`) === true
  return isReadyControlPlane(leaving) && [made?.endpoint, ...endpointsInUse].some(isOwn)
}

/**
 * Plans what precedes the first successor's steps.
 * @param late - The machines that leave after the joins.
 */
export function planAdmissions(context: PlanContext, draft: PlanDraft, late: readonly LeavingMachine[]): void {
  const { spec } = context
  const [successor] = successors(context)
  if (successor === undefined) return
  const last = lastControlPlanes(context)
  const [source] = last
  const reason = `before replacing ${listNames(last.map(({ name }) => name))}`
  const from = source?.target && { target: source.target, mark: ownerMark(spec, source.name) }
  const backup = from === undefined ? [] : planSnapshot(context, draft, reason, [], from)
  const rules = successorRules(context, successor)
  for (const leaving of late.filter(isReadyControlPlane)) {
    const { name, target } = leaving
    if (target === undefined || (rules.length === 0 && !isReplaced(context, leaving))) continue
    draft.add({
      id: `admit-control-plane/${name}`,
      step: { kind: 'admit-control-plane', cluster: spec.name, node: name, target, mark: ownerMark(spec, name), rules },
      after: backup,
      // This makes the successor's steps wait, and with them all later joins of control planes.
      machine: successor.machine.name,
      impact: 'nothing',
      summary: `${name} is marked as being replaced${rules.length === 0 ? '' : ', and its firewall admits the new machines'}`,
    })
  }
}

/** Takes each replaced control plane out of etcd, after everything that has been planned, such as a new API endpoint. */
export function planDemotions(context: PlanContext, draft: PlanDraft): void {
  const { spec } = context
  if (distributionOf(spec).removal.demotes !== true) return
  for (const leaving of context.leaving) {
    const { name, target } = leaving
    if (target === undefined || !(isReplaced(context, leaving) || draft.has(`admit-control-plane/${name}`))) continue
    draft.add({
      id: `demote-control-plane/${name}`,
      step: { kind: 'demote-control-plane', cluster: spec.name, node: name, target, mark: ownerMark(spec, name) },
      after: draft.leaves,
      machine: name,
      impact: 'restart',
      summary: 'its API server stops and it leaves etcd; its kubelet restarts, and its pods keep running',
      uses: [`etcd:${spec.name}`],
    })
  }
}

export function replacementNotes(context: PlanContext): readonly string[] {
  const names = lastControlPlanes(context).map(({ name }) => name)
  if (names.length === 0 || context.spec.backup !== undefined) return []
  return [
    `No backup is taken before replacing ${listNames(names)}, because the spec has no \`backup\`. While etcd has two members, the loss of either needs a restore, so add \`backup.etcd\` first`,
  ]
}
