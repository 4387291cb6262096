import { clusterCaDigest, BACKUP_TIMEOUT_MS, takeBackup } from './take-backup.ts'
import type { Action } from '../executor/action.ts'
import type { Lan } from '../clients/lan.ts'
import { mebibytes } from './backup-directory.ts'
import { COPY_TIMEOUT_MS, tryCopyBackups } from './copy-backups.ts'

/**
 * A run that was cut off goes on with the backup from before it: one taken in the middle of an upgrade is worth less.
 * What was made for the same reason earlier than this belongs to another attempt, and what was made of another cluster of
 * that name, or for other people, protects nothing.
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
    context.progress(`${mebibytes(bytes)}, sealed to ${step.recipients.length}`)
    await tryCopyBackups(lan, (text) => context.progress(text), context.signal, COPY_TIMEOUT_MS)
  },
}

function sameMembers(a: readonly string[], b: readonly string[]): boolean {
  return a.toSorted().join(' ') === b.toSorted().join(' ')
}
