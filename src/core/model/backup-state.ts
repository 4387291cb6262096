import { lastTime } from '../cron.ts'
import type { Facts, Instant } from './facts.ts'
import type { ClusterSpec } from '../spec/cluster-spec.ts'

/** A backup may be this late before anybody is told: a runner that restarts, a control plane that is being upgraded. */
const LATE_MS = 3_600_000

/** How a cluster stands that is to be backed up, at one moment. */
export interface BackupState {
  /** Newest backup that is whole; absent when there is none. */
  readonly newest?: Instant
  /** When the newest should have been taken. */
  readonly due: Instant
  readonly overdue: boolean
  /** It is there, and the bucket that the spec names has none since `due`. */
  readonly uncopied: boolean
  /** When the newest one was taken that the bucket has. */
  readonly copied?: Instant
}

/** @returns `undefined` for a cluster that is not there yet or that nobody wants backed up. */
export function backupState(spec: Pick<ClusterSpec, 'backup'>, facts: Facts): BackupState | undefined {
  const due = spec.backup === undefined ? undefined : lastTime(spec.backup.etcd.schedule, Date.parse(facts.takenAt))
  if (due === undefined || facts.kubernetes === undefined) return undefined
  const newest = facts.backup?.newest?.takenAt
  const copied = facts.backup?.copied
  const late = Date.parse(facts.takenAt) - due > LATE_MS
  const isMissing = (latest: Instant | undefined): boolean => late && (latest === undefined || Date.parse(latest) < due)
  return {
    ...(newest === undefined ? {} : { newest }),
    due: new Date(due).toISOString(),
    overdue: isMissing(newest),
    uncopied: spec.backup?.etcd.s3 !== undefined && !isMissing(newest) && isMissing(copied),
    ...(copied === undefined ? {} : { copied }),
  }
}

/** Whether a backup should be taken now. @param newest - When the newest was taken. @param now - Epoch milliseconds. */
export function isBackupDue(schedule: string, newest: Instant | undefined, now: number): boolean {
  const due = lastTime(schedule, now)
  return due !== undefined && (newest === undefined || Date.parse(newest) < due)
}

/** One line about it for people, without an end mark. */
export function describeBackup(state: BackupState): string {
  const { newest, overdue, due, uncopied, copied } = state
  const last = newest === undefined ? 'no backup yet' : `newest backup of ${formatMinute(newest)}`
  if (uncopied)
    return `${last}, which is not in the bucket: ${copied === undefined ? 'none is' : `the newest there is of ${formatMinute(copied)}`}`
  return overdue ? `${last}, one has been due since ${formatMinute(due)}` : last
}

/** `2026-11-21 12:00 UTC` */
export function formatMinute(instant: Instant): string {
  return `${instant.slice(0, 10)} ${instant.slice(11, 16)} UTC`
}
