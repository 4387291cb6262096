import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempDisposableSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { createServer, type IncomingMessage, type RequestListener, type Server } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { text } from 'node:stream/consumers'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { probePod } from '../../../runner/workflows/probes/probe.ts'
import { createIdentity, issueCertificate } from '../../../sim/certificate.ts'
import { freePort } from '../../support/free-port.ts'
import { POSTGRES_PASSWORD, sql, startPostgres } from '../../support/postgres-server.ts'
import { program } from './program.ts'

/** Has characters that a shell, JSON or a form must escape. */
const PASSWORD = 'a "b" \\c $(d) &e'

/** Runs a probe's command as the kubelet would. Returns `passed`, or the termination message. */
async function run(script: string, env: Readonly<Record<string, string>>): Promise<string> {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'slipway-probe-'))
  symlinkSync(program('redis-cli'), join(directory.path, 'valkey-cli'))
  symlinkSync(join(import.meta.dirname, 'ak.py'), join(directory.path, 'ak'))
  const pod = probePod('probe', { namespace: 'default', script, image: 'unused', env: {} })
  const [container] = (pod['spec'] as { containers: { command: string[] }[] }).containers
  const [shell = '', ...args] = container!.command.map((word) => word.split('$$').join('$'))
  const REPORT = join(directory.path, 'report')
  const PATH = [directory.path, process.env['PATH']].join(delimiter)
  try {
    await promisify(execFile)(shell, args, { env: { ...env, PATH, REPORT, TMPDIR: directory.path } })
    return 'passed'
  } catch (error) {
    if (!existsSync(REPORT)) throw error
    return readFileSync(REPORT, 'utf8')
  }
}

async function listen(server: Pick<Server, 'listen' | 'address'>): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return (server.address() as AddressInfo).port
}

type Reply = readonly [status: number, body?: string, headers?: Record<string, string>]

function handler(reply: (route: string, request: IncomingMessage, body: string) => Reply): RequestListener {
  return (request, response) =>
    void text(request).then((received) => {
      const [status, body, headers] = reply(`${request.method} ${request.url}`, request, received)
      response.writeHead(status, headers).end(body)
    })
}

test('PostgreSQL: writes a row, leaves nothing behind and never drops an existing table', async () => {
  await using server = await startPostgres()
  const url = await server.createDatabase()
  const { hostname: PGHOST, port: PGPORT, pathname } = new URL(url)
  const env = { PGHOST, PGPORT, PGDATABASE: pathname.slice(1), PGUSER: 'app', ATTEMPTS: '1', WRITE: 'yes' }
  expect(await run('postgresql', { ...env, PGPASSWORD: POSTGRES_PASSWORD })).toBe('passed')
  expect(await run('postgresql', { ...env, PGPASSWORD: 'wrong' })).toContain('password authentication failed')
  await sql(url, 'CREATE TABLE slipway_verify AS SELECT 1 AS mine')
  expect(await run('postgresql', { ...env, PGPASSWORD: POSTGRES_PASSWORD })).toContain('already exists')
  expect(await sql(url, 'SELECT * FROM slipway_verify')).toEqual([{ mine: 1 }])
})

test('Valkey: writes a key, and reports a wrong password and a stopped server', async () => {
  const PORT = String(await freePort())
  const env = { HOST: '127.0.0.1', PORT, REDISCLI_AUTH: 'secret' }
  expect(await run('valkey', env)).toContain('Connection refused')
  using server = spawn(program('redis-server'), ['-'])
  server.stdin.end(`bind 127.0.0.1\nport ${PORT}\nsave ""\nrequirepass secret\n`)
  await new Promise((resolve, reject) => {
    server.once('exit', reject).stdout.on('data', (log: Buffer) => log.includes('Ready to accept') && resolve(log))
  })
  expect(await run('valkey', env)).toBe('passed')
  expect(await run('valkey', { ...env, REDISCLI_AUTH: 'wrong' })).toContain('WRONGPASS')
})

test('Grafana: changes the password once, and reports one that was changed by hand', async () => {
  let stored = PASSWORD
  await using server = createServer(
    handler((route, { headers }, body) => {
      if (headers.authorization !== `Basic ${btoa(`admin:${stored}`)}`) return [401]
      if (route !== 'PUT /api/user/password') return [route === 'GET /api/user' ? 200 : 404]
      const { oldPassword, newPassword } = JSON.parse(body) as { oldPassword: string; newPassword: string }
      if (oldPassword !== stored) return [400]
      stored = newPassword
      return [200]
    }),
  )
  const env = {
    URL: `http://127.0.0.1:${await listen(server)}`,
    USERNAME: 'admin',
    PREVIOUS: PASSWORD,
    PASSWORD: 'new',
  }
  expect([await run('grafana-password', env), stored]).toEqual(['passed', 'new'])
  expect(await run('grafana-password', env)).toBe('passed')
  stored = 'by hand'
  expect(await run('grafana-password', env)).toContain('neither the new nor the previous')
})

