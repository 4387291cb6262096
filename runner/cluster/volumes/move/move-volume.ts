import { randomUUID } from 'node:crypto'
import { isProblem, Problem } from '../../../../src/core/base/problem.ts'
import { isReady } from '../../../../src/core/model/conditions.ts'
import type { Step } from '../../../../src/core/model/step.ts'
import { directoryOf, isBeingDeleted, type Move } from '../../../../src/core/volumes/move.ts'
import { readVolume, type Volume } from '../../../../src/core/volumes/objects.ts'
import { sharedStorage } from '../../../../src/core/volumes/storage.ts'
import type { KubeApi } from '../../../clients/kube-api.ts'
import { pending, waitFor } from '../../../clients/wait-for.ts'
import type { Action } from '../../../executor/action.ts'
import type { Lan } from '../../../lan/lan.ts'
import { isCordoned } from '../../drain-node.ts'
import { writeRecord } from '../../gitops/record.ts'
import { getNode } from '../../node-mark.ts'
import { leftoverEntry, moveEntry, readMove } from '../journal.ts'
import { patchVolume, readVolumeState } from '../state.ts'
import {
  asidePath,
  assertRoom,
  type Copy,
  differences,
  MOVE_TIMEOUT_MS,
  onHost,
  prepareDestination,
  transfer,
} from './copy.ts'
import { assertEvictable, awaitSuccessor, type Cluster, isNodeCordoned, stopWriters, writersOn } from './pods.ts'
import { abandonMove, deleteVolumeObject, getVolumeObject, leftoverOf, reconcileMove } from './rebind.ts'

/** Changes with each attempt. */
const MOVE_ANNOTATION = 'slipway.dev/move'

type MoveStep = Step<'move-volume'>

export const moveVolume: Action<'move-volume', Lan> = {
  timeoutMs: MOVE_TIMEOUT_MS,
  async check(step, lan) {
    const kube = await lan.kube()
    const isJournalled = (await readMove(kube, step.volume)) !== undefined
    return isJournalled || (await volumeToMove(kube, step)) !== undefined ? 'needed' : 'done'
  },
  async apply(step, lan, context) {
    const cluster = { kube: await lan.kube(), clock: lan.clock, context }
    await verifyAgain(cluster, step, lan)
    await reconcileMove(cluster, step.volume, step.to.node)
    const volume = await volumeToMove(cluster.kube, step)
    if (volume === undefined) return await abandonMove(cluster, step.volume)
    const copy = { lan, context, volume: volume.name, path: directoryOf(volume), from: step.from, to: step.to }
    const move = await copyVolume(cluster, step, volume, copy).catch(async (error: unknown) => {
      // A retry or a resumed run goes on. Any other failure waits for the user, and the app should not wait with it.
      const isFinal = error instanceof Problem && error.retry !== 'now' && error.code !== 'host.fenced'
      if (isFinal && !context.signal.aborted) {
        await abandonMove(cluster, step.volume)
        // The next attempt removes what this cannot.
        await onHost(copy, step.to, 'discard').catch(() => undefined)
      }
      throw error
    })
    await deleteVolumeObject(cluster, move)
    if (!(await isNodeCordoned(cluster.kube, step.from.node))) await verifyAgain(cluster, step, lan)
    await reconcileMove(cluster, step.volume, step.to.node)
  },
}

/**
 * A copy's verification precedes the deletion of the PersistentVolume, so after an uncordon or an interruption it may no
 * longer hold. No pod can start while the object is gone, which makes this comparison final. If it fails, the object
 * returns to the source. If the source is down, the copy is all there is.
 */
async function verifyAgain({ kube, context }: Cluster, { volume, from, to }: MoveStep, lan: Lan): Promise<void> {
  const move = await readMove(kube, volume)
  if (move?.object === undefined || move.verified !== true || move.shared === true) return
  if ((await getVolumeObject(kube, volume)) !== undefined || !isReady(await getNode(kube, from.node))) return
  const source = readVolume(move.object)
  const isSame = (): Promise<boolean> =>
    differences({ lan, context, volume, path: directoryOf(source), from, to }, 'checksum').then(
      (different) => different.length === 0,
      (error: unknown) => {
        if (isProblem(error, 'volume.directory')) return false
        throw error
      },
    )
  if ((await writersOn(kube, from.node, source)).length > 0 || !(await isSame()))
    await writeRecord(kube, moveEntry({ ...move, verified: undefined }, 'set'))
}

