// Replaces a PersistentVolume under its claim, because its node affinity is immutable. The claim keeps its UID: it is
// Lost while the object is gone, and Bound again when one with its `claimRef` exists (`syncBoundClaim` in Kubernetes).
import { MINUTE_MS } from '../../../../src/core/base/duration.ts'
import { textAt } from '../../../../src/core/base/records.ts'
import type { KubeObject } from '../../../../src/core/model/component.ts'
import { directoryOf, journalled, type Move, onNode } from '../../../../src/core/volumes/move.ts'
import { claimPath, readVolume, type Volume, volumePatch } from '../../../../src/core/volumes/objects.ts'
import type { KubeApi } from '../../../clients/kube-api.ts'
import { pending, waitFor } from '../../../clients/wait-for.ts'
import { writeRecord } from '../../gitops/record.ts'
import { type Leftover, leftoverEntry, moveEntry, readMove } from '../journal.ts'
import { patchVolume, unlessChanged } from '../state.ts'
import { claimUsing, type Cluster, liftCordon, POLL_MS, writersOn } from './pods.ts'

const REBIND_WITHIN_MS = 5 * MINUTE_MS
const CLAIM_NODE_ANNOTATION = 'volume.kubernetes.io/selected-node'

export function getVolumeObject(kube: KubeApi, name: string): Promise<KubeObject | undefined> {
  return kube.get({ apiVersion: 'v1', kind: 'PersistentVolume', name })
}

/** Journals the PersistentVolume, and deletes it without its data. */
export async function deleteVolumeObject(cluster: Cluster, move: Move): Promise<void> {
  const { kube } = cluster
  const name = move.volume
  await poll(cluster, async () => {
    const live = await getVolumeObject(kube, name)
    if (live === undefined) return undefined
    const volume = readVolume(live)
    const object = journalled(live, (await readMove(kube, name))?.object)
    await writeRecord(kube, moveEntry({ ...move, object }, 'set'))
    // The patch fails if the object has changed since it was journalled.
    if (!(await patchVolume(kube, name, volumePatch(volume, { reclaimPolicy: 'Retain' }))))
      return pending(`journalling ${name}`)
    const uid = textAt(live, 'metadata', 'uid')
    await kube.delete({ apiVersion: 'v1', kind: 'PersistentVolume', name }, { uid })
    await patchVolume(kube, name, { metadata: { uid, finalizers: null } })
    return (await getVolumeObject(kube, name)) === undefined ? undefined : pending(`deleting the object ${name}`)
  })
}

/**
 * Takes a journalled move as far as it goes without a copy. Afterwards either it is complete, or the PersistentVolume
 * names the source, whose data is then the current one.
 * @param to - Where the volume is meant to go now. If the journal's copy is elsewhere, a deleted object returns to the source.
 */
export async function reconcileMove(cluster: Cluster, name: string, to: string | undefined): Promise<void> {
  const { kube } = cluster
  await poll(cluster, async () => {
    const move = await readMove(kube, name)
    if (move === undefined) return undefined
    const live = await getVolumeObject(kube, name)
    if (live !== undefined) {
      const volume = readVolume(live)
      return volume.node === move.to ? complete(kube, move, volume) : undefined
    }
    // The volume was deleted with its claim during the copy.
    if (move.object === undefined) return writeRecord(kube, moveEntry(move, 'remove'))
    // A pod can be on the source only if the user uncordoned it just before the object was deleted.
    const writers = await writersOn(kube, move.from, readVolume(move.object))
    const isCurrent = move.verified === true && move.to === to && writers.length === 0
    await unlessChanged(kube.create(onNode(move.object, isCurrent ? move.to : move.from)))
    return pending(`binding ${name}`)
  })
}

async function complete(kube: KubeApi, move: Move, volume: Volume): Promise<ReturnType<typeof pending> | void> {
  const claim = await claimUsing(kube, volume)
  if (claim !== undefined) {
    if (volume.phase === 'Pending' || volume.phase === '') return pending(`binding ${volume.name}`)
    // Any change also makes the controller look at the claim now, and not at its next resync.
    const ref = { apiVersion: 'v1', kind: 'PersistentVolumeClaim', namespace: claim.namespace, name: claim.name }
    await unlessChanged(kube.patch(ref, { metadata: { annotations: { [CLAIM_NODE_ANNOTATION]: move.to } } }))
    if (claim.phase !== 'Bound') return pending(`binding ${volume.name}`)
  }
  await writeRecord(kube, {
    ...moveEntry(move, 'remove'),
    ...leftoverEntry(leftoverOf(volume, move.to), 'remove'),
    ...leftoverEntry(leftoverOf(volume, move.from), move.shared ? 'remove' : 'set'),
  })
}

/**
 * Gives up a move whose volume is not on its destination yet, and lets the pods start on the source again. No later
 * move trusts the copy without comparing it.
 */
export async function abandonMove(cluster: Cluster, name: string): Promise<void> {
  const { kube } = cluster
  const started = await readMove(kube, name)
  if (started === undefined) return
  const old = await getVolumeObject(kube, name)
  // A deletion cannot be taken back, so the object is created again.
  if (old !== undefined && readVolume(old).deleting && readVolume(old).node === started.from)
    await deleteVolumeObject(cluster, { ...started, verified: undefined })
  await reconcileMove(cluster, name, undefined)
  const [move, live] = [await readMove(kube, name), await getVolumeObject(kube, name)]
  if (move?.object !== undefined && live !== undefined) {
    const { reclaimPolicy } = readVolume(journalled(live, move.object))
    if (reclaimPolicy === 'Delete') await patchVolume(kube, name, volumePatch(readVolume(live), { reclaimPolicy }))
  }
  await liftCordon(kube, started.from)
  await writeRecord(kube, moveEntry(started, 'remove'))
}

export function leftoverOf(volume: Volume, node: string, path = directoryOf(volume)): Leftover {
  return { volume: volume.name, claim: volume.claimRef && claimPath(volume.claimRef), node, path }
}

async function poll({ clock, context }: Cluster, attempt: () => Promise<unknown>): Promise<void> {
  await waitFor(clock, { ...context, withinMs: REBIND_WITHIN_MS, intervalMs: POLL_MS }, () => {
    context.signal.throwIfAborted()
    return attempt()
  })
}
