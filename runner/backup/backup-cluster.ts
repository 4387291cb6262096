import { ownerMark } from '../../src/core/model/owner-mark.ts'
import { Problem } from '../../src/core/model/problem.ts'
import { targetOf } from '../host/ssh-target.ts'
import type { Lan } from '../clients/lan.ts'
import type { BackupRecord } from './backup-record.ts'
import { takeBackup } from './take-backup.ts'

/** What is wrong with the runner or the datastore itself. From anything else another control plane may not suffer. */
const EVERYWHERE: ReadonlySet<string> = new Set(['backup.no-space', 'backup.too-large'])

/**
 * Backs a cluster up from the first of its control planes that can give a snapshot.
 * @param reason - Why, for people: `by schedule`.
 * @throws Problem `backup.not-wanted` for a spec without `backup.etcd`, and what the last control plane failed with.
 */
export async function backupCluster(lan: Lan, reason: string, signal?: AbortSignal): Promise<BackupRecord> {
  const { spec } = lan
  if (spec.backup === undefined)
    throw new Problem({
      code: 'backup.not-wanted',
      what: `the file of ${spec.name} does not say who may open its backups`,
      remedy: 'Write `backup: { etcd: { recipients: [age1…] } }` with your age recipient.',
      retry: 'never',
    })
  const { recipients, keep } = spec.backup.etcd
  const planes = spec.machines.filter(({ role }) => role === 'control-plane')
  let last: Problem | undefined
  for (const machine of planes) {
    try {
      const mark = ownerMark(spec, machine.name)
      return await takeBackup(lan, { target: targetOf(machine, lan), mark, recipients, keep, reason }, signal)
    } catch (error) {
      if (!(error instanceof Problem) || EVERYWHERE.has(error.code)) throw error
      last = error
    }
  }
  throw last ?? new TypeError(`${spec.name} has no control plane`)
}
