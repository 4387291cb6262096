import type { StepId } from '../model/step.ts'
import type { HostRecipe } from '../model/steps/host.ts'
import { bareVersion } from '../catalog/kubernetes-version.ts'
import { needsUpgrade } from './needs-upgrade.ts'
import type { PlanDraft } from './draft.ts'
import { acceptableDigests, chooseRecipe, recipeDigest } from './host-recipe.ts'
import { awaitHost } from '../providers/proxmox/plan.ts'
import { isMember, isApiUnreachable, isUnknown, type MachineView, type PlanContext } from './context.ts'

/** Reaching machines over SSH, and making them what their recipe says. Nodes to be upgraded get their turn later. */
export function planHosts(situation: PlanContext, draft: PlanDraft): void {
  const views = situation.machines.filter(
    (view) => !view.skipped && !needsUpgrade(situation, view) && !isUnobservedMember(situation, view),
  )
  const unprepared = views.filter((view) => (chooseRecipe(situation, view)?.change ?? 'none') !== 'none')
  for (const view of unprepared) if (view.host?.reachable !== true) awaitHost(draft, view, 'answers SSH')
  const removals = draft.ids('remove-node')
  let restart = draft.steps.findLast(({ impact }) => impact === 'restart')?.id
  for (const view of unprepared) {
    const member = isMember(view)
    // Members restart their container runtime and kubelet one after another, never all at once, nor while one is being lost.
    planHostPreparation(
      situation,
      draft,
      view,
      member ? [...removals, ...(restart === undefined ? [] : [restart])] : [],
    )
    if (member) restart = `prepare-host/${view.machine.name}`
  }
}

/** What it runs is not known, nor whether the others would bear its restart. */
export function isUnobservedMember(situation: PlanContext, { host }: MachineView): boolean {
  return isApiUnreachable(situation) && host?.kubeadm === 'this-cluster' && host.joining !== true
}

/** @param after - Steps that it waits for beside the one before it on the same machine. */
export function planHostPreparation(
  situation: PlanContext,
  draft: PlanDraft,
  view: MachineView,
  after: readonly StepId[],
): void {
  const { spec } = situation
  const { machine, target, mark } = view
  const choice = chooseRecipe(situation, view)
  if (choice === undefined) return
  const { recipe, change } = choice
  const earlierDigests = acceptableDigests(situation, view)
  const member = isMember(view)
  const restarts = member && change !== 'additive'
  draft.add({
    id: `prepare-host/${machine.name}`,
    step: {
      kind: 'prepare-host',
      target,
      mark,
      recipe,
      recipeDigest: recipeDigest(recipe),
      ...(earlierDigests.length === 0 ? {} : { earlierDigests }),
      ...(isApiUnreachable(situation) || isUnknown(situation, view) ? { onlyNew: true } : {}),
    },
    after,
    machine: machine.name,
    impact: restarts ? 'restart' : member || machine.kind === 'host' ? 'live' : 'nothing',
    summary:
      member && !restarts ? 'a host setting more: nothing restarts' : preparationSummary(situation, view, recipe),
    uses: member && machine.role === 'control-plane' ? [`etcd:${spec.name}`] : [],
  })
}

function preparationSummary(situation: PlanContext, view: MachineView, recipe: HostRecipe): string {
  const { kubernetes } = situation.spec
  if (recipe.runtime.kind === 'k3s') return k3sSummary(situation, view)
  const { kind } = recipe.runtime
  if (needsUpgrade(situation, view)) return `kubelet ${kubernetes.version} installed: ${kind} and kubelet restart`
  if (!isMember(view)) return `${kind} and Kubernetes ${kubernetes.version} installed`
  return view.host?.reachable === true
    ? `host settings changed: ${kind} and kubelet restart`
    : `did not answer when last asked: host settings are checked, and ${kind} and kubelet restart if they differ`
}

function k3sSummary(situation: PlanContext, view: MachineView): string {
  const { version } = situation.spec.kubernetes
  const { node } = view
  if (!isMember(view)) return `K3s ${version} installed, not yet started`
  if (needsUpgrade(situation, view)) {
    const from = bareVersion(node?.kubeletVersion ?? '')
    return from === version ? `K3s ${version}: what was begun is ended` : `K3s ${from} → ${version}: it restarts`
  }
  return view.host?.reachable === true
    ? 'settings of the host or of K3s changed: K3s restarts where they are its own'
    : 'did not answer when last asked: host and K3s are checked, and K3s restarts if its settings differ'
}
