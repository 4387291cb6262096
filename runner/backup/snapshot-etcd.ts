import { clusterCaDigest, BACKUP_TIMEOUT_MS, takeBackup } from './take-backup.ts'
import type { Action } from '../executor/action.ts'
import type { Lan } from '../lan/lan.ts'
import { mebibytes } from '../state/backup-directory.ts'
import { COPY_TIMEOUT_MS, tryCopyBackups } from './copy-backups.ts'

/**
 * A resumed run reuses the backup from before the interruption, because one taken mid-upgrade is less useful. An older
 * backup belongs to another attempt. One of another cluster with this name, or for other recipients, never counts.
 */
const SAME_ATTEMPT_MS = 6 * 3_600_000

export const snapshotEtcd: Action<'snapshot-etcd', Lan> = {
  timeoutMs: BACKUP_TIMEOUT_MS + COPY_TIMEOUT_MS,
  async check(step, lan) {
    const { authority } = clusterCaDigest(lan)
    const taken = lan.backups
      .list()
      .some(
        (record) =>
          record.reason === step.reason &&
          record.authority === authority &&
          sameMembers(record.recipients, step.recipients) &&
          Math.abs(lan.clock.now() - Date.parse(record.takenAt)) < SAME_ATTEMPT_MS,
      )
    return authority !== undefined && taken ? 'done' : 'needed'
  },
  async apply(step, lan, context) {
    const { bytes } = await takeBackup(lan, step, context.signal)
    context.progress(
      `${mebibytes(bytes)}, encrypted to ${step.recipients.length} ${step.recipients.length === 1 ? 'recipient' : 'recipients'}`,
    )
    await tryCopyBackups(lan, (text) => context.progress(text), context.signal, COPY_TIMEOUT_MS)
  },
}

function sameMembers(a: readonly string[], b: readonly string[]): boolean {
  return a.toSorted().join(' ') === b.toSorted().join(' ')
}
