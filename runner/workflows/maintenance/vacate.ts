// Prepares a cluster that keeps running for the loss of some of its machines.
import { listNames } from '../../../src/core/base/name-list.ts'
import { Problem } from '../../../src/core/base/problem.ts'
import type { KubeObject } from '../../../src/core/model/component.ts'
import { conditionOf } from '../../../src/core/model/conditions.ts'
import { monotonicNow } from '../../../src/ports/clock.ts'
import { drainNode, isCordoned } from '../../cluster/drain-node.ts'
import { taintsOf } from '../../cluster/node-mark.ts'
import type { ActionContext } from '../../executor/action.ts'
import type { Session } from './session.ts'

/**
 * @param leaving - The machines that are about to stop.
 * @param off - The machines that are off already.
 * @throws Problem `maintenance.quorum` unless the other control planes are a healthy majority.
 */
export async function assertQuorumRemains(
  { lan }: Session,
  leaving: readonly string[],
  off: readonly string[],
  context: ActionContext,
): Promise<void> {
  const controlPlanes = lan.spec.machines.filter(({ role }) => role === 'control-plane').map(({ name }) => name)
  const stopping = controlPlanes.filter((name) => leaving.includes(name))
  if (stopping.length === 0) return
  const gone = controlPlanes.filter((name) => leaving.includes(name) || off.includes(name))
  const remaining = controlPlanes.length - gone.length
  const faults =
    remaining * 2 > controlPlanes.length
      ? await lan.distribution.etcd.faultsWithout(gone, lan, context)
      : [`${remaining} of ${controlPlanes.length} control planes would remain`]
  if (faults.length === 0) return
  throw new Problem({
    code: 'maintenance.quorum',
    what: `${lan.spec.name} could lose etcd quorum without ${listNames(stopping)}: ${faults.join(', ')}`,
    remedy: 'Stop the whole cluster instead, by leaving out --proxmox-node, or accept the outage with --force.',
    retry: 'later',
  })
}

/**
 * Drains the nodes together, so that no pod moves to one that is about to stop.
 * @param record - Receives the nodes that are about to be cordoned.
 */
export async function drainNodes(
  { lan }: Session,
  leaving: readonly string[],
  record: (nodes: readonly string[]) => void,
  context: ActionContext,
): Promise<void> {
  const nodes = await (await lan.kube()).list('v1', 'Node')
  const drained = nodes.filter(({ metadata }) => leaving.includes(metadata.name))
  if (!nodes.some((node) => !drained.includes(node) && takesPods(node)))
    return context.progress('not draining, because no other node can take the pods')
  record(drained.filter((node) => !isCordoned(node)).map(({ metadata }) => metadata.name))
  // The drain gives up a little earlier, so that the user gets its reason and not a bare timeout.
  const timeoutSeconds = Math.floor((0.8 * (context.deadline - monotonicNow(lan.clock))) / 1_000)
  const results = await Promise.allSettled(
    drained.map(({ metadata: { name: node } }) => {
      const progress = (text: string): void => context.progress(`${node}: ${text}`)
      const step = { kind: 'drain-node', cluster: lan.spec.name, node, timeoutSeconds } as const
      return drainNode.apply(step, lan, { ...context, progress })
    }),
  )
  for (const result of results) if (result.status === 'rejected') throw result.reason
}

function takesPods(node: KubeObject): boolean {
  const isTainted = taintsOf(node).some(({ effect }) => effect !== 'PreferNoSchedule')
  return conditionOf(node, 'Ready')?.status === 'True' && !isCordoned(node) && !isTainted
}
