import { getOwn } from '../base/records.ts'
import type { EarlierRecipe } from '../model/blueprint.ts'
import { digest } from '../base/canonical.ts'
import type { HostRecipe } from '../model/steps/host.ts'
import { needsUpgrade } from '../planning/needs-upgrade.ts'
import { listNames } from '../base/name-list.ts'
import { isMember, type MachineView, type PlanContext } from '../planning/context.ts'
import { hasJoined } from '../model/membership.ts'
import { ifPresent } from '../base/observed.ts'

/** The recipe that a machine should have after this plan, and how it differs from the one that its host reports. */
export interface RecipeChoice extends EarlierRecipe {
  /**
   * `additive`: the host lacks only a kernel module or files that restart nothing. `release`: it has the recipe, or all but
   * such an addition, but its operating system was upgraded since.
   */
  readonly change: 'none' | 'additive' | 'release' | 'full'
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
  const choice = compareRecipes(context, view)
  const isUpgraded = ifPresent(view.host)?.upgradedFrom !== undefined
  return choice !== undefined && choice.change !== 'full' && isUpgraded ? { ...choice, change: 'release' } : choice
}

function compareRecipes(context: PlanContext, view: MachineView): RecipeChoice | undefined {
  const recipe = getOwn(context.blueprint.recipes, view.machine.name)
  if (recipe === undefined) return undefined
  const current: EarlierRecipe = { recipe, pendingFixes: [] }
  const observed = ifPresent(view.host)?.recipeDigest
  if (hasOutdatedEgress(recipe, view)) return { ...current, change: 'full' }
  if (observed === recipeDigest(recipe)) return { ...current, change: 'none' }
  if (observed === undefined) return { ...current, change: 'full' }

  const deferrable = runsKubernetes(view) && !needsUpgrade(context, view)
  const earlier = deferrable ? context.blueprint.earlierRecipes(view.machine.name) : []
  const unchanged = earlier.find((one) => recipeDigest(one.recipe) === observed)
  if (unchanged !== undefined) {
    // The fixes for this restart nothing, so they do not wait.
    const fixed =
      failsAtReboot(view) && [current, ...earlier].find((one) => addsOnlyFiles(one.recipe, unchanged.recipe))
    return fixed && fixed !== unchanged ? { ...fixed, change: 'additive' } : { ...unchanged, change: 'none' }
  }
  const extended = [current, ...earlier].find((one) => isAdditive(one.recipe, observed))
  return extended === undefined ? { ...current, change: 'full' } : { ...extended, change: 'additive' }
}

/** The digest of a recipe covers only the names of its connections, so the runner compares their values. */
export function hasOutdatedEgress({ egress }: HostRecipe, { host }: MachineView): boolean {
  return egress !== undefined && ifPresent(host)?.egressOutdated === true
}

/** True if the kubelet may start with swap, or under another name, after the next boot. */
function failsAtReboot({ machine, host }: MachineView): boolean {
  const isRenamed = machine.kind !== 'vm' && (ifPresent(host)?.cloudInitName ?? machine.name) !== machine.name
  return ifPresent(host)?.swap === true || isRenamed
}

/** True if the recipes are the same, apart from new files that restart nothing. */
function addsOnlyFiles(recipe: HostRecipe, before: HostRecipe): boolean {
  const known = new Set(before.files.map(({ path }) => path))
  const files = recipe.files.filter(({ path, restarts }) => known.has(path) || restarts.length > 0)
  return digest({ ...recipe, files }) === recipeDigest(before)
}

/** Digests that the runner must also accept on a node whose host could not be inspected for this plan. */
export function acceptableDigests(context: PlanContext, view: MachineView): readonly string[] {
  if (!isMember(view) || view.host.state === 'present' || needsUpgrade(context, view)) return []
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
  return isMember(view) || (!view.rebuilt && hasJoined(ifPresent(view.host)))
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
