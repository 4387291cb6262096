import { isRecord } from '../../model/conditions.ts'
import { lastTime } from '../../cron.ts'
import type { FileProblem } from '../../model/problem.ts'
import { type Check, problemAt } from '../draft.ts'

/** Backups can be read by somebody, and their time comes. */
export const backup: Check = (draft) => {
  const etcd = draft.spec.backup?.etcd
  if (etcd === undefined) return []
  const path = ['spec', 'backup', 'etcd']
  const problems: FileProblem[] = []
  if (!namesRecipients(draft.source.value))
    problems.push(
      problemAt(
        draft,
        path,
        [
          'spec.backup-recipients',
          'the backups of the cluster are sealed to nobody, so nobody could open them',
          'Write `recipients:` with your age recipient, age1…; `age-keygen` makes a pair.',
        ],
        'key',
      ),
    )
  if (lastTime(etcd.schedule, ANY_TIME) === undefined)
    problems.push(
      problemAt(
        draft,
        [...path, 'schedule'],
        [
          'spec.backup-schedule',
          `the schedule "${etcd.schedule}" never comes`,
          'Write minute, hour, day of the month, month and day of the week in UTC, such as 0 */12 * * *.',
        ],
      ),
    )
  return problems
}

/** Whether the file names any; one that is none is reported where it stands. */
function namesRecipients(value: unknown): boolean {
  const member = (of: unknown, name: string): unknown => (isRecord(of) ? of[name] : undefined)
  const recipients = member(member(member(member(value, 'spec'), 'backup'), 'etcd'), 'recipients')
  return Array.isArray(recipients) && recipients.length > 0
}

/** 2026-01-01; a schedule that had no time in the five years before it has none ever. */
const ANY_TIME = 1_767_225_600_000
