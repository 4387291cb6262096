import type { Facts } from '../../../src/core/model/facts.ts'
import type { Plan } from '../../../src/core/model/plan.ts'
import type { StepKind } from '../../../src/core/model/step.ts'

const INITS: ReadonlySet<StepKind> = new Set(['init-control-plane', 'init-k3s'])
const JOINS: ReadonlySet<StepKind> = new Set(['join-node', 'join-k3s'])

/**
 * What a reviewed plan would do to a cluster that was silent when it was made and answers now: start another one beside
 * it, and put the credentials of the new one in the place of those of the living. A plan whose own init is already done
 * goes on: its machine is a node, or is about to become the first.
 * @param now - The plan from `seen`.
 * @returns one line for people, `undefined` when nothing of that kind would happen.
 */
export function secondCluster(reviewed: Plan, now: Plan, seen: Facts): string | undefined {
  const init = reviewed.steps.find(({ step }) => INITS.has(step.kind))
  if (init?.machine === undefined || seen.kubernetes === undefined) return undefined
  const { machine } = init
  const nodes = Object.keys(seen.kubernetes.nodes)
  const joins = now.steps.some((planned) => JOINS.has(planned.step.kind) && planned.machine === machine)
  if (nodes.length === 0 || (nodes.includes(machine) && !joins)) return undefined
  return `a new cluster was to be started on ${machine}, and ${seen.cluster} is there and answers, with ${nodes.length} ${nodes.length === 1 ? 'node' : 'nodes'}`
}
