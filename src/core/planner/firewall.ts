// Keeps managed firewalls open between a leaving worker and the other nodes until its pods have moved.
import { getOwn } from '../base/records.ts'
import { ownerMark } from '../model/owner-mark.ts'
import { kindsWithRole, type StepFields } from '../model/step.ts'
import { isMember, isUnreachableMember, type LeavingMachine, type PlanContext } from '../planning/context.ts'
import type { PlanDraft } from '../planning/draft.ts'
import { chooseRecipe, recipeDigest } from './host-recipe.ts'

const KUBELET_PORT = '10250'

/** The context in which hosts are prepared before the late removals. */
export function whileAdmitting(context: PlanContext, addresses: readonly string[]): PlanContext {
  const { blueprint } = context
  if (addresses.length === 0 || blueprint.admitting === undefined) return context
  return { ...context, blueprint: { ...blueprint, ...blueprint.admitting(addresses) } }
}

/**
 * Gives each host its final firewall once the workers are removed.
 * @param transition - The result of {@link whileAdmitting}.
 */
export function planFirewallClosing(context: PlanContext, transition: PlanContext, draft: PlanDraft): void {
  if (transition === context) return
  for (const view of context.machines) {
    const { machine, target, mark } = view
    const open = chooseRecipe(transition, view)?.recipe
    const firewall = getOwn(context.blueprint.recipes, machine.name)?.firewall
    if (view.skipped || isUnreachableMember(view) || open === undefined || firewall === undefined) continue
    // Only the firewall changes, so a host keeps its pending fixes and nothing restarts.
    const recipe = { ...open, firewall }
    if (recipeDigest(recipe) === recipeDigest(open)) continue
    draft.add({
      id: `prepare-host/${machine.name}/firewall`,
      step: { kind: 'prepare-host', target, mark, recipe, recipeDigest: recipeDigest(recipe) },
      after: draft.ids('remove-node'),
      machine: machine.name,
      impact: isMember(view) ? 'live' : 'nothing',
      summary: 'the firewall stops admitting the removed workers',
      uses: machine.role === 'control-plane' ? [`etcd:${context.spec.name}`] : [],
    })
  }
}

/** A leaving worker is not prepared again, so its own firewall does not know the machines that join in its place. */
export function admitNewMachines(
  { spec, blueprint }: PlanContext,
  draft: PlanDraft,
  { name, target }: LeavingMachine,
): Pick<StepFields['drain-node'], 'admit'> {
  const firewall = Object.values(blueprint.recipes).at(-1)?.firewall
  if (firewall?.kind !== 'managed' || target === undefined || draft.ids(...kindsWithRole('join')).length === 0)
    return {}
  const sourced = firewall.rules.filter((rule) => 'from' in rule)
  const kubelet = sourced.find((rule) => 'ports' in rule && rule.ports === KUBELET_PORT)
  const nodes = kubelet?.from.filter((cidr) => cidr !== spec.network.pods) ?? []
  const rules = sourced.filter(({ from }) => nodes.every((cidr) => from.includes(cidr)))
  return { admit: { target, mark: ownerMark(spec, name), rules } }
}
