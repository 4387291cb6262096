import type { StepId } from '../model/step.ts'
import { distributionOf } from '../distributions/index.ts'
import { needsUpgrade } from '../planning/needs-upgrade.ts'
import type { PlanDraft } from '../planning/draft.ts'
import { acceptableDigests, chooseRecipe, hasOutdatedEgress, type RecipeChoice, recipeDigest } from './host-recipe.ts'
import { planAwaitHost } from '../planning/await-host.ts'
import {
  isApiUnreachable,
  isMember,
  isUnreachableMember,
  type MachineView,
  type PlanContext,
} from '../planning/context.ts'
import { isNewHost } from './hosts/new-hosts.ts'
import { hasJoined } from '../model/membership.ts'
import { ifPresent } from '../base/observed.ts'

/** Applies the recipe to each host that differs from it. Nodes that need an upgrade are prepared during the upgrade. */
export function planHosts(context: PlanContext, draft: PlanDraft): void {
  const views = context.machines.filter(
    (view) => !view.skipped && !needsUpgrade(context, view) && !isUnobservedMember(context, view),
  )
  const unprepared = views.filter((view) => (chooseRecipe(context, view)?.change ?? 'none') !== 'none')
  for (const view of unprepared) if (view.host.state !== 'present') planAwaitHost(draft, view)
  const removals = draft.ids('remove-node')
  let restart = draft.steps.findLast(({ impact }) => impact === 'restart')?.id
  for (const view of unprepared) {
    const member = isMember(view)
    // Members restart their container runtime and kubelet one at a time, and never during a node removal.
    planHostPreparation(context, draft, view, member ? [...removals, ...(restart === undefined ? [] : [restart])] : [])
    if (member) restart = `prepare-host/${view.machine.name}`
  }
}

/**
 * True for a node whose host is unreachable, and for a joined host while the API is: its version is then unknown, and a
 * restart may be unsafe.
 */
export function isUnobservedMember(context: PlanContext, view: MachineView): boolean {
  return isUnreachableMember(view) || (isApiUnreachable(context) && hasJoined(ifPresent(view.host)))
}

/** The facts do not cover a new host that was unreachable. `await-host` inspects it, before any host is prepared. */
function pendingInspections({ machines }: PlanContext): readonly StepId[] {
  return machines
    .filter((view) => isNewHost(view) && view.host.state !== 'present')
    .map(({ machine }): StepId => `await-host/${machine.name}`)
}

/** @param after - Steps to wait for, in addition to the machine's previous step. */
export function planHostPreparation(
  context: PlanContext,
  draft: PlanDraft,
  view: MachineView,
  after: readonly StepId[],
): void {
  const { spec } = context
  const { machine, target, mark } = view
  const choice = chooseRecipe(context, view)
  if (choice === undefined) return
  const { recipe, change } = choice
  const earlierDigests = acceptableDigests(context, view)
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
      ...(isApiUnreachable(context) || view.unverified ? { onlyNew: true } : {}),
    },
    after: [...after, ...pendingInspections(context)],
    machine: machine.name,
    impact: restarts ? 'restart' : member || view.presence === 'preexisting' ? 'live' : 'nothing',
    summary: describePreparation(context, view, choice),
    uses: member && machine.role === 'control-plane' ? [`etcd:${spec.name}`] : [],
  })
}

function describePreparation(context: PlanContext, view: MachineView, { recipe, change }: RecipeChoice): string {
  if (isMember(view) && change === 'additive') return 'host setting added: nothing restarts'
  if (change === 'release')
    return `upgraded in place from ${ifPresent(view.host)?.upgradedFrom}, so prepared again: a service restarts only if the upgrade changed its files`
  const isOnlyEgress =
    hasOutdatedEgress(recipe, view) &&
    ifPresent(view.host)?.recipeDigest === recipeDigest(recipe) &&
    !needsUpgrade(context, view)
  return isOnlyEgress && isMember(view)
    ? `a registry login, CA or proxy changed on the runner: ${recipe.runtime.kind} restarts`
    : distributionOf(context.spec).describePreparation(context, view)
}
