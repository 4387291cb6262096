import type { Destruction, Plan } from '../model/plan.ts'
import { IMPACTS, type Impact, moreDisruptive, hasRole } from '../model/step.ts'
import type { StepRole } from '../model/steps/definition.ts'

/** A destruction as it was reviewed. Format version 1 stored no fingerprint, so those reviews cover no destruction. */
type ReviewedDestruction = Pick<Destruction, 'kind' | 'name'> & { readonly fingerprint?: string }

/** The parts of a reviewed plan that a later plan is compared with. */
interface ReviewedPlan extends Pick<Plan, 'machines' | 'moves' | 'repairsOnly'> {
  readonly destroys: readonly ReviewedDestruction[]
}

const identify = ({ kind, name, fingerprint = '' }: ReviewedDestruction): string => `${kind}/${name}/${fingerprint}`

/**
 * Lists the ways in which `now` is riskier than `reviewed`, one line each: additional destruction, more disruptive
 * impacts, machines that leave and volumes that move differently. Empty if there are none.
 */
export function addedRisk(reviewed: ReviewedPlan, now: Plan): readonly string[] {
  const approved = new Set(reviewed.destroys.map(identify))
  const reviewedMachines = new Map(reviewed.machines.map((machine) => [machine.machine, machine]))
  const risks = now.destroys
    .filter((destruction) => !approved.has(identify(destruction)))
    .map(({ kind, name, detail }) => (kind === 'retention' ? detail : `${kind} ${name} would be destroyed: ${detail}`))
  if (reviewed.repairsOnly === true && now.repairsOnly !== true && now.steps.length > 0)
    risks.push('only repairs were reviewed, because of an outage')
  // The reviewed steps would not move such a volume, and would destroy it with its machine.
  for (const { volume, claim = volume, to, budgets = [] } of now.moves ?? []) {
    const before = reviewed.moves?.find((move) => move.volume === volume)
    if (before?.to !== to) risks.push(`volume ${claim} would move to ${to}`)
    else if (budgets.some((budget) => before.budgets?.includes(budget) !== true))
      risks.push(`the move of ${claim} would bypass a PodDisruptionBudget`)
  }
  for (const machine of now.machines) {
    const before = reviewedMachines.get(machine.machine)
    if (IMPACTS.indexOf(machine.impact) > IMPACTS.indexOf(approvedImpact(before)))
      risks.push(
        `${machine.machine}: the reviewed impact was ${before?.impact ?? 'nothing'}, but it is now ${machine.impact}`,
      )
    if (machine.change === 'leaves' && before?.change !== 'leaves')
      risks.push(`${machine.machine} would leave the cluster`)
    // Steps that are safe on a new machine are not safe on a node: its kubelet would change under running pods.
    if (before?.change === 'joins' && upgrades(now, machine.machine))
      risks.push(
        `${machine.machine} was reviewed as a new machine, but is already a node with a different Kubernetes version`,
      )
  }
  return risks
}

/** Some distributions upgrade during host preparation, which is then followed by an uncordon. */
function upgrades({ steps }: Plan, machine: string): boolean {
  const has = (role: StepRole) =>
    steps.some((planned) => planned.machine === machine && hasRole(planned.step.kind, role))
  return has('upgrade') || (has('prepare') && has('uncordon'))
}

/**
 * If a run is interrupted between a machine's join and its labels, the next plan sees a node instead of a new machine.
 * The remaining steps were reviewed, although they now have an impact on a node.
 */
function approvedImpact(before: Plan['machines'][number] | undefined): Impact {
  if (before === undefined) return 'nothing'
  return before.change === 'joins' ? moreDisruptive(before.impact, 'drain') : before.impact
}
