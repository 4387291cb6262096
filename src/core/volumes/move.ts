// The journal of a volume's move to another node, and the directories that moves leave behind.
import * as z from 'zod'
import { isRecord, records, valueAt } from '../base/records.ts'
import type { KubeObject } from '../model/component.ts'
import { HOST_NAME_LABEL, MARK_ANNOTATION, readVolume, type Volume } from './objects.ts'

/** Where local-path notes a volume's node. It cleans up on the node of the affinity. */
const SELECTED_NODE_ANNOTATION = 'local.path.provisioner/selected-node'

/**
 * An unfinished move. The PersistentVolume decides which copy is current: the source's for as long as the object names
 * that node, and the destination's from when it names the other. No pod can start while the object is deleted.
 */
export const Move = z.object({
  volume: z.string(),
  from: z.string(),
  to: z.string(),
  /** Both nodes see the same directory, so nothing is copied or left behind. */
  shared: z.literal(true).optional(),
  /** The destination has a verified copy. Each attempt to copy clears this. */
  verified: z.literal(true).optional(),
  /** The PersistentVolume on the source, stored before it is deleted. */
  object: z
    .looseObject({ apiVersion: z.string(), kind: z.string(), metadata: z.looseObject({ name: z.string() }) })
    .transform((object) => object as KubeObject)
    .optional(),
})
export type Move = z.infer<typeof Move>

/** A volume that is moving counts as on its source until the move is complete, even while its object is deleted. */
export function withMoves(volumes: readonly Volume[], moves: readonly Move[]): readonly Volume[] {
  const deleted = moves.flatMap(({ volume, object }) =>
    object === undefined || volumes.some(({ name }) => name === volume) ? [] : [readVolume(object)],
  )
  return [...volumes, ...deleted].map((volume) => {
    const move = moves.find((one) => one.volume === volume.name)
    return move === undefined ? volume : { ...volume, node: move.from, movingTo: move.to }
  })
}

/**
 * What is needed to create a PersistentVolume again.
 * @param earlier - The journalled object of an interrupted attempt, which may have set `Retain` since.
 */
export function journalled(object: KubeObject, earlier: KubeObject | undefined): KubeObject {
  const { mark, reclaimPolicy } = readVolume(object)
  const {
    name,
    labels = {},
    finalizers = [],
    annotations: { [MARK_ANNOTATION]: _, ...annotations } = {},
  } = object.metadata
  // The new object has only Slipway as its field manager, which would revive a mark that the user's `Retain` has
  // cancelled. Its age also starts again, which must not make it count as short-lived.
  const marked = mark && { [MARK_ANNOTATION]: JSON.stringify({ ...mark, fullPeriod: true }) }
  const policy = earlier === undefined || mark !== undefined ? reclaimPolicy : readVolume(earlier).reclaimPolicy
  const ownerReferences = valueAt(object, 'metadata', 'ownerReferences')
  const metadata = { name, labels, annotations: { ...annotations, ...marked }, finalizers, ownerReferences }
  const spec = { ...specOf(object), persistentVolumeReclaimPolicy: policy }
  return { apiVersion: 'v1', kind: 'PersistentVolume', metadata, spec, status: object['status'] }
}

/** The journalled PersistentVolume, for another node. */
export function onNode(object: KubeObject, node: string): KubeObject {
  const { status: _, metadata, ...rest } = object
  const { annotations = {} } = metadata
  const selected = SELECTED_NODE_ANNOTATION in annotations && { [SELECTED_NODE_ANNOTATION]: node }
  const terms = records(valueAt(object, 'spec', 'nodeAffinity', 'required', 'nodeSelectorTerms')).map((term) => ({
    ...term,
    matchExpressions: records(term['matchExpressions']).map((one) =>
      one['key'] === HOST_NAME_LABEL && one['operator'] === 'In' ? { ...one, values: [node] } : one,
    ),
  }))
  return {
    ...rest,
    metadata: { ...metadata, annotations: { ...annotations, ...selected } },
    spec: { ...specOf(object), nodeAffinity: { required: { nodeSelectorTerms: terms } } },
  }
}

/** The volume's directory on its node. Empty for any other kind of volume. */
export function directoryOf({ storage: { directory } }: Volume): string {
  return directory?.system === 'node' && directory.path.length > 0 ? `/${directory.path.join('/')}` : ''
}

/** The provisioner is deleting its data, or is about to. */
export function isBeingDeleted({ phase, reclaimPolicy }: Volume): boolean {
  return (phase === 'Released' || phase === 'Failed') && reclaimPolicy === 'Delete'
}

function specOf({ spec }: KubeObject): Readonly<Record<string, unknown>> {
  return isRecord(spec) ? spec : {}
}
