// What the planner needs to move local-path volumes to another node.
import * as z from 'zod'
import { getOwn } from '../../base/records.ts'

const Name = z.string().max(600)
const Names = z.array(Name).readonly()
const Bytes = z.number().nonnegative()

/** One expression of a node selector term or a label selector. */
const Requirement = z.strictObject({ key: Name, operator: Name, values: Names })
export type Requirement = z.output<typeof Requirement>

/** A directory that local-path provisioned on one node, and whose data is to outlive its pods. */
const MovableVolume = z.strictObject({
  /** The name of the PersistentVolume. */
  name: Name,
  /** `namespace/name`. A released volume names its former claim. */
  claim: Name.optional(),
  released: z.literal(true).optional(),
  node: Name,
  path: z.string().max(4096),
  /** A move from `node` to this node was started and not completed. */
  movingTo: Name.optional(),
})
export type MovableVolume = z.output<typeof MovableVolume>

/** A pod that mounts movable volumes, with what limits the nodes that its replacement can run on. */
const VolumePod = z.strictObject({
  /** `namespace/name` */
  name: Name,
  volumes: Names,
  /** A node must meet all requirements of one term. */
  terms: z.array(z.array(Requirement).readonly()).readonly(),
  /** An empty key or effect matches any, and so does an absent value. */
  tolerations: z.array(z.strictObject({ key: Name, value: Name.optional(), effect: Name })).readonly(),
  /** The pods that required anti-affinity keeps it away from, each with its node and one of its movable volumes. */
  avoids: z.array(z.strictObject({ topologyKey: Name, node: Name, volume: Name.optional() })).readonly(),
  /** Why cordoning its node and evicting it would not leave a Pending replacement. */
  obstacle: z.enum(['no-controller', 'names-node', 'tolerates-cordon']).optional(),
  /** A PodDisruptionBudget (`namespace/name`) that can never allow its eviction. */
  budget: Name.optional(),
})
export type VolumePod = z.output<typeof VolumePod>

export const LocalPathFacts = z.strictObject({
  /** Sorted by name. */
  volumes: z.array(MovableVolume).readonly(),
  pods: z.array(VolumePod).readonly(),
  /** All nodes, the most recently joined first. */
  newestNodes: Names,
  /** The nodes whose VM no longer exists. Absent if there are none. */
  goneNodes: Names.optional(),
})
export type LocalPathFacts = z.output<typeof LocalPathFacts>

/** One host's disk usage. */
export const VolumeUsage = z.strictObject({
  /** When `volumes` was measured. */
  measuredAt: z.iso.datetime({ precision: 3 }),
  /** Used bytes by PersistentVolume. `null`: it could not be measured in time. */
  volumes: z.record(Name, Bytes.nullable()),
  /** The file system of each directory that holds movable volumes on any node. */
  disks: z.record(z.string().max(4096), z.strictObject({ mount: Name, sizeBytes: Bytes, freeBytes: Bytes })),
})
export type VolumeUsage = z.output<typeof VolumeUsage>

/** `undefined` if the volume is not measured. */
export function usedBytes(usage: VolumeUsage | undefined, volume: string): number | undefined {
  return getOwn(usage?.volumes ?? {}, volume) ?? undefined
}

/** The provisioner's directory, which holds one subdirectory per volume. */
export function parentDirectory({ path }: Pick<MovableVolume, 'path'>): string {
  return path.replace(/\/[^/]*$/, '') || '/'
}
