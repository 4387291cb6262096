import { bareVersion } from '../catalog/kubernetes-version.ts'
import { distributionOf } from '../distributions/index.ts'
import { needsGpuDriver, planDriverSearch, planGpuDriver } from './gpu/plan-driver.ts'
import { IMPACTS, type StepId } from '../model/step.ts'
import { providerOf } from '../providers/index.ts'
import { planAwaitHost } from '../planning/await-host.ts'
import { planSnapshot } from './backup.ts'
import { isMember, isResponsive, type MachineView, type PlanContext } from '../planning/context.ts'
import type { PlanDraft } from '../planning/draft.ts'
import { planHostPreparation } from './host.ts'
import { staysDown } from './nodes.ts'
import { controlPlaneVersion, needsUpgrade } from '../planning/needs-upgrade.ts'
import { needsOsUpdates, planOsUpdates } from './updates.ts'
import { hostOutage } from '../model/facts/observations.ts'
import { ifPresent } from '../base/observed.ts'

/**
 * Plans rolling maintenance: Kubernetes upgrades, OS updates, GPU drivers and resizes. Each is reason enough to drain a
 * node, and a node is drained only once for all of them. The order is:
 *
 * 1. Components, because a CNI that supports the new version also supports the running one.
 * 2. The control plane components, one machine at a time in spec order.
 * 3. The control planes' kubelets, because a kubelet must not be newer than any API server that it can reach.
 * 4. Workers, in batches.
 *
 * Versions are read per node, so an interrupted upgrade resumes where it stopped.
 */
export function planUpgrades(context: PlanContext, draft: PlanDraft): void {
  const { spec, machines } = context
  const due = machines.filter(
    (view) =>
      needsUpgrade(context, view) ||
      needsReboot(context, view) ||
      (isMember(view) && (needsOsUpdates(context, view) || needsGpuDriver(view))),
  )
  const upgrade = (view: MachineView, after: readonly StepId[], isFirst: boolean): readonly StepId[] => {
    if (hostOutage(view.host) !== undefined) planAwaitHost(draft, view)
    return distributionOf(spec).planUpgrade(context, draft, view, { after, isFirst })
  }
  let previous: readonly StepId[] = [
    ...(due.length === 0 ? [] : disruptiveSteps(draft)),
    ...draft.ids('apply-component'),
    ...due.flatMap((view) => planDriverSearch(context, draft, view)),
  ]
  const controlPlanes = due.filter(({ machine }) => machine.role === 'control-plane')
  const outdated = controlPlanes.filter((view) => needsUpgrade(context, view))
  const reason = `before the upgrade to ${spec.kubernetes.version}`
  if (outdated.length > 0) previous = [...previous, ...planSnapshot(context, draft, reason, previous)]
  const started = machines.some((view) => isUpgradedControlPlane(context, view))
  for (const [index, view] of outdated.entries()) previous = upgrade(view, previous, !started && index === 0)
  for (const view of controlPlanes) previous = [planMaintenance(context, draft, view, previous)]
  for (const batch of workerBatches(context, due))
    previous = batch.map((view) => {
      const after = needsUpgrade(context, view) ? upgrade(view, previous, false) : previous
      return planMaintenance(context, draft, view, after)
    })
  const skipsDownNodes = due.length === 0 && onlyRestoresCapacity(context, draft)
  for (const view of machines) {
    if (!isMember(view) || view.skipped || view.node?.drained !== true) continue
    if (!(skipsDownNodes && staysDown(view, draft))) planUncordon(context, draft, view)
  }
}

/**
 * True if machines join or dead ones leave, and no working node is disrupted. Joins and removals wait for every uncordon,
 * so a drained node that never came back would block its own relief.
 */
function onlyRestoresCapacity({ machines, leaving }: PlanContext, draft: PlanDraft): boolean {
  const members = new Set<string | undefined>(machines.filter(isMember).map(({ machine }) => machine.name))
  const disruptive = disruptiveSteps(draft)
  if (draft.steps.some(({ id, machine }) => members.has(machine) && disruptive.includes(id))) return false
  if (leaving.some(({ node }) => node?.ready === true)) return false
  return leaving.length > 0 || machines.some((view) => !isMember(view) && !view.skipped)
}

