import { ownerMark } from '../../src/core/model/owner-mark.ts'
import { Problem } from '../../src/core/base/problem.ts'
import { targetOf } from '../host/ssh-target.ts'
import { allControlPlanes } from '../lan/control-planes.ts'
import type { Lan } from '../lan/lan.ts'
import type { BackupRecord } from '../state/backup-record.ts'
import { takeBackup } from './take-backup.ts'

/** Errors that every control plane would hit. After any other error, the next control plane is tried. */
const NOT_HOST_SPECIFIC: ReadonlySet<string> = new Set(['backup.no-space', 'backup.too-large'])

/**
 * Backs up a cluster from the first control plane that can take a snapshot.
 * @param reason - Shown to the user, such as `by schedule`.
 * @throws Problem `backup.not-wanted` if the spec has no `backup.etcd`, or the last control plane's error.
 */
export async function backupCluster(lan: Lan, reason: string, signal?: AbortSignal): Promise<BackupRecord> {
  const { spec } = lan
  if (spec.backup === undefined)
    throw new Problem({
      code: 'backup.not-wanted',
      what: `the spec of ${spec.name} has no backup recipients`,
      remedy: 'Add `backup: { etcd: { recipients: [age1…] } }` with your age recipient.',
      retry: 'never',
    })
  const { recipients, keep } = spec.backup.etcd
  let lastError: Problem | undefined
  for (const machine of allControlPlanes(lan)) {
    try {
      const mark = ownerMark(spec, machine.name)
      return await takeBackup(lan, { target: targetOf(machine, lan), mark, recipients, keep, reason }, signal)
    } catch (error) {
      if (!(error instanceof Problem) || NOT_HOST_SPECIFIC.has(error.code)) throw error
      lastError = error
    }
  }
  throw lastError ?? new TypeError(`${spec.name} has no control plane`)
}
