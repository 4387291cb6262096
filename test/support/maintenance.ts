import type { Keystore } from '../../runner/state/keystore.ts'
import { recordMaintenance } from '../../runner/state/maintenance.ts'

/** Pauses a cluster as `slipway maintenance start` does, and stops no machine. */
export function pauseCluster(keys: Keystore, cluster = 'home'): void {
  const since = '2026-11-21T12:00:00.000Z'
  recordMaintenance(keys, cluster, { since, starts: 1, stopped: [], wereOff: [], drained: [] })
}
