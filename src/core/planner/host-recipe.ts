import type { EarlierRecipe } from '../model/blueprint.ts'
import { digest } from '../canonical.ts'
import type { HostRecipe } from '../model/steps/host.ts'
import { needsUpgrade } from './needs-upgrade.ts'
import { listNames } from './name-list.ts'
import { isMember, getOwn, type MachineView, type PlanContext } from './context.ts'
import { hasJoined } from '../model/membership.ts'

/** The recipe that a machine should have after this plan, and how it differs from the one that its host reports. */
export interface RecipeChoice extends EarlierRecipe {
  /** `additive`: the host lacks only a kernel module or a file that restarts nothing. */
  readonly change: 'none' | 'additive' | 'full'
}

/** Recipes are long, and a plan needs each digest several times. */
const digests = new WeakMap<HostRecipe, string>()

export function recipeDigest(recipe: HostRecipe): string {
  const value = digests.get(recipe) ?? digest(recipe)
  digests.set(recipe, value)
  return value
}

/**
 * Chooses the current recipe, unless a running node would have to restart only to receive fixes from a newer Slipway.
 * Such a node stays on the recipe of the release that prepared it.
 */
export function chooseRecipe(context: PlanContext, view: MachineView): RecipeChoice | undefined {
  const recipe = getOwn(context.blueprint.recipes, view.machine.name)
  if (recipe === undefined) return undefined
  const current: EarlierRecipe = { recipe, pendingFixes: [] }
  const observed = view.host?.recipeDigest
  if (observed === recipeDigest(recipe)) return { ...current, change: 'none' }
  if (observed === undefined) return { ...current, change: 'full' }

  const deferrable = runsKubernetes(view) && !needsUpgrade(context, view)
  const earlier = deferrable ? context.blueprint.earlierRecipes(view.machine.name) : []
  const unchanged = earlier.find((one) => recipeDigest(one.recipe) === observed)
  // With swap, the kubelet would not survive a reboot. The fix for that restarts nothing, so it does not wait.
  if (unchanged !== undefined && view.host?.swap !== true) return { ...unchanged, change: 'none' }
  const extended = [current, ...earlier].find((one) => isAdditive(one.recipe, observed))
  if (extended !== undefined) return { ...extended, change: 'additive' }
  return unchanged === undefined ? { ...current, change: 'full' } : { ...unchanged, change: 'none' }
}

/** Digests that the runner must also accept on a node whose host could not be inspected for this plan. */
export function acceptableDigests(context: PlanContext, view: MachineView): readonly string[] {
  if (!isMember(view) || view.host?.reachable === true || needsUpgrade(context, view)) return []
  return context.blueprint.earlierRecipes(view.machine.name).map(({ recipe }) => recipeDigest(recipe))
}

/** One note for each set of fixes that nodes are waiting for. */
export function pendingFixNotes(context: PlanContext): readonly string[] {
  const waiting = context.machines.flatMap((view) => {
    const fixes = chooseRecipe(context, view)?.pendingFixes ?? []
    return fixes.length === 0 ? [] : [{ name: view.machine.name, fixes: fixes.join('; ') }]
  })
  return [...Map.groupBy(waiting, ({ fixes }) => fixes)].map(
    ([fixes, machines]) =>
      `Host fixes are pending on ${listNames(machines.map(({ name }) => name))} (${fixes}). They are applied with the next spec change that restarts Kubernetes there, such as an upgrade`,
  )
}

/** True for a node, and for a joined host whose Node could not be read. */
function runsKubernetes(view: MachineView): boolean {
  return isMember(view) || (!view.rebuilt && hasJoined(view.host))
}

function isAdditive(recipe: HostRecipe, observed: string): boolean {
  const { files, modules } = recipe
  const withoutOne = [
    ...files
      .filter(({ restarts }) => restarts.length === 0)
      .map((one) => ({ ...recipe, files: files.filter((other) => other !== one) })),
    ...modules.map((one) => ({ ...recipe, modules: modules.filter((other) => other !== one) })),
  ]
  return withoutOne.some((candidate) => digest(candidate) === observed)
}
