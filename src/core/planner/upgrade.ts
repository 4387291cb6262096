import { bareVersion } from '../catalog/kubernetes-version.ts'
import { IMPACTS, type StepId } from '../model/step.ts'
import { planSnapshot } from './backup.ts'
import { controlPlaneVersion, needsUpgrade } from './needs-upgrade.ts'
import type { PlanDraft } from './draft.ts'
import { planHostPreparation } from './host.ts'
import { awaitHost, needsResize, planResize } from '../providers/proxmox/plan.ts'
import { isResponsive, isMember, getOwn, type MachineView, type PlanContext } from './context.ts'
import { needsOsUpdates, updatePackages } from './updates.ts'

/**
 * Brings members to the version of the spec: control planes one at a time in the order of the spec, the first with
 * `kubeadm upgrade apply`; when every API server has the new version, their kubelets, since none may be newer than an API
 * server that it could reach; then workers in groups. Everything is read per node, so an upgrade that was cut off goes on
 * where it stopped. Components come before it: a network that knows the new version also knows the one that runs.
 * K3s is one program: a node is drained, and preparation installs the new one and starts it.
 * Updates of a node's system and another size of its VM come while it is drained; each alone is reason enough to drain it.
 * @see https://kubernetes.io/docs/tasks/administer-cluster/kubeadm/kubeadm-upgrade/
 */
export function planUpgrades(situation: PlanContext, draft: PlanDraft): void {
  const due = situation.machines.filter(
    (view) => needsUpgrade(situation, view) || needsResize(view) || (isMember(view) && needsOsUpdates(situation, view)),
  )
  const settled = due.length === 0 ? [] : disturbing(draft)
  let before: readonly StepId[] = [...settled, ...draft.ids('apply-component')]
  let applied = situation.machines.some((view) => isApplied(situation, view))
  const planes = due.filter(({ machine }) => machine.role === 'control-plane')
  const behind = planes.filter((view) => needsUpgrade(situation, view))
  if (behind.length > 0) before = [...before, ...planSnapshot(situation, draft, snapshotReason(situation), before)]
  for (const view of behind) {
    before = upgradeParts(situation, draft, view, { after: before, command: applied ? 'node' : 'apply' })
    applied = true
  }
  for (const view of planes) before = [renew(situation, draft, view, before)]
  for (const group of groups(situation, due))
    before = group.map((view) => {
      const parts = needsUpgrade(situation, view)
        ? upgradeParts(situation, draft, view, { after: before, command: 'node' })
        : before
      return renew(situation, draft, view, parts)
    })
  for (const view of situation.machines)
    if (isMember(view) && !view.skipped && view.node?.drained === true) letBack(situation, draft, view)
}

function snapshotReason({ spec }: PlanContext): string {
  return `before the upgrade to ${spec.kubernetes.version}`
}

/** Whether `kubeadm upgrade apply` has been through here, so that the cluster's own version is the wanted one. */
function isApplied({ spec, facts }: PlanContext, view: MachineView): boolean {
  return (
    isMember(view) &&
    view.machine.role === 'control-plane' &&
    view.host?.upgrading === undefined &&
    bareVersion(controlPlaneVersion(facts, view)) === spec.kubernetes.version
  )
}

/** Workers that go side by side; of those that are Ready, one at least stays for the pods of the others. */
function groups({ spec, machines }: PlanContext, due: readonly MachineView[]): readonly (readonly MachineView[])[] {
  const workers = due.filter(({ machine }) => machine.role === 'worker')
  const ready = machines.filter((view) => view.machine.role === 'worker' && isMember(view) && view.node?.ready === true)
  const size = Math.max(1, Math.min(spec.upgrades.parallel, ready.length - 1))
  return Array.from({ length: Math.ceil(workers.length / size) }, (_, at) => workers.slice(at * size, (at + 1) * size))
}

/** The new kubelet of one node, or its K3s, and what waits for its system; returns the step after which it is whole again. */
function renew(situation: PlanContext, draft: PlanDraft, view: MachineView, after: readonly StepId[]): StepId {
  const { spec } = situation
  const { machine } = view
  if (hasRefuge(situation, view))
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
      summary: 'its pods move elsewhere meanwhile',
    })
  if (needsUpgrade(situation, view)) planHostPreparation(situation, draft, view, after)
  if (needsOsUpdates(situation, view)) updatePackages(situation, draft, view, after)
  if (needsResize(view)) planResize(situation, draft, view, after)
  return letBack(situation, draft, view)
}

/**
 * kubeadm of the wanted version upgrades what it runs on a node; the kubelet comes with preparation.
 * @returns what the next node has to wait for.
 */
function upgradeParts(
  { spec, facts, blueprint }: PlanContext,
  draft: PlanDraft,
  view: MachineView,
  { after, command }: { readonly after: readonly StepId[]; readonly command: 'apply' | 'node' },
): readonly StepId[] {
  const { machine, target, mark, node } = view
  if (view.host?.reachable === false) awaitHost(draft, view, 'answers SSH')
  if (spec.kubernetes.distribution === 'k3s') return after
  const { version } = spec.kubernetes
  const controlPlane = machine.role === 'control-plane'
  const repository = getOwn(blueprint.recipes, machine.name)?.repositories.find(({ name }) => name === 'kubernetes')
  if (repository === undefined) throw new Error(`the recipe of ${machine.name} names no repository of Kubernetes`)
  const from = bareVersion(controlPlane ? controlPlaneVersion(facts, view) : (node?.kubeletVersion ?? ''))
  const id = `upgrade-node/${machine.name}`
  draft.add({
    id,
    step: {
      kind: 'upgrade-node',
      target,
      mark,
      cluster: spec.name,
      role: machine.role,
      command,
      kubernetesVersion: version,
      repository,
    },
    after,
    machine: machine.name,
    impact: controlPlane ? 'restart' : 'live',
    summary: from === version ? `Kubernetes ${version}: what was begun is ended` : `Kubernetes ${from} → ${version}`,
    uses: controlPlane ? [`etcd:${spec.name}`] : [],
  })
  return [id]
}

function letBack({ spec }: PlanContext, draft: PlanDraft, { machine }: MachineView): StepId {
  const id = `uncordon-node/${machine.name}`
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
    summary: 'takes pods again',
    uses: machine.role === 'control-plane' ? [`etcd:${spec.name}`] : [],
  })
  return id
}

/** Whether pods of a node could run elsewhere; where they cannot, draining would only end them, or wait for ever. */
function hasRefuge({ machines }: PlanContext, view: MachineView): boolean {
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

/** Steps that take machines away for a while: nothing else is taken away beside them. */
function disturbing(draft: PlanDraft): readonly StepId[] {
  return draft.steps.filter(({ impact }) => IMPACTS.indexOf(impact) >= IMPACTS.indexOf('restart')).map(({ id }) => id)
}