function needsReboot(context: PlanContext, view: MachineView): boolean {
  return isMember(view) && !view.skipped && providerOf(view.machine).needsReboot(context, view)
}

/** True if this control plane completed its upgrade, so the cluster-wide part of the upgrade is done. */
function isUpgradedControlPlane({ spec, facts }: PlanContext, view: MachineView): boolean {
  return (
    isMember(view) &&
    view.machine.role === 'control-plane' &&
    ifPresent(view.host)?.upgrading === undefined &&
    bareVersion(controlPlaneVersion(facts, view)) === spec.kubernetes.version
  )
}

/**
 * The workers of a batch run in parallel. At least one Ready worker stays in service to take their pods. GPU drivers change
 * one node at a time, so that a branch that does not work takes only one node's GPUs away.
 */
function workerBatches(
  { spec, machines }: PlanContext,
  due: readonly MachineView[],
): readonly (readonly MachineView[])[] {
  const dueWorkers = due.filter(({ machine }) => machine.role === 'worker')
  const workers = dueWorkers.filter((view) => !needsGpuDriver(view))
  const ready = machines.filter((view) => view.machine.role === 'worker' && isMember(view) && view.node?.ready === true)
  const size = Math.max(1, Math.min(spec.upgrades.parallel, ready.length - 1))
  return [
    ...Array.from({ length: Math.ceil(workers.length / size) }, (_, at) => workers.slice(at * size, (at + 1) * size)),
    ...dueWorkers.filter(needsGpuDriver).map((view) => [view]),
  ]
}

/** Drains one node, changes it and uncordons it. Returns the uncordon step. */
function planMaintenance(context: PlanContext, draft: PlanDraft, view: MachineView, after: readonly StepId[]): StepId {
  planDrain(context, draft, view, after)
  if (needsUpgrade(context, view)) planHostPreparation(context, draft, view, after)
  if (needsOsUpdates(context, view)) planOsUpdates(context, draft, view, after)
  if (needsGpuDriver(view)) planGpuDriver(context, draft, view, after)
  if (needsReboot(context, view)) providerOf(view.machine).planReboot(context, draft, view, after)
  return planUncordon(context, draft, view)
}

export function planDrain(context: PlanContext, draft: PlanDraft, view: MachineView, after: readonly StepId[]): void {
  const { spec } = context
  const { machine } = view
  if (hasOtherSchedulableNode(context, view))
    draft.add({
      id: `drain-node/${machine.name}`,
      step: {
        kind: 'drain-node',
        cluster: spec.name,
        node: machine.name,
        timeoutSeconds: spec.upgrades.drainTimeoutSeconds,
      },
      after,
      machine: machine.name,
      impact: 'drain',
      summary: 'its pods move to other nodes',
    })
}

export function planUncordon({ spec }: PlanContext, draft: PlanDraft, { machine }: MachineView, suffix = ''): StepId {
  const id = `uncordon-node/${machine.name}${suffix}`
  draft.add({
    id,
    step: {
      kind: 'uncordon-node',
      cluster: spec.name,
      node: machine.name,
      kubernetesVersion: spec.kubernetes.version,
    },
    machine: machine.name,
    impact: 'live',
    summary: 'uncordoned',
    uses: machine.role === 'control-plane' ? [`etcd:${spec.name}`] : [],
  })
  return id
}

/** Without another schedulable node, a drain would only terminate the pods or wait forever. */
function hasOtherSchedulableNode({ machines }: PlanContext, view: MachineView): boolean {
  return machines.some(
    (other) =>
      other !== view &&
      isMember(other) &&
      !other.skipped &&
      isResponsive(other) &&
      (other.node?.unschedulable === false || other.node?.drained === true) &&
      !other.node.taints.some(({ effect }) => effect !== 'PreferNoSchedule'),
  )
}

/** Steps that take a machine out of service. Maintenance never overlaps with them. */
function disruptiveSteps(draft: PlanDraft): readonly StepId[] {
  return draft.steps.filter(({ impact }) => IMPACTS.indexOf(impact) >= IMPACTS.indexOf('restart')).map(({ id }) => id)
}
