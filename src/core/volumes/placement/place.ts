// Chooses the node that each volume moves to.
import { listNames } from '../../base/name-list.ts'
import type { ProblemFields } from '../../base/problem.ts'
import { formatBytes } from '../../base/quantity.ts'
import { getOwn } from '../../base/records.ts'
import type { NodeFacts } from '../../model/facts.ts'
import {
  type LocalPathFacts,
  type MovableVolume,
  usedBytes,
  type VolumePod,
  type VolumeUsage,
} from '../../model/facts/local-path.ts'
import type { VolumeMove } from '../../model/plan.ts'
import { labelOf } from './movable.ts'
import { tolerates } from './pods.ts'
import { meets } from './requirements.ts'

/** By default the kubelet evicts pods when less than 15% of the file system of its images is free. */
const FREE_SHARE = 0.15

/** Marks a destination that the user did not ask for, which a rejection leaves out. */
export const NOT_CHOSEN = 'was not chosen'

/** A node as it will be when the volumes move. */
export interface Destination extends Pick<NodeFacts, 'labels' | 'taints'> {
  readonly name: string
  /** Why it can take no volume now, such as `is cordoned`. */
  readonly unavailable?: string | undefined
  /** The file system that would hold the volume. `missing`: it lacks the additional disk that the volume belongs on. */
  diskFor(volume: MovableVolume): VolumeUsage['disks'][string] | 'unknown' | 'missing'
}

/** Volumes that are on one node and must stay together, because pods mount several of them. */
export interface MoveRequest {
  readonly from: string
  readonly volumes: readonly MovableVolume[]
  /** The most preferred first. */
  readonly destinations: readonly Destination[]
  /** The taints of `from`, which the future pods of an unmounted volume must tolerate already. */
  readonly taints: NodeFacts['taints']
  readonly usage: VolumeUsage | undefined
}

export interface Placement {
  readonly moves: readonly VolumeMove[]
  readonly rejections: readonly (Pick<ProblemFields, 'code' | 'what' | 'remedy'> & { readonly request: MoveRequest })[]
}

/** Splits the volumes of one node into the groups that must stay together. Keeps their order. */
export function groupByPod(volumes: readonly MovableVolume[], pods: readonly VolumePod[]): readonly MovableVolume[][] {
  let groups = volumes.map((volume) => [volume])
  for (const pod of pods) {
    const joined = groups.filter((group) => group.some(({ name }) => pod.volumes.includes(name)))
    groups = groups.flatMap((group) => (group === joined[0] ? [joined.flat()] : joined.includes(group) ? [] : [group]))
  }
  return groups
}

/**
 * Gives each request the first of its destinations that suits it, counting the requests before it. Sizes only rule a
 * node out and never rank one, so the choice stays the same while they change.
 */
export function placeVolumes(facts: LocalPathFacts, requests: readonly MoveRequest[]): Placement {
  const moves: VolumeMove[] = []
  const rejections: Placement['rejections'][number][] = []
  for (const request of requests) {
    const { from, volumes, destinations } = request
    const pods = facts.pods.filter((pod) => volumes.some(({ name }) => pod.volumes.includes(name)))
    const resumed = volumes.find(({ movingTo }) => movingTo !== undefined)?.movingTo
    const reasons = destinations.map((node) => whyUnsuitable({ facts, request, pods, moves, node }))
    const to = resumed ?? destinations[reasons.indexOf(undefined)]?.name
    const blocked = resumed === undefined ? pods.find(({ obstacle }) => obstacle !== undefined) : undefined
    const cannotMove = `${listNames(volumes.map(labelOf))} cannot move from ${from}`
    if (blocked?.obstacle !== undefined) {
      const [reason, remedy] = OBSTACLES[blocked.obstacle]
      const what = `${cannotMove}: the pod ${blocked.name} ${reason}`
      rejections.push({ request, code: 'plan.volume-pod-pinned', what, remedy })
    } else if (to === undefined) {
      const all = destinations.flatMap(({ name }, at) => (reasons[at] === NOT_CHOSEN ? [] : `${name} ${reasons[at]}`))
      const what = `${cannotMove}: ${listNames(all) || 'no other node remains'}`
      const remedy = 'Fix that on one node, or add a machine that has room and that the pods can run on.'
      rejections.push({ request, code: 'plan.volume-no-destination', what, remedy })
    } else moves.push(...volumes.map((volume) => toMove(request, volume, to, pods)))
  }
  return { moves, rejections }
}

