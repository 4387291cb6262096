import { getOwn } from '../base/records.ts'
import type { Blueprint } from '../model/blueprint.ts'
import type { Facts } from '../model/facts.ts'
import { digestSpec, finalizePlan, type Plan } from '../model/plan.ts'
import type { ProblemFields } from '../base/problem.ts'
import { planSnapshot } from '../planner/backup.ts'
import { planCertificates } from '../planner/certificates.ts'
import { isMember, type MachineView, type PlanContext } from '../planning/context.ts'
import { createPlanContext } from '../planner/create-context.ts'
import { PlanDraft } from '../planning/draft.ts'
import { machineImpacts } from '../planner/impacts.ts'
import { needsOsUpdates, planOsUpdates } from '../planner/updates.ts'
import { planDrain, planUncordon } from '../planner/upgrade.ts'
import type { BuiltSpec } from '../spec/cluster-spec.ts'
import { healthProblem } from './health.ts'
import { apiResponds } from '../model/facts/observations.ts'

interface Scope {
  /** The machines that this run has finished. */
  readonly excluded: ReadonlySet<string>
  /** Machines on which the runner itself runs. An update may reboot them, so only their certificates are renewed. */
  readonly runnerHosts?: ReadonlySet<string>
  /** The machine on which an earlier run failed. It comes first, and may still be cordoned. */
  readonly unfinished?: string | undefined
}

/** Unattended runs install only security updates, whatever `upgrades.osPackages` selects for plans. */
export function withSecurityUpdates(spec: BuiltSpec): BuiltSpec {
  return { ...spec, upgrades: { ...spec.upgrades, osPackages: 'security' } }
}

/**
 * Plans a backup, then certificate renewal and security updates for one machine after another. No other difference
 * between the spec and the facts leads to a step.
 * @param facts - Gathered for {@link withSecurityUpdates}.
 * @returns the plan, and why it must not start now.
 */
export function planUnattended(
  spec: BuiltSpec,
  blueprint: Blueprint,
  facts: Facts,
  { excluded, runnerHosts, unfinished }: Scope,
): { readonly plan: Plan; readonly blocker?: ProblemFields } {
  const context = createPlanContext(withSecurityUpdates(spec), blueprint, facts)
  const rank = ({ machine }: MachineView): number =>
    machine.name === unfinished ? 0 : machine.role === 'control-plane' ? 1 : 2
  const views = context.machines
    .filter((view) => isMember(view) && !view.skipped)
    .filter(({ machine }) => machine.workstation !== true && !excluded.has(machine.name))
    .toSorted((a, b) => rank(a) - rank(b))
  const draft = new PlanDraft()
  planSnapshot(context, draft, 'before unattended updates')
  for (const view of views) {
    planCertificates({ ...context, machines: [view] }, draft, 'planned')
    const { name } = view.machine
    if (runnerHosts?.has(name) !== true) planUpdates(context, draft, view, name === unfinished)
  }
  const isNeeded = draft.steps.some(({ machine }) => machine !== undefined)
  // Each step follows the one before it, so no two machines overlap.
  const steps = (isNeeded ? draft.steps : []).map((step, at, all) => ({
    ...step,
    after: all.slice(Math.max(0, at - 1), at).map(({ id }) => id),
  }))
  const plan = finalizePlan({
    cluster: spec.name,
    specDigest: digestSpec(spec),
    steps,
    machines: machineImpacts({ ...context, leaving: [] }, steps),
    destroys: [],
  })
  // Without the API, it is unknown whether anything is needed.
  const blocker = isNeeded || !apiResponds(facts) ? healthProblem(context, unfinished) : undefined
  return { plan, ...(blocker && { blocker }) }
}

/** The machines whose updates apt could not list, so that none are planned. Workstations update themselves. */
export function unlistedMachines({ machines }: BuiltSpec, facts: Facts): readonly string[] {
  return machines
    .filter(({ name, workstation }) => workstation !== true && getOwn(facts.machines, name)?.host?.updates?.unknown)
    .map(({ name }) => name)
}

function planUpdates(context: PlanContext, draft: PlanDraft, view: MachineView, isUnfinished: boolean): void {
  const isOutdated = needsOsUpdates(context, view)
  if (isOutdated) {
    planDrain(context, draft, view, [])
    planOsUpdates(context, draft, view, [])
  }
  if (isOutdated || (isUnfinished && view.node?.drained === true)) planUncordon(context, draft, view)
}
