import { byCodeUnit } from '../base/order.ts'
import type { KubeObject } from '../model/component.ts'
import { conditionOf } from '../model/conditions.ts'
import type { LocalVolume, ReleasedVolume, VolumeFacts } from '../model/facts.ts'
import { hasSuccessor } from './expire.ts'
import { type Claim, claimOf, claimPath, isReleased, type Volume } from './objects.ts'
import { isAtRisk } from './protect.ts'
import { sharedStorage } from './storage.ts'
import type { Retention } from '../model/retention.ts'

const MAX_RELEASED = 200
const MAX_PER_NODE = 100
const MAX_SIZE = 60

/** A cluster's volumes, claims and retention settings. */
export interface VolumeState {
  readonly volumes: readonly Volume[]
  readonly claims: readonly Claim[]
  readonly retention: Retention | undefined
  /** Changes with each datastore restore and each recovery of a runner. */
  readonly epoch: string | undefined
}

/** `undefined` if retention is off and there is nothing to report. */
export function volumeFacts(state: VolumeState, nodes: readonly KubeObject[]): VolumeFacts | undefined {
  const { volumes, claims, retention } = state
  const unprotected = volumes.filter((volume) => isAtRisk(volume, claimOf(volume, claims), retention)).length
  const marked = volumes.filter(({ mark }) => mark !== undefined)
  const moving = volumes.flatMap(({ name, claimRef, node: from = '', movingTo: to }) =>
    to === undefined ? [] : [{ name, ...(claimRef && { claim: claimPath(claimRef) }), from, to }],
  )
  if (retention === undefined && unprotected + marked.length + moving.length === 0) return undefined
  // While retention is on, the volumes that the user set to `Retain` also make the removal of their node need approval.
  const retained = (retention === undefined ? marked : volumes).filter(
    ({ reclaimPolicy }) => reclaimPolicy === 'Retain',
  )
  return {
    ...(retention && { retention }),
    protected: marked.filter(({ phase, reclaimPolicy }) => phase === 'Bound' && reclaimPolicy === 'Retain').length,
    unprotected,
    released: releasedVolumes(volumes, nodes, claims).slice(0, MAX_RELEASED),
    retainedByNode: Object.fromEntries(localVolumes(retained)),
    ...(moving.length > 0 && { moving: moving.slice(0, MAX_PER_NODE) }),
  }
}

/** The volumes that Slipway keeps without a claim: short-lived ones last, and otherwise by expiry. */
export function releasedVolumes(
  volumes: readonly Volume[],
  nodes: readonly KubeObject[],
  claims: readonly Claim[] = [],
): readonly ReleasedVolume[] {
  const full = nodes.filter((node) => conditionOf(node, 'DiskPressure')?.status === 'True')
  const order = ({ shortLived, expiresAt, name }: ReleasedVolume): string =>
    `${shortLived ? 1 : 0} ${expiresAt} ${name}`
  return volumes
    .flatMap((volume): readonly ReleasedVolume[] => {
      const { name, mark, claimRef, node, storageClass } = volume
      if (mark === undefined || (claimRef?.uid !== undefined && !isReleased(volume))) return []
      const state = !isReleased(volume) ? 'restoring' : volume.reclaimPolicy === 'Retain' ? 'retained' : 'purging'
      const stamp = mark.released?.claimUid === claimRef?.uid ? mark.released : undefined
      const sharedWith = state === 'retained' ? sharedStorage(volume, volumes)?.volume : undefined
      return [
        {
          name,
          state,
          ...(claimRef && { claim: claimPath(claimRef) }),
          size: volume.size.slice(0, MAX_SIZE),
          storageClass,
          ...(node !== undefined && { node }),
          ...(stamp && { releasedAt: stamp.since, expiresAt: stamp.expiresAt }),
          ...(stamp?.shortLived && { shortLived: true }),
          ...(sharedWith !== undefined && { sharedWith }),
          ...(state === 'retained' && hasSuccessor(volume, { volumes, claims }) && { succeeded: true }),
          ...(state === 'purging' && mark.purgeStartedAt !== undefined && { purgeStartedAt: mark.purgeStartedAt }),
          ...(full.some(({ metadata }) => metadata.name === node) && { diskPressure: true }),
        },
      ]
    })
    .sort((a, b) => byCodeUnit(order(a), order(b)))
}

/** The volumes that are tied to a single node, by node name. */
export function localVolumes(volumes: readonly Volume[]): ReadonlyMap<string, readonly LocalVolume[]> {
  const found = new Map<string, LocalVolume[]>()
  for (const { name, node, claimRef, size } of volumes.toSorted((a, b) => byCodeUnit(a.name, b.name))) {
    if (node === undefined) continue
    const list = found.get(node) ?? []
    if (list.length < MAX_PER_NODE)
      list.push({
        name,
        ...(claimRef && { claim: claimPath(claimRef) }),
        ...(size !== '' && { size: size.slice(0, MAX_SIZE) }),
      })
    found.set(node, list)
  }
  return found
}
