import { generateKeyPairSync } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from 'node:tls'
import { afterAll, describe, expect, test } from 'vitest'
import { createCa } from '../../../sim/kube/pki.ts'
import { readConfig, secretsOf } from '../../../src/entry/config.ts'
import { jsonLog } from '../../../src/entry/log.ts'
import { serve } from '../../../src/entry/node.ts'
import { certificateReloader } from '../../../src/entry/certificate-reloader.ts'
import { Problem } from '../../../src/core/base/problem.ts'
import { newSigningKey } from '../../../src/secrets/signing.ts'

const folder = mkdtempSync(join(tmpdir(), 'slipway-entry-'))
afterAll(() => rmSync(folder, { recursive: true, force: true }))

const SECRET = 'correct horse battery staple'
const GITLAB = {
  SLIPWAY_GITLAB_URL: 'http://127.0.0.1:9/',
  SLIPWAY_GITLAB_TOKEN: 'glpat-canarycanarycanary',
  SLIPWAY_GITLAB_WEBHOOK_SECRET: SECRET,
  SLIPWAY_GITLAB_KNOWN_HOSTS: '127.0.0.1 ssh-ed25519 AAAA',
}
const BASE = {
  SLIPWAY_DATABASE: join(folder, 'app.db'),
  SLIPWAY_PUBLIC_URL: 'https://slipway.example.org/',
  SLIPWAY_LISTEN: '127.0.0.1:0',
}

function problemOf(environment: Record<string, string>): string {
  try {
    readConfig(environment)
  } catch (error) {
    if (error instanceof Problem) return error.what
    throw error
  }
  throw new Error('no problem')
}

describe('settings', () => {
  test('that are missing or invalid are reported together, without their values', () => {
    const what = problemOf({
      SLIPWAY_GITHUB_APP_ID: 'seven',
      SLIPWAY_GITHUB_WEBHOOK_SECRET: 'short-secret',
      SLIPWAY_SIGNING_KEY_FILE: join(folder, 'absent.pem'),
      SLIPWAY_LISTEN: 'everywhere',
      SLIPWAY_PUBLIC_URL: '',
    })
    for (const name of [
      'SLIPWAY_GITHUB_APP_ID: is not a number',
      'SLIPWAY_GITHUB_PRIVATE_KEY: is not set',
      'SLIPWAY_GITHUB_WEBHOOK_SECRET: has fewer than 16 characters',
      'SLIPWAY_SIGNING_KEY_FILE: cannot be read (ENOENT)',
      'SLIPWAY_SIGNING_KEY: is not set',
      'SLIPWAY_DATABASE: is not set',
      'SLIPWAY_PUBLIC_URL: is not set',
      'SLIPWAY_LISTEN: is not host:port',
    ]) {
      expect(what).toContain(name)
    }
    expect(what).not.toContain('short-secret')
    expect(what).not.toContain('seven')
  })

  test("link to the dashboard's own address, unless there is a public URL", () => {
    const given = {
      ...BASE,
      ...GITLAB,
      SLIPWAY_SIGNING_KEY: 'x',
      SLIPWAY_WEBHOOKS: 'off',
      SLIPWAY_DASHBOARD_LISTEN: '192.0.2.5:8081',
    }
    expect(readConfig(given).publicUrl).toBe('https://slipway.example.org')
    const plain = readConfig({ ...given, SLIPWAY_PUBLIC_URL: '' })
    expect([plain.publicUrl, plain.localOnly]).toEqual(['http://192.0.2.5:8081', undefined])
    const tls = { SLIPWAY_TLS_CERTIFICATE: 'c', SLIPWAY_TLS_KEY: 'k' }
    expect(readConfig({ ...given, ...tls, SLIPWAY_PUBLIC_URL: '' }).publicUrl).toBe('https://192.0.2.5:8081')
  })

  test('accept only an RSA private key for GitHub', async () => {
    const github = {
      SLIPWAY_GITHUB_APP_ID: '7',
      SLIPWAY_GITHUB_WEBHOOK_SECRET: 'x'.repeat(20),
      SLIPWAY_SIGNING_KEY: 'x',
    }
    const given = (key: string) => ({ ...BASE, ...github, SLIPWAY_GITHUB_PRIVATE_KEY: key })
    const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 })
    const pem = privateKey.export({ type: 'pkcs1', format: 'pem' }).toString()
    expect(readConfig(given(pem)).github?.appId).toBe('7')
    expect(readConfig(given(pem.replaceAll('\n', String.raw`\n`))).github?.appId).toBe('7')
    expect(problemOf(given('SHA256:abc'))).toContain(
      'SLIPWAY_GITHUB_PRIVATE_KEY: is not an RSA private key in PEM format',
    )
    expect(problemOf(given(await newSigningKey()))).toContain('SLIPWAY_GITHUB_PRIVATE_KEY: is not an RSA private key')
  })

  test('require a forge, and no secret has a default', () => {
    const what = problemOf({ ...BASE, SLIPWAY_SIGNING_KEY: 'x' })
    expect(what).toContain('configure GitHub or GitLab')
    expect(problemOf({ ...BASE, SLIPWAY_SIGNING_KEY: 'x', SLIPWAY_GITLAB_URL: 'https://gitlab.test' })).toContain(
      'SLIPWAY_GITLAB_WEBHOOK_SECRET: is not set',
    )
    const { SLIPWAY_GITLAB_KNOWN_HOSTS: _, ...own } = GITLAB
    expect(problemOf({ ...BASE, ...own, SLIPWAY_SIGNING_KEY: 'x' })).toContain('SLIPWAY_GITLAB_KNOWN_HOSTS: is not set')
    const there = { ...BASE, ...own, SLIPWAY_SIGNING_KEY: 'x', SLIPWAY_GITLAB_URL: 'https://gitlab.com' }
    expect(readConfig(there).gitlab?.knownHosts).toBeUndefined()
  })

  test('may come from a file or a variable, but not both', () => {
    const file = join(folder, 'token')
    writeFileSync(file, 'glpat-from-a-file\n')
    const { SLIPWAY_GITLAB_TOKEN: _, ...gitlab } = GITLAB
    const config = readConfig({ ...BASE, ...gitlab, SLIPWAY_GITLAB_TOKEN_FILE: file, SLIPWAY_SIGNING_KEY: 'x' })
    expect(config).toMatchObject({
      gitlab: { token: 'glpat-from-a-file', url: 'http://127.0.0.1:9', webhookSecrets: [SECRET], signingTokens: [] },
      publicUrl: 'https://slipway.example.org',
      listen: { host: '127.0.0.1', port: 0 },
    })
    expect(config.github).toBeUndefined()
    expect(problemOf({ ...BASE, ...GITLAB, SLIPWAY_GITLAB_TOKEN_FILE: file })).toContain('are both set: unset one')
  })

  test('accept two webhook secrets during a rotation', () => {
    const config = readConfig({
      ...BASE,
      ...GITLAB,
      SLIPWAY_SIGNING_KEY: 'x',
      SLIPWAY_GITLAB_WEBHOOK_SECRET_PREVIOUS: 'whsec_c2VjcmV0IHNlY3JldA==',
    })
    expect(config.gitlab).toMatchObject({ webhookSecrets: [SECRET], signingTokens: ['whsec_c2VjcmV0IHNlY3JldA=='] })
  })
})

