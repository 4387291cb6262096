import type { Lan } from '../clients/lan.ts'
import { distributionOf } from '../distributions/index.ts'
import type { RestoreRequest } from './restore-state.ts'

/** Restores a backup as the cluster's first control plane. */
export async function restoreCluster(lan: Lan, request: RestoreRequest): Promise<void> {
  await distributionOf(lan.spec).backup.restore(lan, request)
}