/** `undefined` if the volume has arrived, or has no data to save. */
async function volumeToMove(kube: KubeApi, { volume: name, from, to }: MoveStep): Promise<Volume | undefined> {
  const object = await getVolumeObject(kube, name)
  const volume = object && readVolume(object)
  if (volume === undefined || volume.node === to.node || isBeingDeleted(volume)) return undefined
  if (volume.node === from.node && directoryOf(volume) !== '') return volume
  throw new Problem({
    code: 'volume.mismatch',
    what: `${name} cannot move to ${to.node}: it is not a directory on ${from.node}`,
    remedy: 'The volume has changed since the plan was made.',
    next: 'plan',
    retry: 'never',
  })
}

/** Stops the volume's pods, and leaves a verified copy at the volume's path on the destination. */
async function copyVolume(cluster: Cluster, step: MoveStep, volume: Volume, copy: Copy): Promise<Move> {
  const { kube } = cluster
  const { from, to } = step
  await assertMovable(cluster, step, volume)
  const earlier = await readMove(kube, volume.name)
  const { state, freeBytes } = await prepareDestination(copy)
  // A lack of room should cost no downtime. After an interruption, the complete copy may be what takes the room.
  if (state === 'free' || (state === 'occupied' && earlier === undefined)) await assertRoom(copy, freeBytes)

  const shared = state === 'shared' || undefined
  const move: Move = { volume: volume.name, from: from.node, to: to.node, shared, object: earlier?.object }
  await writeRecord(kube, moveEntry(move, 'set'))
  // A pass over the volumes that missed the journal now holds an outdated version, and cannot purge with it.
  await patchVolume(kube, volume.name, { metadata: { annotations: { [MOVE_ANNOTATION]: randomUUID() } } })
  if ((await volumeToMove(kube, step)) === undefined) throw changedProblem(step, 'it is being deleted')
  await stopWriters(cluster, step, volume)

  const stamp = async (): Promise<string> => (shared ? '' : (await onHost(copy, from, 'stamp'))('stamp'))
  const before = await stamp()
  if (shared || (state === 'occupied' && (await differences(copy, 'checksum')).length === 0)) {
    await onHost(copy, to, 'discard')
  } else {
    await transfer(copy, await assertRoom(copy, freeBytes))
    const different = await differences(copy, 'checksum-copy')
    if (different.length > 0) throw changedProblem(step, `the ${different.join(' and ')} of the copy differ`)
    const aside = state === 'occupied' ? asidePath(copy) : ''
    // Recorded first, so that an interruption leaves no directory that `volumes list` does not show.
    await writeRecord(kube, {
      ...leftoverEntry(leftoverOf(volume, to.node), 'set'),
      ...(aside !== '' && leftoverEntry(leftoverOf(volume, to.node, aside), 'set')),
    })
    await onHost(copy, to, 'place', aside)
  }

  await awaitSuccessor(cluster, volume)
  if ((await stamp()) !== before) throw changedProblem(step, `its files changed on ${from.node} during the copy`)
  if (!(await isNodeCordoned(kube, from.node)) || (await writersOn(kube, from.node, volume)).length > 0)
    throw changedProblem(step, `${from.node} was uncordoned, or a pod mounted the volume, during the copy`)
  return { ...move, verified: true }
}

/** What must hold before any pod is stopped. */
async function assertMovable({ kube, clock, context }: Cluster, step: MoveStep, volume: Volume): Promise<void> {
  const { from, to } = step
  await waitFor(clock, { ...context, withinMs: step.timeoutSeconds * 1_000 }, async () => {
    const node = await getNode(kube, to.node)
    const takesPods = node !== undefined && isReady(node) && !isCordoned(node)
    return takesPods ? undefined : pending(`waiting for ${to.node} to be Ready and schedulable`)
  })
  const { volumes } = await readVolumeState(kube)
  const neighbours = volumes.filter(({ node }) => node === from.node || node === to.node)
  const sharing = sharedStorage(volume, neighbours)
  if (sharing?.isEvident === true)
    throw new Problem({
      code: 'volume.in-use',
      what: `${volume.name} cannot move to ${to.node}: the PersistentVolume ${sharing.volume} names the same directory`,
      remedy: `If you no longer need ${sharing.volume}, set its reclaim policy to \`Retain\` and delete it.`,
      next: 'apply',
      retry: 'later',
    })
  const source = await getNode(kube, from.node)
  if (source === undefined) throw changedProblem(step, `${from.node} is not a node of the cluster`)
  await assertEvictable(kube, source, volume)
}

function changedProblem({ volume, claim, from, to }: MoveStep, why: string): Problem {
  return new Problem({
    code: 'volume.copy-differs',
    what: `${claim ?? volume} was not moved to ${to.node}: ${why}`,
    where: from.node,
    remedy: `Its data on ${from.node} is untouched. Check that nothing else writes to its directory, and that the file system of ${to.node} is healthy and supports extended attributes.`,
    next: 'apply',
    retry: 'later',
  })
}
