import type { ProblemFields } from '../../base/problem.ts'
import { formatEndpoint } from '../../model/steps/endpoint.ts'
import { isUnreachableMember, type PlanContext } from '../../planning/context.ts'
import { endpointMove } from '../../planning/endpoint-move.ts'
import { infrastructures } from '../../providers/index.ts'

/** A node that misses a move loses the cluster with the old address, so even an optional one must be reachable. */
export function checkEndpointMove(context: PlanContext): readonly ProblemFields[] {
  const { facts, machines, leaving } = context
  const move = endpointMove(context)
  if (move === undefined) return []
  const to = formatEndpoint(move.to)
  const isStopped = (name: string): boolean =>
    infrastructures.some((one) => one.instanceState(facts, name) === 'stopped')
  const problem = (name: string, remedy: string): ProblemFields => ({
    code: 'plan.endpoint-node-unreachable',
    what: `the API endpoint cannot move to ${to}, because the runner cannot log in to node "${name}"`,
    where: name,
    remedy,
    retry: 'later',
  })
  return [
    ...machines
      // The plan starts a stopped VM, unless it is optional.
      .filter((view) => isUnreachableMember(view) && (view.skipped || !isStopped(view.machine.name)))
      .map(({ machine: { name } }) => problem(name, `Bring "${name}" back, or remove it from the spec.`)),
    ...leaving
      .filter(({ node, target }) => node?.role === 'control-plane' && node.ready && target === undefined)
      .map(({ name }) => problem(name, `Restore SSH access to "${name}": it serves the API until it has left.`)),
  ]
}
