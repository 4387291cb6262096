import type { Destruction, Plan } from '../model/plan.ts'
import { IMPACTS, type Impact, type StepKind, moreDisruptive } from '../model/step.ts'

/** A destruction as it was reviewed. Format version 1 stored no fingerprint, so those reviews cover no destruction. */
type ReviewedDestruction = Pick<Destruction, 'kind' | 'name'> & { readonly fingerprint?: string }

/** The parts of a reviewed plan that a later plan is compared with. */
interface ReviewedPlan extends Pick<Plan, 'machines'> {
  readonly destroys: readonly ReviewedDestruction[]
}

const identify = ({ kind, name, fingerprint = '' }: ReviewedDestruction): string => `${kind}/${name}/${fingerprint}`

/**
 * What `now` would do that is worse than what `reviewed` said: further losses, graver impacts, machines that leave.
 * One line each, for people; empty when the later plan asks for nothing worse.
 */
export function addedRisk(reviewed: ReviewedPlan, now: Plan): readonly string[] {
  const agreed = new Set(reviewed.destroys.map(identify))
  const said = new Map(reviewed.machines.map((machine) => [machine.machine, machine]))
  const risks = now.destroys
    .filter((destruction) => !agreed.has(identify(destruction)))
    .map(({ kind, name, detail }) => `${kind} ${name} would be destroyed: ${detail}`)
  for (const machine of now.machines) {
    const before = said.get(machine.machine)
    if (IMPACTS.indexOf(machine.impact) > IMPACTS.indexOf(agreedImpact(before)))
      risks.push(`${machine.machine}: ${before?.impact ?? 'nothing'} was reviewed, ${machine.impact} is needed now`)
    if (machine.change === 'leaves' && before?.change !== 'leaves')
      risks.push(`${machine.machine} would leave the cluster`)
    // What a plan does to a new machine, a node does not bear: its kubelet would change under its pods.
    if (before?.change === 'joins' && upgrades(now, machine.machine))
      risks.push(`${machine.machine} was to join as a new machine, and is a node with another Kubernetes`)
  }
  return risks
}

/** K3s comes anew with preparation, after which its node is let back. */
function upgrades({ steps }: Plan, machine: string): boolean {
  const has = (kind: StepKind) => steps.some((planned) => planned.step.kind === kind && planned.machine === machine)
  return has('upgrade-node') || (has('prepare-host') && has('uncordon-node'))
}

/**
 * A plan that was cut off between a machine's join and its labels finds a member where it began with a new machine:
 * what is left for it is what was reviewed, although it now happens to a node.
 */
function agreedImpact(before: Plan['machines'][number] | undefined): Impact {
  if (before === undefined) return 'nothing'
  return before.change === 'joins' ? moreDisruptive(before.impact, 'drain') : before.impact
}
