import { byCodeUnit } from '../../base/order.ts'
import { textAt } from '../../base/records.ts'
import type { MovableVolume } from '../../model/facts/local-path.ts'
import type { VolumeState } from '../facts.ts'
import { claimOf, claimPath, isReleased } from '../objects.ts'

/** Slipway's component, and the provisioner that K3s bundles. */
const PROVISIONERS: ReadonlySet<string | undefined> = new Set(['slipway.dev/local-path', 'rancher.io/local-path'])

/** The local-path volumes, without those that Kubernetes is deleting or that end with their pod. */
export function movableVolumes({ volumes, claims }: VolumeState): readonly MovableVolume[] {
  return volumes
    .flatMap((volume): readonly MovableVolume[] => {
      const { name, node, claimRef, provisioner, reclaimPolicy, storage } = volume
      const path = textAt(JSON.parse(storage.source), 'path')
      if (node === undefined || !PROVISIONERS.has(provisioner) || !/^\/.+$/.test(path)) return []
      const released = isReleased(volume)
      if ((released && reclaimPolicy !== 'Retain') || claimOf(volume, claims)?.ephemeral === true) return []
      return [{ name, ...(claimRef && { claim: claimPath(claimRef) }), ...(released && { released }), node, path }]
    })
    .sort((a, b) => byCodeUnit(a.name, b.name))
}
