import { isBackupDue } from '../../src/core/model/backup-state.ts'
import type { Instant } from '../../src/core/model/facts.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { redact } from '../../src/secrets/redact.ts'
import type { Clock } from '../../src/ports/clock.ts'
import type { Log } from '../../src/ports/log.ts'

/** Cron counts minutes, so looking more often finds nothing. */
const LOOK_MS = 60_000
/** After a failure; a control plane that restarts is back by then, one that is gone is not asked all the time. */
const RETRY_MS = 15 * 60_000

/** A cluster that this runner has applied, as it is to be backed up. */
export interface AppliedCluster {
  /** Id of the repository at its forge. */
  readonly repository: string
  readonly spec: ClusterSpec
}

/** Takes backups when their time has come, beside the waiting for work and never beside the work. */
export interface BackupTimer {
  /** Returns at once; at most one backup is being taken. */
  look(): void
  /** Stops the one that is being taken. It stays due. */
  rest(): Promise<void>
}

export function backupTimer(input: {
  clusters(): Promise<readonly AppliedCluster[]>
  newest(cluster: AppliedCluster): Instant | undefined
  backUp(cluster: AppliedCluster, signal: AbortSignal): Promise<void>
  readonly clock: Clock
  readonly log: Log
}): BackupTimer {
  const { clock, log } = input
  const failed = new Map<string, number>()
  let lookedAt = Number.NEGATIVE_INFINITY
  let current: { readonly stop: AbortController; readonly ended: Promise<void> } | undefined

  /** Whether less than `ms` have passed; a time that is still to come is of before the clock was set back. */
  const isRecent = (time: number, ms: number): boolean => time <= clock.now() && clock.now() - time < ms
  const isDue = (cluster: AppliedCluster): boolean => {
    const schedule = cluster.spec.backup?.etcd.schedule
    const failedLately = isRecent(failed.get(nameOf(cluster)) ?? Number.NEGATIVE_INFINITY, RETRY_MS)
    return schedule !== undefined && !failedLately && isBackupDue(schedule, input.newest(cluster), clock.now())
  }
  const round = async (signal: AbortSignal): Promise<void> => {
    const clusters = await input.clusters().catch((error: unknown) => {
      log.warn('looking which backups are due', { error: redact(String(error)) })
      return []
    })
    for (const cluster of clusters) {
      if (signal.aborted) return
      try {
        if (!isDue(cluster)) continue
        await input.backUp(cluster, signal)
        failed.delete(nameOf(cluster))
        log.info(`backed up ${cluster.spec.name}`)
      } catch (error) {
        if (signal.aborted) return
        failed.set(nameOf(cluster), clock.now())
        log.warn(`backing up ${cluster.spec.name}`, { error: redact(String(error)) })
      }
    }
  }
  return {
    look() {
      if (current !== undefined || isRecent(lookedAt, LOOK_MS)) return
      lookedAt = clock.now()
      const stop = new AbortController()
      const ended = round(stop.signal).finally(() => {
        current = undefined
      })
      current = { stop, ended }
    },
    async rest() {
      // Work may have made a cluster, and what is cut off here is still due: both are seen as soon as there is time.
      lookedAt = Number.NEGATIVE_INFINITY
      current?.stop.abort()
      await current?.ended
    },
  }
}

function nameOf({ repository, spec }: AppliedCluster): string {
  return `${repository}/${spec.name}`
}
