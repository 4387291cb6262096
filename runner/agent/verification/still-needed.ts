import type { Plan } from '../../../src/core/model/plan.ts'
import { hasRole } from '../../../src/core/model/step.ts'

/**
 * Drops the removals that a plan from fresh facts no longer contains, such as a node whose VM seemed to be gone and is
 * back. A removal's check only tests whether the thing still exists, not whether it should be removed. All other steps
 * detect by themselves that they are done.
 */
export function stillNeeded(reviewed: Plan, now: Plan): Plan {
  const needed = new Set(now.steps.map(({ id }) => id))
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
