import type { Plan } from '../../../src/core/model/plan.ts'
import { hasRole, type PlannedStep } from '../../../src/core/model/step.ts'

/**
 * Drops the removals that a plan from fresh facts no longer contains, such as a node whose VM seemed to be gone and is
 * back. A removal's check only tests whether the thing still exists, not whether it should be removed. All other steps
 * detect by themselves that they are done.
 */
export function stillNeeded(reviewed: Plan, now: Plan): Plan {
  const needed = new Set([...now.steps, ...unconfirmedDrains(reviewed, now)].map(({ id }) => id))
  const gone = new Map(
    reviewed.steps
      .filter(({ id, step }) => hasRole(step.kind, 'drain', 'remove', 'destroy') && !needed.has(id))
      .map(({ id, after }) => [id, after]),
  )
  if (gone.size === 0) return reviewed
  // A step that depended on a dropped step inherits its dependencies.
  const waits = (ids: readonly string[]): readonly string[] =>
    ids.flatMap((id) => (gone.has(id) ? waits(gone.get(id) ?? []) : [id]))
  return {
    ...reviewed,
    steps: reviewed.steps
      .filter(({ id }) => !gone.has(id))
      .map((step) => ({ ...step, after: [...new Set(waits(step.after))] })),
  }
}

/** A plan has no maintenance for a node that it could not inspect. The reviewed steps still run there, and need their drain. */
function unconfirmedDrains({ steps }: Plan, { apiUnreachable, unreachableHosts = [] }: Plan): readonly PlannedStep[] {
  const maintained = steps.filter(({ step }) => hasRole(step.kind, 'uncordon')).map(({ machine }) => machine)
  const unknown = apiUnreachable === undefined ? unreachableHosts.map(({ machine }) => machine) : maintained
  return steps.filter(
    ({ step, machine }) =>
      hasRole(step.kind, 'drain') && maintained.includes(machine) && unknown.some((one) => one === machine),
  )
}
