// Keeps managed firewalls open between a leaving node and the others until its pods have moved and it has left etcd.
import { isCidrMember } from '../base/ipv4.ts'
import { getOwn } from '../base/records.ts'
import { ownerMark } from '../model/owner-mark.ts'
import { kindsWithRole, type StepFields } from '../model/step.ts'
import type { HostRecipe } from '../model/steps/host.ts'
import {
  isMember,
  isUnreachableMember,
  type LeavingMachine,
  type MachineView,
  type PlanContext,
} from '../planning/context.ts'
import type { PlanDraft } from '../planning/draft.ts'
import { chooseRecipe, recipeDigest } from './host-recipe.ts'

const KUBELET_PORT = '10250'
const ETCD_PORTS = '2379-2380'

type Rules = StepFields['admit-control-plane']['rules']

/** The context in which hosts are prepared before the late removals. */
export function whileAdmitting(context: PlanContext, addresses: readonly string[]): PlanContext {
  const { blueprint } = context
  if (addresses.length === 0 || blueprint.admitting === undefined) return context
  const open = blueprint.admitting(addresses)
  const members = addresses.filter((address) =>
    context.leaving.some(({ node }) => node?.address === address && node.role === 'control-plane'),
  )
  const recipes = Object.fromEntries(
    Object.entries(open.recipes).map(([name, recipe]) => [name, admittingToEtcd(recipe, members)]),
  )
  const earlierRecipes = (name: string) =>
    open.earlierRecipes(name).map((one) => ({ ...one, recipe: admittingToEtcd(one.recipe, members) }))
  return { ...context, blueprint: { ...blueprint, recipes, earlierRecipes } }
}

function admittingToEtcd(recipe: HostRecipe, members: readonly string[]): HostRecipe {
  const { firewall } = recipe
  if (firewall.kind !== 'managed' || members.length === 0) return recipe
  const rules = firewall.rules.map((rule) => {
    if (!('ports' in rule) || rule.ports !== ETCD_PORTS) return rule
    const others = members.filter((address) => !rule.from.some((cidr) => isCidrMember(address, cidr)))
    return { ...rule, from: [...rule.from, ...others.map((address) => `${address}/32`)].sort() }
  })
  return { ...recipe, firewall: { ...firewall, rules } }
}

/**
 * Gives each host its final firewall once the leaving nodes are removed.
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
      summary: 'the firewall stops admitting the removed machines',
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
  const rules = rulesBetweenNodes(spec, Object.values(blueprint.recipes).at(-1))
  const isAdmitted = draft.has(`admit-control-plane/${name}`)
  if (rules.length === 0 || target === undefined || isAdmitted || draft.ids(...kindsWithRole('join')).length === 0)
    return {}
  return { admit: { target, mark: ownerMark(spec, name), rules } }
}

/** What a leaving control plane's firewall needs before its successor joins etcd. Empty without a managed firewall. */
export function successorRules({ spec, blueprint }: PlanContext, { machine }: MachineView): Rules {
  return rulesBetweenNodes(spec, getOwn(blueprint.recipes, machine.name), ETCD_PORTS)
}

/** The rules of a recipe that admit all nodes, and the one for `ports`. */
function rulesBetweenNodes(spec: PlanContext['spec'], recipe: HostRecipe | undefined, ports?: string): Rules {
  const firewall = recipe?.firewall
  if (firewall?.kind !== 'managed') return []
  const sourced = firewall.rules.filter((rule) => 'from' in rule)
  const kubelet = sourced.find((rule) => 'ports' in rule && rule.ports === KUBELET_PORT)
  const nodes = kubelet?.from.filter((cidr) => cidr !== spec.network.pods) ?? []
  return sourced.filter(
    (rule) => nodes.every((cidr) => rule.from.includes(cidr)) || ('ports' in rule && rule.ports === ports),
  )
}
