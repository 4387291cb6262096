import { expect, test } from 'vitest'
import { backupRemedy, backupState, describeBackup, isBackupDue } from '../../../src/core/model/backup-state.ts'
import { noFacts, type Facts } from '../../../src/core/model/facts.ts'
import { reportPlan } from '../../../src/core/report/plan.ts'
import { homeSpec, planOf } from './plan-spec.ts'

const BACKUP = { etcd: { schedule: '0 */12 * * *', keep: 14, recipients: ['age1x'] } }
const facts = (takenAt: string, newest?: string): Facts => ({
  ...noFacts('home'),
  takenAt,
  kubernetes: { version: '1.36.3', nodes: {}, components: {} },
  backup: {
    kept: 1,
    ...(newest === undefined ? {} : { newest: { takenAt: newest, bytes: 1, sha256: 'a'.repeat(64) } }),
  },
})
const words = (takenAt: string, newest?: string) => {
  const state = backupState({ backup: BACKUP }, facts(takenAt, newest))
  return state === undefined ? undefined : [state.overdue, describeBackup(state)]
}

test('a backup is overdue an hour after its scheduled time', () => {
  expect(words('2026-11-21T12:30:00.000Z', '2026-11-21T00:00:10.000Z')).toEqual([
    false,
    'latest backup 2026-11-21 00:00 UTC',
  ])
  expect(words('2026-11-21T13:30:00.000Z', '2026-11-21T00:00:10.000Z')).toEqual([
    true,
    'latest backup 2026-11-21 00:00 UTC, overdue since 2026-11-21 12:00 UTC',
  ])
  expect(words('2026-11-21T13:30:00.000Z', '2026-11-21T12:00:10.000Z')).toEqual([
    false,
    'latest backup 2026-11-21 12:00 UTC',
  ])
  expect(words('2026-11-21T13:30:00.000Z')).toEqual([true, 'no backup yet, overdue since 2026-11-21 12:00 UTC'])
})

test('a missed backup is overdue even if the next one was scheduled less than an hour ago', () => {
  const overdue = (schedule: string, newest: string) =>
    backupState({ backup: { etcd: { schedule } } }, facts('2026-11-21T12:30:00.000Z', newest))?.overdue
  expect(overdue('0 * * * *', '2026-11-02T12:00:10.000Z')).toBe(true)
  expect(overdue('0 * * * *', '2026-11-21T11:00:10.000Z')).toBe(false)
  expect(overdue('0 */12 * * *', '2026-11-20T12:00:10.000Z')).toBe(true)
})

test('an hourly backup that is never uploaded is reported', () => {
  const backup = { etcd: { schedule: '0 * * * *', s3: {} } }
  expect(backupState({ backup }, facts('2026-11-21T12:30:00.000Z', '2026-11-21T12:00:10.000Z'))).toMatchObject({
    overdue: false,
    uncopied: true,
  })
})

test('reports a backup that exists on the runner but was not uploaded', () => {
  const s3 = { endpoint: 'https://s3.example.org', bucket: 'home-etcd', secret: 'etcd-s3' }
  const summarize = (newest: string, copied?: string) => {
    const seen = facts('2026-11-21T13:30:00.000Z', newest)
    const backup = { ...seen.backup!, ...(copied === undefined ? {} : { copied }) }
    const state = backupState({ backup: { etcd: { ...BACKUP.etcd, s3 } } }, { ...seen, backup })!
    return [state.overdue, state.uncopied, describeBackup(state)]
  }
  const taken = '2026-11-21T12:00:10.000Z'
  const last = 'latest backup 2026-11-21 12:00 UTC'
  expect(summarize(taken, taken)).toEqual([false, false, last])
  expect(summarize(taken)).toEqual([false, true, `${last}, not uploaded: the bucket has no backup`])
  expect(summarize(taken, '2026-11-02T12:00:10.000Z')).toEqual([
    false,
    true,
    `${last}, not uploaded: the latest in the bucket is from 2026-11-02 12:00 UTC`,
  ])
  expect(summarize('2026-11-21T00:00:10.000Z').slice(0, 2)).toEqual([true, false])
})

test("the remedy for an empty bucket names its Secret, which a new cluster's first backup precedes", () => {
  const state = { due: '2026-11-21T12:00:00.000Z', overdue: false, uncopied: true }
  expect(backupRemedy(state, 'home')).toMatch(/Secret.*slipway backup now home$/)
  expect(backupRemedy({ ...state, copied: '2026-11-02T12:00:10.000Z' }, 'home')).not.toContain('Secret')
  expect(backupRemedy({ ...state, uncopied: false }, 'home')).toBeUndefined()
})

test('reports nothing for a cluster that does not exist or has no backup schedule', () => {
  expect(backupState({}, facts('2026-11-21T13:30:00.000Z'))).toBeUndefined()
  expect(backupState({ backup: BACKUP }, noFacts('home'))).toBeUndefined()
})

test('a backup is due if none was taken since the last scheduled time', () => {
  const now = Date.parse('2026-11-21T13:30:00.000Z')
  expect(isBackupDue('0 */12 * * *', undefined, now)).toBe(true)
  expect(isBackupDue('0 */12 * * *', '2026-11-21T11:59:00.000Z', now)).toBe(true)
  expect(isBackupDue('0 */12 * * *', '2026-11-21T12:00:00.000Z', now)).toBe(false)
  expect(isBackupDue('0 0 30 2 *', undefined, now)).toBe(false)
})

test('the plan comment warns of an overdue backup before the Next line', () => {
  const text = reportPlan({
    clusters: [
      {
        cluster: 'home',
        plan: planOf(homeSpec()),
        problems: [],
        warnings: ['no backup yet, overdue since 2026-11-21 12:00 UTC'],
        next: { kind: 'merge' },
      },
    ],
    commit: '1f3e9ab0'.repeat(5),
    now: Date.parse('2026-11-21T13:30:00.000Z'),
    limit: 60_000,
  })
  expect(text).toContain('⚠ no backup yet, overdue since 2026-11-21 12:00 UTC.\n\n**Next:**')
})
