import type { Facts } from '../core/model/facts.ts'
import type { Plan } from '../core/model/plan.ts'
import { hasRole, type StepId } from '../core/model/step.ts'
import { unobservedMachinesProblem } from '../core/providers/provider-outage.ts'
import type { ClusterSpec } from '../core/spec/cluster-spec.ts'
import { planWithFacts } from './versions.ts'
import { apiResponds } from '../core/model/facts/observations.ts'
import { unreachableHostsProblem } from '../core/model/facts/unreachable-hosts.ts'

/**
 * The steps that are still needed after a plan has succeeded, such as those that could not be planned while an API was
 * unreachable. Updates that were published meanwhile do not count, nor does an optional machine that came online.
 * A repair cannot uncordon the node that an interrupted run has drained, so that step counts after a repair. It also
 * counts for a node that was unreachable.
 * @param facts - Gathered after the run.
 */
export function remainingSteps(spec: ClusterSpec, applied: Plan, facts: Facts): readonly StepId[] {
  // Without the API, a plan looks like that of a new cluster.
  if (!apiResponds(facts)) return []
  const done = new Set(applied.steps.map(({ id }) => id))
  const optional = new Set(spec.machines.filter((machine) => machine.optional).map(({ name }) => name))
  const wasUnreachable = (name: string | undefined): boolean =>
    applied.unreachableHosts?.some(({ machine }) => machine === name) === true
  return (planWithFacts(spec, facts).plan?.steps ?? [])
    .filter(({ id, machine = '' }) => !done.has(id) && !optional.has(machine))
    .filter(({ step }) => step.kind !== 'update-packages' && !hasRole(step.kind, 'observe', 'boot', 'drain'))
    .filter(
      ({ step, machine }) => applied.repairsOnly === true || wasUnreachable(machine) || !hasRole(step.kind, 'uncordon'),
    )
    .map(({ id }) => id)
}

/** Why the cluster is not known to match its spec after a plan has succeeded, although no further step can be planned. */
export function remainingDoubt(spec: ClusterSpec, applied: Plan, facts: Facts): string | undefined {
  if (!apiResponds(facts)) return undefined
  const { plan, problems } = planWithFacts(spec, facts)
  if (plan !== undefined) return (unreachableHostsProblem(plan) ?? unobservedMachinesProblem(spec, plan, facts))?.what
  return applied.repairsOnly === true ? problems[0]?.what : undefined
}
