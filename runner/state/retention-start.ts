import { clusterDirectory } from './file-keys.ts'
import type { Keystore } from './keystore.ts'

const fileOf = (repository: string, cluster: string): string =>
  `${clusterDirectory(repository, cluster)}/retention-start`

/**
 * Makes the period of every released volume start again at the next pass. Call it before a datastore is restored, whose
 * old stamps may have expired, and when a runner is recovered.
 * @param now - Epoch milliseconds.
 */
export function restartRetention(keys: Keystore, repository: string, cluster: string, now: number): void {
  keys.write(fileOf(repository, cluster), `${new Date(now).toISOString()}\n`)
}

/** When the periods were last restarted. A runner without this record cannot vouch for any stamp, and restarts them. */
export function retentionStart(keys: Keystore, repository: string, cluster: string, now: number): number {
  const recorded = Date.parse(keys.read(fileOf(repository, cluster))?.trim() ?? '')
  if (!Number.isNaN(recorded)) return recorded
  restartRetention(keys, repository, cluster, now)
  return now
}
