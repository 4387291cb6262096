import { mkdtempSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { describe, expect, test } from 'vitest'
import { shellScript } from '../../../runner/host/shell-script.ts'
import { HOST_FORMAT_FILE } from '../../../runner/host/state-format.ts'
import { scriptProblem } from '../../../runner/host/script-problem.ts'
import { fileBackups, invalidRecords } from '../../../runner/state/backup-directory.ts'
import { factsArchive } from '../../../runner/state/facts-archive.ts'
import { hostFacts } from '../../../runner/facts/host-facts.ts'
import { fileKeystore } from '../../../runner/state/keystore.ts'
import { validatedStore } from '../../../src/app/state/validated-store.ts'
import { noFacts } from '../../../src/core/model/facts.ts'
import { FORMAT_VERSIONS } from '../../../src/core/model/format-version.ts'
import { ownerMark } from '../../../src/core/model/owner-mark.ts'
import { sqliteStore } from '../../../src/store/sqlite.ts'
import { simulatedSite, CP_1 } from '../runner/simulated-site.ts'

const newDirectory = (): string => mkdtempSync(join(tmpdir(), 'slipway-format-'))
const problem = (code: string): unknown => expect.objectContaining({ code })

describe("the app's database", () => {
  function versionOne(rows: string): string {
    const path = join(newDirectory(), 'app.sqlite')
    using database = new DatabaseSync(path)
    database.exec(`
      CREATE TABLE documents (key TEXT PRIMARY KEY, value TEXT NOT NULL, version TEXT NOT NULL, expires_at TEXT) WITHOUT ROWID;
      INSERT INTO documents VALUES ${rows}`)
    return path
  }

  test('opens without a marker and gets the current one', async () => {
    const path = versionOne(`('log/a/1', '{"text":"a"}', 'v', NULL)`)
    const store = sqliteStore(path)
    expect((await store.get('log/a/1'))?.value).toEqual({ text: 'a' })
    store.close()
    using database = new DatabaseSync(path)
    expect(database.prepare('PRAGMA user_version').get()).toEqual({ user_version: FORMAT_VERSIONS.database })
  })

  test('is rejected and left unchanged if it is newer', () => {
    const path = versionOne(`('log/a/1', '{}', 'v', NULL)`)
    const database = new DatabaseSync(path)
    database.exec(`PRAGMA user_version = ${FORMAT_VERSIONS.database + 1}`)
    database.close()
    const before = readFileSync(path)
    expect(() => sqliteStore(path)).toThrow(problem('format.too-new'))
    expect(readFileSync(path).equals(before)).toBe(true)
  })

  test('lists the other documents when one row is not JSON', async () => {
    const sqlite = sqliteStore(versionOne(`('log/a/1', '{"te', 'v', NULL), ('log/a/2', '{"text":"b"}', 'v', NULL)`))
    const errors: string[] = []
    const store = validatedStore(sqlite, { error: (message) => void errors.push(message) })
    expect(await store.list('log/')).toMatchObject([{ key: 'log/a/2' }])
    await expect(store.get('log/a/1')).rejects.toMatchObject({ code: 'store.invalid-document' })
    expect(errors).toEqual([expect.stringContaining('log/a/1')])
    sqlite.close()
  })
})

describe("the runner's state directory", () => {
  test('gets its marker from the first write, not from a read', () => {
    const directory = newDirectory()
    const keys = fileKeystore(directory)
    keys.read('kubeconfig')
    expect(readdirSync(directory)).toEqual([])
    keys.write('kubeconfig', 'text')
    expect(keys.read('format')).toBe(`${FORMAT_VERSIONS.runner}\n`)
  })

  test.each([
    [`${FORMAT_VERSIONS.runner + 1}\n`, 'format.too-new'],
    ['two', 'format.unreadable'],
    ['', 'format.unreadable'],
  ])('with the marker %j is refused and left alone', (marker, code) => {
    const directory = newDirectory()
    const openedEarlier = fileKeystore(directory)
    writeFileSync(join(directory, 'format'), marker)
    expect(() => fileKeystore(directory)).toThrow(problem(code))
    expect(() => openedEarlier.write('site/key', 'text')).toThrow(problem(code))
    expect(readdirSync(directory)).toEqual(['format'])
    expect(readFileSync(join(directory, 'format'), 'utf8')).toBe(marker)
  })

  test.each(['{"clu', '{}'])('reports the facts file %j instead of treating it as missing', (damaged) => {
    const keys = fileKeystore(newDirectory())
    const archive = factsArchive(keys)
    keys.write(`facts/${archive.save('77', noFacts('home'))}.json`, damaged)
    archive.save('77', noFacts('lab'))
    expect(() => archive.last('77', 'home')).toThrow(problem('runner.invalid-state'))
    expect(archive.last('77', 'lab')).toEqual(noFacts('lab'))
  })

  test('names an invalid backup record and never prunes its archive', async () => {
    const keys = fileKeystore(newDirectory())
    keys.write('clusters/77/home/backups/home-1.json', '{}')
    keys.write('clusters/77/home/backups/home-1.tar.age', 'archive')
    const backups = fileBackups(keys, '77', 'home')
    await backups.prune(0, { takenAt: '2026-11-21T12:00:00.000Z' })
    expect(invalidRecords(backups)).toEqual([join(backups.directory, 'home-1.json')])
    expect(readdirSync(backups.directory)).toHaveLength(2)
  })
})

test('a host gets its marker from the first change, and is left alone once the marker is newer', async () => {
  await using site = await simulatedSite({ machines: [CP_1], prepared: false })
  const { lan, world } = site
  const machine = lan.spec.machines[0]!
  const observe = () => hostFacts(lan.spec, machine, lan)
  const before = await observe()
  const target = { machine: machine.name, ...before!.login!, hostKey: { from: 'spec', key: before!.hostKey! } } as const
  const change = (fence: number) =>
    lan.remote.run(
      target,
      shellScript('host/scripts/guard.sh'),
      { FENCE: String(fence), MARK: ownerMark(lan.spec, machine.name) },
      { timeoutMs: 60_000 },
    )

  expect((await change(1)).exit).toBe(0)
  expect(world.hosts.readFile('cp-1', HOST_FORMAT_FILE)).toBe(`${FORMAT_VERSIONS.host}\n`)
  expect(await observe()).toEqual(before)

  const newer = `${FORMAT_VERSIONS.host + 1}\n`
  world.hosts.writeFile('cp-1', HOST_FORMAT_FILE, newer)
  await expect(observe()).rejects.toMatchObject({ code: 'format.too-new' })
  expect(scriptProblem('cp-1', 'changing cp-1', await change(2), { code: 'other', remedy: '' }).code).toBe(
    'format.too-new',
  )
  expect(world.hosts.readFile('cp-1', '/var/lib/slipway/fence')).toBe('1\n')
  expect(world.hosts.readFile('cp-1', HOST_FORMAT_FILE)).toBe(newer)
})
