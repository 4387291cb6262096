// The pods of `backup.postgresql`, run as processes against real PostgreSQL and rclone, which is also the S3 server.
import { type ChildProcess, execFile, spawn } from 'node:child_process'
import {
  chownSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { parseDocument } from 'yaml'
import { listDumps, restoreDump, runDrill, takeDump } from '../../../runner/backup/dumps.ts'
import type { KubeApi } from '../../../runner/clients/kube-api.ts'
import { systemClock } from '../../../runner/clients/system-clock.ts'
import { dumpedDatabases, postgresqlDumps } from '../../../templates/components/storage/dumps.ts'
import { freePort } from '../../support/free-port.ts'
import {
  binDirectory,
  POSTGRES_PASSWORD,
  POSTGRES_USER,
  type PostgresServer,
  sql,
  startPostgres,
} from '../../support/postgres-server.ts'
import { example, parse } from '../../unit/core/spec/home.ts'
import { program } from './program.ts'

// oxlint-disable-next-line typescript/no-explicit-any -- Objects are read at any depth.
type Json = any

const ROWS = `CREATE TABLE notes (id serial PRIMARY KEY, body text);
  INSERT INTO notes (body) VALUES ('canary-row');
  CREATE TABLE filler AS SELECT md5(n::text) FROM generate_series(1, 20000) n`

let root: string
let s3: ChildProcess
let endpoint: string
let original: PostgresServer
let rebuilt: PostgresServer
let buckets = 0

beforeAll(async () => {
  root = mkdtempSync(join(tmpdir(), 'slipway-dumps-'))
  mkdirSync(join(root, 's3'))
  const address = `127.0.0.1:${await freePort()}`
  endpoint = `http://${address}`
  const options = ['--addr', address, '--auth-key', 'access,secret', '--dir-cache-time', '0s', '--config', '/dev/null']
  s3 = spawn(program('rclone'), ['serve', 's3', join(root, 's3'), ...options], { stdio: ['ignore', 'ignore', 'pipe'] })
  await new Promise((resolve, reject) => {
    s3.stderr!.on('data', (text) => String(text).includes(address) && resolve(undefined))
    s3.once('exit', () => reject(new Error('rclone exited')))
  })
  original = await startPostgres()
  rebuilt = await startPostgres()
})

afterAll(async () => {
  s3?.kill()
  await original?.[Symbol.asyncDispose]()
  await rebuilt?.[Symbol.asyncDispose]()
  rmSync(root, { recursive: true, force: true })
})

function newBucket(): string {
  const bucket = `bucket-${++buckets}`
  mkdirSync(join(root, 's3', bucket))
  return bucket
}

/** A cluster with an empty database, and an API whose pods have ended by the time they are created. */
async function cluster(server: PostgresServer, bucket: string, keep = 14, PATH = process.env['PATH'], drill = {}) {
  const { path, text } = example('d-k3s-tailnet')
  const document = parseDocument(text)
  document.setIn(['spec', 'backup', 'postgresql'], { keep, drill, s3: { endpoint, bucket, secret: 's3' } })
  const spec = parse(String(document), path).spec!
  const database = dumpedDatabases(spec)[0]!
  const url = await server.createDatabase()
  const { port, pathname } = new URL(url)
  const secrets: Json = {
    s3: { AWS_ACCESS_KEY_ID: 'access', AWS_SECRET_ACCESS_KEY: 'secret' },
    'postgresql-dump': { password: '-a "b" \\c $(d)' },
    [database.login]: { username: 'app', password: POSTGRES_PASSWORD },
  }
  const expand = (word: string) => word.split('$$').join('$')

  let WORK: string
  async function run({ initContainers = [], containers }: Json) {
    // The test run's own temporary directory is closed to other users.
    const directory = (WORK = mkdtempSync('/tmp/slipway-pod-'))
    onTestFinished(() => rmSync(directory, { recursive: true, force: true }))
    const containerStatuses = []
    for (const { name, command, env } of [...initContainers, ...containers]) {
      const REPORT = join(WORK, `report-${name}`)
      writeFileSync(REPORT, '')
      const variables = env.map(({ name: key, value, valueFrom: from }: Json) => [
        key,
        from ? secrets[from.secretKeyRef.name][from.secretKeyRef.key] : expand(value),
      ])
      const local = { WORK, REPORT, PGHOST: '127.0.0.1', PGPORT: port, PGDATABASE: pathname.slice(1) }
      const user = name === 'drill' ? POSTGRES_USER : undefined
      if (user) for (const file of ['', ...readdirSync(WORK)]) chownSync(join(WORK, file), user.uid, user.gid)
      const { code = 0, stderr }: Json = await promisify(execFile)(command[0], command.slice(1).map(expand), {
        env: { ...Object.fromEntries(variables), ...local, PATH: `${PATH}:${binDirectory()}` },
        cwd: WORK,
        ...user,
      }).catch((error) => error)
      const message = readFileSync(REPORT, 'utf8') || (code === 0 ? '' : stderr)
      containerStatuses.push({ name, state: { terminated: { exitCode: code, message } } })
      if (code !== 0) return { phase: 'Failed', containerStatuses }
    }
    return { phase: 'Succeeded', containerStatuses }
  }

  let pod: Json
  const kube = {
    get: async ({ kind, name }: Json) =>
      kind === 'Pod'
        ? pod
        : (postgresqlDumps(spec)[0]!.source as Json).objects.find((one: Json) => one.metadata.name === name),
    list: async () => [pod],
    create: async (object: Json) => void (pod = { status: await run(object.spec.template?.spec ?? object.spec) }),
    delete: async () => void (pod = undefined),
  } as unknown as KubeApi
  const context = { cluster: spec.name, kube, clock: systemClock, signal: new AbortController().signal, progress() {} }
  const directory = join(root, 's3', database.location)
  return {
    secrets,
    directory,
    sql: (statement: string) => sql(url, statement),
    asAdmin: (statement: string) => sql(url.replace('//app:', '//admin:'), statement),
    notes: async () => (await sql<{ body: string }>(url, 'SELECT body FROM notes ORDER BY id')).map(({ body }) => body),
    async dump() {
      const name = await takeDump(context, database)
      // Names have a resolution of one second.
      await sleep(1_000)
      return name
    },
    list: () => listDumps(context, database),
    drill: (acceptTables = false) => runDrill(context, database, { acceptTables }),
    /** The volume of the latest pod. */
    work: () => WORK,
    restore: (dump: string, overwrite = false) => restoreDump(context, database, { dump, overwrite }),
  }
}

test('an encrypted dump brings the rows back on another server', async () => {
  const bucket = newBucket()
  const before = await cluster(original, bucket)
  await before.asAdmin('CREATE EXTENSION pg_buffercache; CREATE ROLE reader')
  await before.sql(`${ROWS}; CREATE EXTENSION citext; GRANT SELECT ON notes TO reader`)
  await before.sql(`SELECT lo_from_bytea(4242, 'large')`)
  const name = await before.dump()
  const stored = readFileSync(join(before.directory, `${name}.bin`), 'latin1')
  expect(stored).toMatch(/^RCLONE/)
  expect(stored).not.toMatch(/PGDMP|notes/)

  const after = await cluster(rebuilt, bucket)
  await after.asAdmin('CREATE EXTENSION pg_buffercache')
  expect(await after.list()).toEqual([name])
  await after.restore(name)
  await after.sql(`INSERT INTO notes (body) VALUES ('next')`)
  expect(await after.notes()).toEqual(['canary-row', 'next'])
  expect(await after.sql(`SELECT encode(lo_get(4242), 'escape') AS text`)).toEqual([{ text: 'large' }])

  await after.sql('CREATE TABLE later (note int REFERENCES notes)')
  await expect(after.restore(name)).rejects.toMatchObject({ code: 'dump.not-empty' })
  expect(await after.notes()).toEqual(['canary-row', 'next'])
  await after.restore(name, true)
  expect(await after.notes()).toEqual(['canary-row'])
  expect(await after.sql(`SELECT to_regclass('later') AS later`)).toEqual([{ later: null }])
})

test('neither a failed dump nor one of a rebuilt server displaces a good one', async () => {
  const bucket = newBucket()
  const before = await cluster(original, bucket, 2)
  expect(await before.list()).toEqual([])
  await before.sql(ROWS)
  await before.dump()
  const kept = [await before.dump(), await before.dump()].toReversed()
  expect(await before.list()).toEqual(kept)

  // pg_dump has written the other tables by the time it fails to read this one.
  await before.sql('CREATE TABLE z (a int); ALTER TABLE z ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY')
  await expect(before.dump()).rejects.toMatchObject({ code: 'dump.failed', what: expect.stringContaining('row-level') })
  await before.sql('DROP TABLE z')
  before.secrets.s3.AWS_SECRET_ACCESS_KEY = 'wrong'
  await expect(before.dump()).rejects.toMatchObject({ code: 'dump.failed', what: expect.stringContaining('403') })
  expect(readdirSync(before.directory)).toHaveLength(2)

  const after = await cluster(rebuilt, bucket, 1)
  await after.dump()
  const empty = await after.dump()
  expect(await after.list()).toEqual([empty, ...kept])
})

test('a restore that fails leaves the database as it was', async () => {
  const home = await cluster(original, newBucket())
  await home.sql(ROWS)
  const name = await home.dump()
  await home.sql(`UPDATE notes SET body = 'current'`)
  const fails = async (dump: string, reason: string) => {
    const what = expect.stringContaining(reason)
    await expect(home.restore(dump, true)).rejects.toMatchObject({ code: 'dump.failed', what })
    expect(await home.notes()).toEqual(['current'])
  }
  await fails('20200101T000000Z-1.dump', 'has no dump')
  const { password } = home.secrets['postgresql-dump']
  home.secrets['postgresql-dump'].password = 'another'
  await fails(name, 'bad password')
  home.secrets['postgresql-dump'].password = password
  // rclone accepts a file that ends after a whole block, so this one fails only after the tables were dropped.
  truncateSync(join(home.directory, `${name}.bin`), 32 + 2 * (65_536 + 16))
  await fails(name, 'end of file')
})

test('a newer pg_restore loads a dump into an older server, and leaves rows that look like its settings', async () => {
  // Since version 17 it sets a parameter that earlier servers reject.
  const setting = 'SET transaction_timeout = 0;'
  const bin = mkdtempSync(join(root, 'bin-'))
  const newer = `PATH=\${PATH#*:}; pg_restore "$@" | sed '/^SET idle_in_transaction_session_timeout/a ${setting}'`
  writeFileSync(join(bin, 'pg_restore'), `#!/bin/sh\n${newer}\n`, { mode: 0o755 })
  const home = await cluster(original, newBucket(), 14, `${bin}:${process.env['PATH']}`)
  await home.sql(`CREATE TABLE lines AS SELECT '${setting}' AS line`)
  await home.restore(await home.dump(), true)
  expect(await home.sql('SELECT line FROM lines')).toEqual([{ line: setting }])
})

const drillFailed = (reason: RegExp) => ({ code: 'dump.drill-failed', what: expect.stringMatching(reason) })

test('a drill restores the newest dump into a server of its own, and fails once that is truncated', async () => {
  const home = await cluster(original, newBucket())
  await expect(home.drill()).rejects.toMatchObject(drillFailed(/^postgresql: the bucket has no dump/))
  await home.dump()
  await home.asAdmin('CREATE EXTENSION pg_buffercache; CREATE EXTENSION postgres_fdw; CREATE ROLE auditor')
  await home.asAdmin('GRANT USAGE ON FOREIGN DATA WRAPPER postgres_fdw TO app')
  await home.sql(`${ROWS}; CREATE POLICY audit ON notes TO auditor USING (true); COMMENT ON POLICY audit ON notes IS 'x';
    CREATE SERVER other FOREIGN DATA WRAPPER postgres_fdw; CREATE USER MAPPING FOR app SERVER other;
    CREATE MATERIALIZED VIEW live AS SELECT 1 / (current_user = 'app')::int AS only_on_the_live_server`)
  const name = await home.dump()
  await home.sql(`UPDATE notes SET body = 'current'`)
  expect(await home.drill()).toEqual({ name, tables: 2 })
  const log = readFileSync(join(home.work(), 'server.log'), 'utf8')
  expect(log.match(/listening on \w+/g)).toEqual(['listening on Unix'])
  expect(existsSync(join(home.work(), 'data/postmaster.pid'))).toBe(false)
  expect(await home.list()).toHaveLength(2)

  const stored = join(home.directory, `${name}.bin`)
  truncateSync(stored, 32 + 2 * (65_536 + 16))
  await expect(home.drill()).rejects.toMatchObject(drillFailed(/could not be restored.*end of file/s))
  truncateSync(stored, 1_000)
  await expect(home.drill()).rejects.toMatchObject(drillFailed(/could not be downloaded or decrypted/))
  expect(await home.notes()).toEqual(['current'])
})

test('a drill fails on a database that is empty or has lost its tables, until the user accepts that', async () => {
  const bucket = newBucket()
  const before = await cluster(original, bucket)
  await before.dump()
  const empty = drillFailed(/has no tables/)
  await expect(before.drill()).rejects.toMatchObject(empty)
  expect(await before.drill(true)).toMatchObject({ tables: 0 })
  await before.sql(`CREATE TABLE a (); CREATE TABLE b (day int) PARTITION BY LIST (day);
    CREATE TABLE b1 PARTITION OF b FOR VALUES IN (1)`)
  await before.dump()
  expect(await before.drill()).toMatchObject({ tables: 2 })

  const after = await cluster(rebuilt, bucket)
  await after.dump()
  const lost = drillFailed(/has lost its tables.* has 0, and the last drill that passed had 2/)
  await expect(after.drill()).rejects.toMatchObject(lost)
  await expect(after.drill()).rejects.toMatchObject(lost)
  expect(await after.drill(true)).toMatchObject({ tables: 0 })
  expect(await after.drill()).toMatchObject({ tables: 0 })
})

test.each([
  ['20200101T000000Z', /is stale.* hours old/],
  ['29990101T000000Z', /is stale.* in the future/],
])('a drill fails if the newest dump is from %s', async (time, reason) => {
  const home = await cluster(original, newBucket())
  renameSync(join(home.directory, `${await home.dump()}.bin`), join(home.directory, `${time}-1.dump.bin`))
  await expect(home.drill()).rejects.toMatchObject(drillFailed(reason))
})

test('a drill stops at its size, and at half of the free disk space', async () => {
  const bucket = newBucket()
  const small = await cluster(original, bucket, 14, undefined, { size: '2Mi' })
  await small.sql(ROWS)
  await small.dump()
  await expect(small.drill()).rejects.toMatchObject(drillFailed(/disk space.*needs more than 2 MiB/))

  const bin = mkdtempSync(join(root, 'bin-'))
  writeFileSync(join(bin, 'df'), '#!/bin/sh\necho "/dev/sda1   9000000 8999500   500 100% /work"\n', { mode: 0o755 })
  const full = await cluster(original, bucket, 14, `${bin}:${process.env['PATH']}`)
  await expect(full.drill()).rejects.toMatchObject(drillFailed(/disk space.*is larger than/))
  expect(existsSync(join(full.work(), 'dump'))).toBe(false)
})
