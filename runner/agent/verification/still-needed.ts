import type { Plan } from '../../../src/core/model/plan.ts'
import { hasRole, type PlannedStep } from '../../../src/core/model/step.ts'

/**
 * Drops the removals that a plan from fresh facts no longer contains, such as a node whose VM seemed to be gone and is
 * back. A removal's check only tests whether the thing still exists, not whether it should be removed. All other steps
 * detect by themselves that they are done.
 * @param isEndpointMoved - The cluster uses only the spec's endpoint. The steps of a move are then dropped too: they would
 *   start it again, on nodes that may have left since.
 */
export function stillNeeded(reviewed: Plan, now: Plan, isEndpointMoved = false): Plan {
  const needed = new Set([...now.steps, ...unconfirmedDrains(reviewed, now)].map(({ id }) => id))
  const kinds = reviewed.steps.map(({ step }) => step.kind)
  const lastOfMove = isEndpointMoved ? kinds.indexOf('finish-endpoint-move') : -1
  // A step that depended on a dropped step inherits its dependencies.
  const gone = new Map<string, readonly string[]>()
  const waits = (ids: readonly string[]): readonly string[] => [...new Set(ids.flatMap((id) => gone.get(id) ?? [id]))]
  for (const [index, { id, step, after }] of reviewed.steps.entries())
    if (!needed.has(id) && (index <= lastOfMove || hasRole(step.kind, 'drain', 'remove', 'destroy')))
      gone.set(id, waits(after))
  if (gone.size === 0) return reviewed
  return {
    ...reviewed,
    steps: reviewed.steps.filter(({ id }) => !gone.has(id)).map((step) => ({ ...step, after: waits(step.after) })),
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