test('an invalid signing key prevents startup', async () => {
  const config = readConfig({ ...BASE, ...GITLAB, SLIPWAY_SIGNING_KEY: 'bm90IGEga2V5' })
  await expect(
    serve(
      config,
      jsonLog(() => undefined),
    ),
  ).rejects.toThrow('signing-key')
})

test('the app serves on a real port, survives an unreachable forge, and stops', async () => {
  const lines: string[] = []
  const config = readConfig({ ...BASE, ...GITLAB, SLIPWAY_SIGNING_KEY: await newSigningKey() })
  const serving = await serve(
    config,
    jsonLog((line) => lines.push(line), secretsOf(config)),
  )
  try {
    const second = serve(
      { ...config, listen: serving.address },
      jsonLog(() => undefined, []),
    )
    await expect(second).rejects.toMatchObject({ code: 'app.listen', what: expect.stringContaining('EADDRINUSE') })
    const url = `http://127.0.0.1:${serving.address.port}`
    const health = await fetch(`${url}/healthz`)
    expect([health.status, await health.json()]).toMatchObject([200, { ok: true }])
    const hook = await fetch(`${url}/webhooks/gitlab`, {
      method: 'POST',
      headers: { 'x-gitlab-token': 'wrong', 'x-gitlab-event': 'Push Hook' },
      body: '{}',
    })
    expect(hook.status).toBe(401)
    const enroll = await fetch(`${url}/runner/v1/enroll`, { method: 'POST', body: '{}' })
    expect([enroll.status, await enroll.json()]).toMatchObject([401, { problem: { code: 'token.refused' } }])
  } finally {
    await serving.stop()
  }
  expect(lines.at(-1)).toContain('"message":"stopped"')
  expect(lines.join('')).not.toContain(SECRET)
  expect(lines.join('')).not.toContain('glpat-')
})