const OBSTACLES = {
  'no-controller': ['has no controller that would recreate it', 'Delete the pod, or run it from a Deployment.'],
  'names-node': ['names its node', "Remove `nodeName` from the pod's template."],
  'tolerates-cordon': [
    'tolerates a cordon, so it would return during the copy',
    'Stop its workload, or remove its toleration of `node.kubernetes.io/unschedulable`.',
  ],
} as const

function toMove(request: MoveRequest, volume: MovableVolume, to: string, pods: readonly VolumePod[]): VolumeMove {
  const { name, claim, released } = volume
  const budgets = [...new Set(pods.flatMap(({ budget }) => budget ?? []))]
  const bytes = usedBytes(request.usage, name)
  return {
    volume: name,
    ...(claim !== undefined && { claim }),
    ...(released && { released }),
    from: request.from,
    to,
    ...(pods.length > 0 && { group: request.volumes[0]?.name ?? name }),
    ...(budgets.length > 0 && { budgets }),
    ...(bytes !== undefined && { bytes }),
  }
}

interface Candidate {
  readonly facts: LocalPathFacts
  readonly request: MoveRequest
  readonly pods: readonly VolumePod[]
  /** Those that are already placed. */
  readonly moves: readonly VolumeMove[]
  readonly node: Destination
}

function whyUnsuitable(candidate: Candidate): string | undefined {
  const { pods, node } = candidate
  return (
    node.unavailable ??
    untoleratedTaint(candidate) ??
    pods.map((pod) => podMismatch(candidate, pod)).find((reason) => reason !== undefined) ??
    lackOfRoom(candidate)
  )
}

function untoleratedTaint({ request, pods, node }: Candidate): string | undefined {
  const tolerations = pods.length === 0 ? [request.taints] : pods.map((pod) => pod.tolerations)
  const taint = node.taints.find(
    (one) => one.effect !== 'PreferNoSchedule' && !tolerations.every((list) => tolerates(list, one)),
  )
  return taint && `has the taint ${taint.key}`
}

function podMismatch({ facts, request, moves, node }: Candidate, pod: VolumePod): string | undefined {
  const labels = { ...node.labels, 'metadata.name': node.name }
  if (!pod.terms.some((term) => term.every((requirement) => meets(labels, requirement))))
    return `does not match the node selector, node affinity or static volumes of ${pod.name}`
  const apart = facts.volumes.find(
    (one) =>
      pod.volumes.includes(one.name) && !request.volumes.includes(one) && (one.movingTo ?? one.node) !== node.name,
  )
  if (apart !== undefined) return `does not get ${labelOf(apart)}, which ${pod.name} mounts too`
  const isRepelled = pod.avoids.some(({ topologyKey, node: current, volume }) => {
    const at = moves.find((move) => move.volume === volume)?.to ?? current
    const other = request.destinations.find(({ name }) => name === at)
    const domain = getOwn(node.labels, topologyKey)
    return domain !== undefined && domain === getOwn(other?.labels ?? {}, topologyKey)
  })
  return isRepelled ? `is ruled out by the pod anti-affinity of ${pod.name}` : undefined
}

/** What is not measured yet counts as empty here. The plan says so, and the run measures it before it starts. */
function lackOfRoom({ facts, request, moves, node }: Candidate): string | undefined {
  const sizeOf = (volume: MovableVolume): number =>
    request.volumes.includes(volume)
      ? (usedBytes(request.usage, volume.name) ?? 0)
      : (moves.find((move) => move.volume === volume.name && move.to === node.name)?.bytes ?? 0)
  for (const volume of request.volumes) {
    const disk = node.diskFor(volume)
    if (disk === 'missing') return `has no additional disk for ${labelOf(volume)}`
    if (disk === 'unknown') continue
    const sharing = facts.volumes.filter((other) => {
      const theirs = node.diskFor(other)
      return typeof theirs === 'object' && theirs.mount === disk.mount
    })
    const needed = sharing.reduce((sum, other) => sum + sizeOf(other), 0)
    const room = disk.freeBytes - disk.sizeBytes * FREE_SHARE
    if (needed > room) return `has room for ${formatBytes(Math.max(0, room))} of ${formatBytes(needed)}`
  }
  return undefined
}
