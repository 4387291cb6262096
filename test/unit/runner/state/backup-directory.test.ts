import { mkdirSync, mkdtempSync, readdirSync, rmSync, utimesSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { fileBackups, type BackupDirectory } from '../../../../runner/state/backup-directory.ts'
import type { BackupRecord } from '../../../../runner/state/backup-record.ts'
import { fileKeystore } from '../../../../runner/state/keystore.ts'

let state: string
let backups: BackupDirectory
beforeEach(() => {
  state = mkdtempSync(join(tmpdir(), 'slipway-backups-'))
  backups = fileBackups(fileKeystore(state), 'local', 'home')
})
afterEach(() => rmSync(state, { recursive: true }))

async function* sealed() {
  yield Buffer.from('sealed')
}
const take = (takenAt: string, about: Partial<BackupRecord> = {}): Promise<BackupRecord> =>
  backups.write(
    {
      cluster: 'home',
      takenAt,
      reason: 'by hand',
      node: 'cp-1',
      kubernetesVersion: '1.36.3',
      revision: 1,
      snapshotBytes: 6,
      recipients: [],
      ...about,
    },
    sealed(),
  )
const LONG_AGO_S = 1_000_000_000
const leave = (name: string): void => {
  writeFileSync(join(backups.directory, name), 'x')
  utimesSync(join(backups.directory, name), LONG_AGO_S, LONG_AGO_S)
}

test('keeps the newest backups and deletes abandoned temporary files', async () => {
  await take('2026-11-19T12:00:00.000Z')
  await take('2026-11-20T12:00:00.000Z')
  const taken = await take('2026-11-21T12:00:00.000Z')
  leave('home-20261118T120000000Z.tar.age.new')
  await backups.prune(2, taken)
  expect(readdirSync(backups.directory).toSorted()).toEqual([
    'home-20261120T120000000Z.json',
    'home-20261120T120000000Z.tar.age',
    'home-20261121T120000000Z.json',
    'home-20261121T120000000Z.tar.age',
  ])
})

test('keeps the newest backup of a lost cluster, however many its replacement has', async () => {
  const lost = { authority: 'sha256:lost' }
  const made = { authority: 'sha256:made' }
  await take('2026-11-17T12:00:00.000Z', lost)
  await take('2026-11-18T12:00:00.000Z', lost)
  for (const day of [19, 20]) await take(`2026-11-${day}T12:00:00.000Z`, made)
  await backups.prune(2, await take('2026-11-21T12:00:00.000Z', made))
  expect(backups.list().map(({ takenAt }) => takenAt.slice(0, 10))).toEqual(['2026-11-21', '2026-11-20', '2026-11-18'])
})

test('keeps an encrypted file whose record is unreadable', async () => {
  const taken = await take('2026-11-21T12:00:00.000Z')
  leave('home-20251121T120000000Z.tar.age')
  leave('home-20251121T120000000Z.json')
  // Reading this one fails, like a file of another user.
  mkdirSync(join(backups.directory, 'home-20251120T120000000Z.json'))
  await backups.prune(1, taken)
  expect(readdirSync(backups.directory)).toHaveLength(5)
  expect(backups.list()).toEqual([taken])
})

test('keeps the new backup even if the clock was set back', async () => {
  await take('2026-11-21T12:00:00.000Z')
  await take('2026-11-21T13:00:00.000Z')
  const taken = await take('2026-11-20T12:00:00.000Z')
  await backups.prune(2, taken)
  expect(backups.list().map(({ takenAt }) => takenAt)).toEqual(['2026-11-21T13:00:00.000Z', '2026-11-20T12:00:00.000Z'])
})

test('does not treat a future-dated backup as the newest', async () => {
  const now = Date.parse('2026-11-21T13:00:00.000Z')
  await take('2031-01-01T00:00:00.000Z')
  expect(backups.newest(now)).toBeUndefined()
  const taken = await take('2026-11-21T12:00:00.000Z')
  expect(backups.newest(now)).toEqual(taken)
})

test('prunes future-dated backups first', async () => {
  for (const day of [18, 19]) await take(`2027-11-${day}T12:00:00.000Z`)
  for (const day of [20, 21, 22]) await backups.prune(3, await take(`2026-11-${day}T12:00:00.000Z`))
  const dates = (now?: number) => backups.list(now).map(({ takenAt }) => takenAt.slice(0, 10))
  expect(dates()).toEqual(['2026-11-22', '2026-11-21', '2026-11-20'])
  await take('2027-11-18T12:00:00.000Z')
  expect(dates(Date.parse('2026-11-23T12:00:00.000Z'))).toEqual([
    '2026-11-22',
    '2026-11-21',
    '2026-11-20',
    '2027-11-18',
  ])
})

test('keeps `keep` backups of every cluster until the new one is written and identified', async () => {
  const made = { authority: 'sha256:made' }
  for (const day of [18, 19, 20]) await take(`2026-11-${day}T12:00:00.000Z`, made)
  await backups.prune(3, { takenAt: '2026-11-21T12:00:00.000Z' })
  expect(backups.list()).toHaveLength(3)
  await backups.prune(3, await take('2026-11-21T12:00:00.000Z'))
  expect(backups.list()).toHaveLength(4)
  await backups.prune(2, { takenAt: '2026-11-22T12:00:00.000Z' })
  expect(backups.list().map(({ takenAt }) => takenAt.slice(0, 10))).toEqual(['2026-11-21', '2026-11-20', '2026-11-19'])
})

test('does not recreate the record of a backup that was pruned during its upload', async () => {
  const old = await take('2026-11-20T12:00:00.000Z')
  const taken = await take('2026-11-21T12:00:00.000Z')
  await backups.prune(1, taken)
  backups.markCopied(old, 'https://s3.example/home')
  backups.markCopied(taken, 'https://s3.example/home')
  expect(backups.list()).toEqual([{ ...taken, copiedTo: 'https://s3.example/home' }])
  expect(readdirSync(backups.directory)).toHaveLength(2)
})
