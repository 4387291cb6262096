import { byCodeUnit } from '../../base/order.ts'
import { getOwn } from '../../base/records.ts'
import type { MovableVolume } from '../../model/facts/local-path.ts'
import type { ClusterSpec } from '../../spec/cluster-spec.ts'
import type { VolumeState } from '../facts.ts'
import { directoryOf } from '../move.ts'
import { claimOf, claimPath, isReleased } from '../objects.ts'

/** Slipway's component, and the provisioner that K3s bundles. */
const PROVISIONERS: ReadonlySet<string | undefined> = new Set(['slipway.dev/local-path', 'rancher.io/local-path'])

/** The local-path volumes, without those that Kubernetes is deleting or that end with their pod. */
export function movableVolumes({ volumes, claims }: VolumeState): readonly MovableVolume[] {
  return volumes
    .flatMap((volume): readonly MovableVolume[] => {
      const { name, node, movingTo, claimRef, provisioner, reclaimPolicy } = volume
      const path = directoryOf(volume)
      if (node === undefined || !PROVISIONERS.has(provisioner) || path === '') return []
      const released = isReleased(volume)
      const isDisposable = (released && reclaimPolicy !== 'Retain') || claimOf(volume, claims)?.ephemeral === true
      if (isDisposable && movingTo === undefined) return []
      return [
        {
          name,
          ...(claimRef && { claim: claimPath(claimRef) }),
          ...(released && { released }),
          node,
          path,
          ...(movingTo !== undefined && { movingTo }),
        },
      ]
    })
    .sort((a, b) => byCodeUnit(a.name, b.name))
}

export function labelOf({ name, claim }: MovableVolume): string {
  return claim ?? name
}

/** True if the spec asks to lose the volume with its machine. */
export function isDiscarded({ discardVolumes = {} }: ClusterSpec, volume: MovableVolume): boolean {
  const listed = getOwn(discardVolumes, volume.node) ?? []
  return listed === 'all' || listed.includes(labelOf(volume)) || listed.includes(volume.name)
}
