import type { ProblemFields } from '../../model/problem.ts'
import { isMember, type PlanContext } from '../context.ts'

/**
 * Control planes that leave or are lost, as far as facts tell; etcd itself is asked again before each of them goes. A
 * majority of the present members has to be there and Ready until the last one that leaves has left.
 */
export function checkQuorum({ spec, facts, machines, leaving }: PlanContext): readonly ProblemFields[] {
  const goes = leaving.filter(({ node }) => node?.role === 'control-plane').map(({ name }) => name)
  const lost = machines
    .filter(({ rebuilt, node }) => rebuilt && node?.role === 'control-plane')
    .map(({ machine }) => machine.name)
  const [first] = [...goes, ...lost]
  if (first === undefined) return []
  const staying = machines.filter((view) => isMember(view) && view.machine.role === 'control-plane')
  const refuse = (code: string, what: string, remedy: string, where = first): readonly ProblemFields[] => [
    { code, what, where, remedy, retry: 'later' },
  ]
  const reached = leaving.find(({ name, node }) => goes.includes(name) && node?.address === spec.endpoint.host)
  if (reached !== undefined)
    return refuse(
      'plan.endpoint-leaves',
      `control plane "${reached.name}" is not in the spec, and the API is reached at its address`,
      `The address of a cluster stays for its life: put "${reached.name}" back.`,
      reached.name,
    )
  if (staying.length === 0)
    return refuse(
      'plan.no-control-plane-stays',
      lost.length > 0
        ? `the VM of "${first}" is gone, and with it the only copy of etcd`
        : `"${first}" has the only copy of etcd, and no control plane that is in the cluster stays`,
      lost.length > 0
        ? 'Restore it from a backup: `slipway backup restore`.'
        : 'Let another control plane join first, and take this one out in a second pull.',
    )
  const ready = staying.filter(({ node }) => node?.ready === true).length
  // One that leaves whole counts until it goes; then there is one member less. The API answers without those that are lost.
  const counted = Object.entries(facts.kubernetes?.nodes ?? {}).filter(
    ([name, { role }]) => role === 'control-plane' && !goes.includes(name) && !lost.includes(name),
  ).length
  if (ready * 2 <= counted)
    return refuse(
      'plan.quorum',
      `of ${counted} control planes only ${ready} would be there and Ready without "${first}": etcd would lose its quorum`,
      'Bring the others back first.',
    )
  return []
}