test('serves a renewed certificate without a restart, once both files are complete', async () => {
  const [old, next] = [await createCa('old.test', Date.now()), await createCa('new.test', Date.now())]
  const files = { certificate: join(folder, 'tls.pem'), key: join(folder, 'tls.key') }
  const server = createServer({ cert: old.pem, key: old.keyPem }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const lines: string[] = []
  const look = certificateReloader(
    server,
    { certificate: old.pem, key: old.keyPem, files },
    jsonLog((line) => lines.push(line)),
  )
  const served = async (certificate: string, key: string): Promise<unknown> => {
    writeFileSync(files.certificate, certificate)
    writeFileSync(files.key, key)
    look()
    const socket = connect({ ...(server.address() as AddressInfo), host: '127.0.0.1', rejectUnauthorized: false })
    await once(socket, 'secureConnect')
    const { subject } = socket.getPeerCertificate()
    socket.destroy()
    return subject.CN
  }
  try {
    expect(await served(next.pem, old.keyPem)).toBe('old.test')
    expect(await served('', next.keyPem)).toBe('old.test')
    expect(await served(next.pem.slice(0, 200), next.keyPem)).toBe('old.test')
    expect(await served(next.pem, next.keyPem)).toBe('new.test')
  } finally {
    server.close()
  }
  expect(lines.at(-1)).toContain('certificate renewed')
  expect(lines.join('')).not.toContain('PRIVATE KEY')
})

test('the log redacts secrets anywhere in a line', () => {
  const lines: string[] = []
  const log = jsonLog((line) => lines.push(line), ['a very special secret'])
  log.error('calling with a very special secret', {
    error: new Error('PVEAPIToken=root@pam!x=1234-5678 was refused'),
    nested: { list: ['ghs_0123456789012345678901234567890123456789'] },
  })
  expect(lines.join('')).not.toMatch(/special|1234-5678|ghs_0/)
  expect(JSON.parse(lines[0]!)).toMatchObject({ level: 'error', message: 'calling with [secret]' })
})

test('a log line is one JSON object, however long its fields are', () => {
  const lines: string[] = []
  const log = jsonLog((line) => lines.push(line))
  log.warn('x'.repeat(20_000), { what: 'y'.repeat(20_000), at: 'z' })
  log.warn('many', { list: Array.from({ length: 100 }, () => 'y'.repeat(1_000)) })
  expect(lines.map((line) => [line.length <= 16_001, line.endsWith('\n')])).toEqual([
    [true, true],
    [true, true],
  ])
  expect(lines.map((line) => JSON.parse(line) as object)).toMatchObject([{ level: 'warn' }, { message: 'many' }])
})

describe('the database setting', () => {
  const settings = { ...BASE, ...GITLAB, SLIPWAY_SIGNING_KEY: 'key', SLIPWAY_DATABASE: '' }

  test('can come from a file, and its password and the tokens count as secrets', () => {
    const url = 'postgres://app:canary%2Fword@db.example/app'
    const [adminToken, metricsToken] = ['a'.repeat(32), 'm'.repeat(32)]
    writeFileSync(join(folder, 'database-url'), `${url}\n`)
    const config = readConfig({
      ...settings,
      SLIPWAY_DATABASE_FILE: join(folder, 'database-url'),
      SLIPWAY_ADMIN_TOKEN: adminToken,
      SLIPWAY_METRICS_TOKEN: metricsToken,
    })
    expect(config).toMatchObject({ database: url, adminToken, metricsToken })
    expect(secretsOf(config)).toEqual(
      expect.arrayContaining(['canary%2Fword', 'canary/word', adminToken, metricsToken]),
    )
  })

  test.each(['mysql://app:canary@db/app', ...['/', '#', '?'].map((mark) => `postgres://app:12${mark}canary@db/app`)])(
    'rejects %s without quoting it',
    (SLIPWAY_DATABASE) => {
      const what = problemOf({ ...settings, SLIPWAY_DATABASE })
      expect(what).toContain('SLIPWAY_DATABASE: is ')
      expect(what).not.toContain('canary')
    },
  )
})

test('rejects a short admin token and an empty metrics token file', () => {
  writeFileSync(join(folder, 'empty'), '\n')
  const what = problemOf({ SLIPWAY_ADMIN_TOKEN: 'short', SLIPWAY_METRICS_TOKEN_FILE: join(folder, 'empty') })
  expect(what).toContain('SLIPWAY_ADMIN_TOKEN: must have at least 32')
  expect(what).toContain('SLIPWAY_METRICS_TOKEN_FILE: is empty')
})
