import type { ProblemFields } from '../../base/problem.ts'
import { isMember, type PlanContext } from '../../planning/context.ts'
import { observeCluster } from '../../model/facts/observations.ts'
import { ifPresent } from '../../base/observed.ts'
import { checkReplacement } from '../control-planes/checks.ts'
import { isReplaced, lastControlPlanes } from '../control-planes/replacement.ts'

/**
 * Checks that etcd keeps quorum while control planes are removed or replaced: a majority of the members must stay Ready
 * until the last one has left. This uses the facts; the runner asks etcd again before each removal.
 */
export function checkQuorum(context: PlanContext): readonly ProblemFields[] {
  const { spec, facts, machines, leaving } = context
  const removed = leaving.filter(({ node }) => node?.role === 'control-plane').map(({ name }) => name)
  const lost = machines
    .filter(({ rebuilt, node }) => rebuilt && node?.role === 'control-plane')
    .map(({ machine }) => machine.name)
  const [first] = [...removed, ...lost]
  if (first === undefined) return []
  const staying = machines.filter((view) => isMember(view) && view.machine.role === 'control-plane')
  const reject = (code: string, what: string, remedy: string, where = first): readonly ProblemFields[] => [
    { code, what, where, remedy, retry: 'later' },
  ]
  const endpoint = leaving.find(({ name, node }) => removed.includes(name) && node?.address === spec.endpoint.host)
  if (endpoint !== undefined)
    return reject(
      'plan.endpoint-leaves',
      `control plane "${endpoint.name}" is not in the spec, but \`endpoint\` still names its address`,
      `Set \`endpoint\` to a free virtual IP, a load balancer or a remaining control plane in the same pull request, or add "${endpoint.name}" back to the spec.`,
      endpoint.name,
    )
  if (staying.length === 0 && lastControlPlanes(context).length === 0)
    return reject(
      'plan.no-control-plane-stays',
      removed.length === 0
        ? `the VM of "${first}" is gone, and with it the only copy of etcd`
        : `"${first}" has the only copy of etcd, and must be Ready to hand it over to a new control plane`,
      removed.length === 0
        ? 'Restore it from a backup: `slipway backup restore`.'
        : `Repair "${first}" first, or restore a backup on the new machine: \`slipway backup restore\`.`,
    )
  // A successor need not be Ready yet. The runner waits for it before the old control plane leaves etcd.
  if (leaving.some((one) => isReplaced(context, one))) return checkReplacement(context).slice(0, 1)
  const ready = staying.filter(({ node }) => node?.ready === true).length
  // A healthy member votes until it is removed, which shrinks the cluster. The API already works without the lost ones.
  const members = Object.entries(ifPresent(observeCluster(facts))?.nodes ?? {}).filter(
    ([name, { role }]) => role === 'control-plane' && !removed.includes(name) && !lost.includes(name),
  ).length
  if (ready * 2 <= members)
    return reject(
      'plan.quorum',
      `without "${first}", only ${ready} of ${members} control planes would be Ready, so etcd would lose quorum`,
      'Bring the other control planes back first.',
    )
  return []
}