test('Authentik: needs a trusted chain and a ready server', async () => {
  const [ca, leaf] = await Promise.all([createIdentity([['CN', 'ca']]), createIdentity([['CN', 'auth']])])
  const validity = { notBefore: Date.now() - 60_000, notAfter: Date.now() + 3_600_000 }
  const CA = issueCertificate(ca, ca, { ...validity, usages: 'authority' })
  const cert = issueCertificate(leaf, ca, { ...validity, usages: ['server'], subjects: ['127.0.0.1'] })
  const routes: Record<string, Reply> = {
    'GET /-/health/ready/': [200],
    'GET /api/v3/root/config/': [200, '{"capabilities":[]}'],
    'GET /': [302],
  }
  const key = leaf.key.export({ type: 'pkcs8', format: 'pem' })
  await using server = createTlsServer(
    { cert, key },
    handler((route) => routes[route] ?? [404]),
  )
  const env = { URL: `https://127.0.0.1:${await listen(server)}` }
  expect(await run('authentik', { ...env, CA })).toBe('passed')
  expect(await run('authentik', env)).toContain('SSL certificate')
  delete routes['GET /-/health/ready/']
  expect(await run('authentik', { ...env, CA })).toContain('readiness endpoint returned HTTP 404')
})

test('Authentik: sets the password of akadmin once, and reports one that was not stored', async () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'slipway-ak-'))
  const DATABASE = join(directory.path, 'users.json')
  const rotate = (env = {}) => run('authentik-password', { DATABASE, AUTHENTIK_BOOTSTRAP_PASSWORD: PASSWORD, ...env })
  const store = (users: object) => writeFileSync(DATABASE, JSON.stringify(users))
  const stored = (): unknown => JSON.parse(readFileSync(DATABASE, 'utf8'))
  const ada = { username: 'ada', password: 'hers', is_active: true, saves: 0 }
  const admin = { username: 'akadmin', password: 'old', is_active: false, saves: 0 }

  expect(await rotate()).toContain('No such file')
  store([ada])
  expect([await rotate(), stored()]).toEqual(['passed', [ada]])
  store([ada, admin])
  expect(await rotate({ LOSE_WRITES: 'yes' })).toBe('the new password of akadmin was not stored\n')
  expect([await rotate(), await rotate()]).toEqual(['passed', 'passed'])
  expect(stored()).toEqual([ada, { ...admin, password: PASSWORD, saves: 1 }])
})

test('JupyterHub: logs in with the XSRF token', async () => {
  await using server = createServer(
    handler((route, { headers }, body) => {
      if (route === 'GET /hub/login') return [200, '', { 'set-cookie': '_xsrf=token; Path=/hub/' }]
      const form = new URLSearchParams(body)
      return [headers.cookie === `_xsrf=${form.get('_xsrf')}` && form.get('password') === PASSWORD ? 302 : 403]
    }),
  )
  const env = { URL: `http://127.0.0.1:${await listen(server)}`, USERNAME: 'test', PASSWORD }
  expect(await run('jupyterhub-login', env)).toBe('passed')
  expect(await run('jupyterhub-login', { ...env, PASSWORD: 'wrong' })).toContain('HTTP 403')
})

test.each([
  ['{"progress": 100, "ready": true, "message": "Server ready"}', 'passed'],
  ['{"progress": 100, "failed": true, "message": "Spawn failed: no GPU"}', 'did not start: Spawn failed: no GPU'],
])('JupyterHub: deletes the test user after the event %s', async (event, result) => {
  const user = '/hub/api/users/test'
  const routes: Record<string, Reply> = {
    [`POST ${user}`]: [201],
    [`POST ${user}/server`]: [202],
    [`GET ${user}/server/progress`]: [
      200,
      `data: {"progress": 0, "message": "Server requested"}\n\ndata: ${event}\n\n`,
    ],
    'GET /user/test/api/status': [200],
    [`DELETE ${user}/server`]: [204],
    [`DELETE ${user}`]: [204],
  }
  let last = ''
  await using server = createServer(
    handler((route, { headers }) => {
      last = route
      return headers.authorization === 'token secret' ? (routes[route] ?? [404]) : [403]
    }),
  )
  const env = { USERNAME: 'test', TOKEN: 'secret', OPTIONS: '{}', WITHIN_S: '60' }
  expect(await run('jupyterhub-spawn', { ...env, URL: `http://127.0.0.1:${await listen(server)}` })).toContain(result)
  expect(last).toBe(`DELETE ${user}`)
})
