import type { Plan } from '../../../src/core/model/plan.ts'
import type { StepKind } from '../../../src/core/model/step.ts'

/** Steps that remove something. Their checks only test whether it still exists, not whether it should be removed. */
const REMOVALS: ReadonlySet<StepKind> = new Set(['drain-node', 'remove-node', 'destroy-vm', 'reset-host'])

/**
 * Drops the removals that a plan from fresh facts no longer contains, such as a node whose VM seemed to be gone and is
 * back. All other steps detect by themselves that they are done.
 */
export function stillNeeded(reviewed: Plan, now: Plan): Plan {
  const needed = new Set(now.steps.map(({ id }) => id))
  const gone = new Map(
    reviewed.steps
      .filter(({ id, step }) => REMOVALS.has(step.kind) && !needed.has(id))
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
