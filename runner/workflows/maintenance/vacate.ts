// Prepares a cluster that keeps running for the loss of some of its machines.
import { listNames } from '../../../src/core/base/name-list.ts'
import { Problem } from '../../../src/core/base/problem.ts'
import type { KubeObject } from '../../../src/core/model/component.ts'
import { conditionOf } from '../../../src/core/model/conditions.ts'
import { monotonicNow } from '../../../src/ports/clock.ts'
import { drainNode, isCordoned } from '../../cluster/drain-node.ts'
import { taintsOf } from '../../cluster/node-mark.ts'
import type { ActionContext } from '../../executor/action.ts'
import { isOff } from './power.ts'
import type { Session } from './session.ts'
import { namesOf, type Surveyed } from './survey.ts'

/**
 * Counts etcd's own members, because during a replacement it has one that the spec lacks.
 * @param leaving - The machines that are about to stop.
 * @throws Problem `maintenance.quorum` unless the other members are a healthy majority.
 */
export async function assertQuorumRemains(
  { lan }: Session,
  leaving: readonly Surveyed[],
  all: readonly Surveyed[],
  context: ActionContext,
): Promise<void> {
  const { etcd } = lan.distribution
  const isPlaced = ({ state, node }: Surveyed): boolean => state.kind === 'host' || node !== undefined
  const candidates = all.filter((one) => one.role === 'control-plane' && (leaving.includes(one) || !isPlaced(one)))
  if (candidates.length === 0) return
  const off = namesOf(all.filter(({ state }) => isOff(state)))
  const members = await etcd.members(off, lan, context)
  const gone = [...namesOf(leaving), ...off]
  const remaining = members.filter((name) => !gone.includes(name))
  const unplaced = remaining.filter((name) => !namesOf(all.filter(isPlaced)).includes(name))
  const stopping = namesOf(leaving).filter((name) => members.includes(name))
  const hasMajority = remaining.length * 2 > members.length
  if (hasMajority && stopping.length + unplaced.length === 0) return
  const faults = hasMajority
    ? [
        ...unplaced.map((name) => `it is unknown where member ${name} runs`),
        ...(await etcd.faultsWithout(gone, lan, context)),
      ]
    : [`${remaining.length} of ${members.length} members would remain`]
  if (faults.length === 0) return
  throw new Problem({
    code: 'maintenance.quorum',
    what: `${lan.spec.name} could lose etcd quorum without ${stopping.length > 0 ? listNames(stopping) : 'that Proxmox node'}: ${faults.join(', ')}`,
    remedy: 'Stop the whole cluster instead, by leaving out --proxmox-node, or accept the outage with --force.',
    retry: 'later',
  })
}

/** The nodes that this maintenance cordons. */
export interface Cordons {
  /** Those of earlier calls. */
  readonly earlier: readonly string[]
  /** Receives the nodes that are about to be cordoned. */
  readonly record: (nodes: readonly string[]) => void
}

/**
 * Drains the nodes together, so that no pod moves to one that is about to stop.
 * @param off - The machines that are off. Their Nodes stay Ready for a while.
 * @throws Problem `maintenance.not-drained` if the pods have nowhere to go only because of an earlier call.
 */
export async function drainNodes(
  { lan }: Session,
  leaving: readonly string[],
  off: readonly string[],
  { earlier, record }: Cordons,
  context: ActionContext,
): Promise<void> {
  const nodes = await (await lan.kube()).list('v1', 'Node')
  const drained = nodes.filter(({ metadata }) => leaving.includes(metadata.name))
  const others = nodes.filter((node) => !drained.includes(node))
  if (!others.some((node) => takesPods(node) && !off.includes(node.metadata.name))) {
    const held = others.filter((node) => isCordoned(node) && earlier.includes(node.metadata.name))
    if (held.length === 0) return context.progress('not draining, because no other node can take the pods')
    throw new Problem({
      code: 'maintenance.not-drained',
      what: `no node would be left for the pods, because this maintenance has cordoned ${listNames(held.map(({ metadata }) => metadata.name))}`,
      remedy: `No machine was stopped. Run \`slipway maintenance end ${lan.spec.name}\` first, or accept the outage with --force.`,
      retry: 'later',
    })
  }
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
