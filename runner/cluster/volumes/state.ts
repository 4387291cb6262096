import { randomUUID } from 'node:crypto'
import { tryJson } from '../../../src/core/base/json.ts'
import { Problem } from '../../../src/core/base/problem.ts'
import { type Clocks, readClocks } from '../../../src/core/volumes/clocks.ts'
import type { VolumeState } from '../../../src/core/volumes/facts.ts'
import { withMoves } from '../../../src/core/volumes/move.ts'
import { readClaim, readVolume, type VolumePatch } from '../../../src/core/volumes/objects.ts'
import { Retention } from '../../../src/core/model/retention.ts'
import type { Clock } from '../../../src/ports/clock.ts'
import type { KubeApi } from '../../clients/kube-api.ts'
import { readRecord, writeRecord } from '../gitops/record.ts'
import { movesIn } from './journal.ts'

/** The entry of the cluster's record that holds the retention settings. */
export const RETENTION_RECORD = 'volumes.retention'
const EPOCH_RECORD = 'volumes.epoch'

/** Claims are read after volumes, so the claim of a bound volume is missing only if it was deleted. */
export async function readVolumeState(kube: KubeApi, record?: ReadonlyMap<string, string>): Promise<VolumeState> {
  const listed = (await kube.list('v1', 'PersistentVolume')).map(readVolume)
  const entries = record ?? (await readRecord(kube))
  const volumes = withMoves(listed, movesIn(entries))
  const claims = volumes.length === 0 ? [] : (await kube.list('v1', 'PersistentVolumeClaim')).map(readClaim)
  // Unreadable settings count as none, which takes no volume's protection away. The next plan writes them again.
  const retention = Retention.safeParse(tryJson(entries.get(RETENTION_RECORD) ?? '')).data
  return { volumes, claims, retention, epoch: entries.get(EPOCH_RECORD) }
}

/** Makes every machine start the periods of the released volumes again. The epoch is random, so no clock matters. */
export async function startEpoch(kube: KubeApi): Promise<void> {
  const volumes = (await kube.list('v1', 'PersistentVolume')).map(readVolume)
  if (volumes.some(({ mark }) => mark !== undefined)) await writeRecord(kube, { [EPOCH_RECORD]: randomUUID() })
}

export async function clusterClocks(kube: KubeApi, clock: Pick<Clock, 'now'>): Promise<Clocks> {
  const nodes = await kube.list('v1', 'Node')
  const leases = await kube.list('coordination.k8s.io/v1', 'Lease', { namespace: 'kube-node-lease' })
  return readClocks(clock.now(), nodes, leases)
}

/** @returns false if the volume has changed or disappeared since it was read. */
export function patchVolume(kube: KubeApi, name: string, patch: VolumePatch): Promise<boolean> {
  return unlessChanged(kube.patch({ apiVersion: 'v1', kind: 'PersistentVolume', name }, patch))
}

/** @returns false if the request lost a race with another client, so that the caller must read and decide again. */
export async function unlessChanged(request: Promise<unknown>): Promise<boolean> {
  try {
    await request
    return true
  } catch (error) {
    if (error instanceof Problem && 'status' in error && (error.status === 404 || error.status === 409)) return false
    throw error
  }
}
