import { listNames } from '../base/name-list.ts'
import { hasRole, type PlannedStep } from '../model/step.ts'
import type { PlanContext } from '../planning/context.ts'
import { clusterOr } from '../model/facts/observations.ts'

/** Names the PodDisruptionBudgets that currently allow no eviction from a node that the plan drains. */
export function blockedDrainNotes(
  { facts, moves = [] }: PlanContext,
  steps: readonly PlannedStep[],
): readonly string[] {
  const drained = new Set(steps.filter(({ step }) => hasRole(step.kind, 'drain')).map(({ machine }) => machine))
  const blocking = (clusterOr(facts, 'last-seen')?.blockingBudgets ?? []).flatMap(({ name, nodes }) => {
    const bypassedOn = moves.filter(({ budgets }) => budgets?.includes(name) === true).map(({ from }) => from)
    const blocked = nodes.filter((node) => drained.has(node) && !bypassedOn.includes(node))
    return blocked.length === 0 ? [] : [`\`${name}\` (${listNames(blocked, 3)})`]
  })
  if (blocking.length === 0) return []
  return [
    `These PodDisruptionBudgets allow no eviction now, and would block a drain: ${listNames(blocking)}. Add a replica or relax the budget, unless an operator moves the pod when its node is cordoned`,
  ]
}
