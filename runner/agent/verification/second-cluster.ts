import type { Facts } from '../../../src/core/model/facts.ts'
import type { Plan } from '../../../src/core/model/plan.ts'
import { hasRole } from '../../../src/core/model/step.ts'

/**
 * Detects a plan that was made while the cluster was unreachable and would now initialise a second cluster next to it,
 * overwriting the live cluster's credentials. A plan whose own init step has already run may continue: its machine is a
 * node, or is about to become the first.
 * @param now - The plan from `seen`.
 * @returns a one-line explanation, or `undefined` if the plan is safe.
 */
export function secondCluster(reviewed: Plan, now: Plan, observed: Facts): string | undefined {
  const init = reviewed.steps.find(({ step }) => hasRole(step.kind, 'init'))
  if (init?.machine === undefined || observed.kubernetes === undefined) return undefined
  const { machine } = init
  const nodes = Object.keys(observed.kubernetes.nodes)
  const joins = now.steps.some((planned) => hasRole(planned.step.kind, 'join') && planned.machine === machine)
  if (nodes.length === 0 || (nodes.includes(machine) && !joins)) return undefined
  return `the plan would initialise a new cluster on ${machine}, but ${observed.cluster} is already running with ${nodes.length} ${nodes.length === 1 ? 'node' : 'nodes'}`
}
