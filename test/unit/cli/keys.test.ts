import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { once } from 'node:events'
import { copyFileSync } from 'node:fs'
import { join } from 'node:path'
import { getRequestListener } from '@hono/node-server'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import {
  type ClusterDocument,
  type DeployKeysDocument,
  type FactsDocument,
  keys,
} from '../../../src/app/state/documents.ts'
import { noFacts } from '../../../src/core/model/facts.ts'
import { deployKeyTitle } from '../../../src/core/rotation/deploy-key.ts'
import { readConfig } from '../../../src/entry/config.ts'
import { type BuiltApp, openApp } from '../../../src/entry/node.ts'
import { buildHandler } from '../../../src/http/handler.ts'
import { newSigningKey } from '../../../src/secrets/signing.ts'
import { sqliteStore } from '../../../src/store/sqlite.ts'
import { collectedLog } from '../../support/collected-log.ts'
import { slipway, temporaryRepository } from './console.ts'

const REPO = { forge: 'github', id: '7' } as const
const FINGERPRINT = 'SHA256:abcdefghijklmnopqrstuvwxyz0123456789ABCDEFG'
const SINCE = '2026-01-01T00:00:00.000Z'

const ADMIN_TOKEN = '0123456789abcdef0123456789abcdef'

/** Every command runs on a database file and, through the admin API, on a copy of it. */
describe('slipway keys', () => {
  let remote: BuiltApp
  let server: Server
  let place: ReturnType<typeof temporaryRepository>
  let environment: Record<string, string>

  beforeAll(async () => {
    place = temporaryRepository()
    const database = join(place.folder, 'app.sqlite')
    const store = sqliteStore(database)
    const put = (key: string, value: unknown) => store.put(key, value, undefined)
    const cluster: ClusterDocument = {
      repo: REPO,
      cluster: 'home',
      wanted: { commit: 'a'.repeat(40), specBlob: 'b', asked: 1 },
      fence: 1,
      orphaned: false,
    }
    const deployKey = { fingerprint: FINGERPRINT, registered: true }
    const facts: FactsDocument = {
      facts: { ...noFacts('home'), gitops: { engine: 'flux', deployKey } },
      hash: 'h',
      runner: 'closet',
      receivedAt: SINCE,
    }
    const recorded: DeployKeysDocument = {
      repo: REPO,
      cluster: 'home',
      keys: [
        {
          id: '11',
          title: deployKeyTitle('home', FINGERPRINT),
          publicKey: 'ssh-ed25519 AAAA',
          fingerprint: FINGERPRINT,
          registeredAt: SINCE,
        },
      ],
    }
    await put(keys.cluster(REPO, 'home'), cluster)
    await put(keys.facts(REPO, 'home'), facts)
    await put(keys.deployKeys(REPO, 'home'), recorded)
    await put(keys.policy(REPO), { repo: REPO, rotation: { deployKeys: '90d' } })
    const gitKey = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIB9mO3OLZwsm6Cn9Hc9gIJPJLzqPzzkqCkSNzAcEyyJ9'
    await put(keys.runner('closet'), {
      id: 'closet',
      name: 'closet',
      signingKey: 'AAAA',
      gitKey,
      repositories: [REPO],
      enrolledAt: SINCE,
    })
    await put(keys.ownToken('gitlab'), {
      forge: 'gitlab',
      token: { name: 'slipway', createdAt: SINCE, expiresAt: '2026-06-01T00:00:00.000Z' },
    })
    await put(`${keys.logs('j1')}00000001`, { text: 'cp-1 joined\n' })
    store.close()
    environment = {
      SLIPWAY_SIGNING_KEY: await newSigningKey(),
      SLIPWAY_DATABASE: database,
      SLIPWAY_PUBLIC_URL: 'http://127.0.0.1:1',
      // These commands do not contact the forge.
      SLIPWAY_GITLAB_URL: 'http://127.0.0.1:1',
      SLIPWAY_GITLAB_TOKEN: 'glpat-not-a-real-token',
      SLIPWAY_GITLAB_WEBHOOK_SECRET: 'a webhook secret for tests only',
      SLIPWAY_GITLAB_KNOWN_HOSTS:
        'forge.test ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIB9mO3OLZwsm6Cn9Hc9gIJPJLzqPzzkqCkSNzAcEyyJ9',
    }
    const copy = join(place.folder, 'copy.sqlite')
    copyFileSync(database, copy)
    remote = await openApp(readConfig({ ...environment, SLIPWAY_DATABASE: copy }), collectedLog().log)
    const listener = getRequestListener(buildHandler(remote.app, { adminToken: ADMIN_TOKEN }).fetch)
    server = createServer((request, response) => void listener(request, response)).listen(0, '127.0.0.1')
    await once(server, 'listening')
  })
  afterAll(async () => {
    await server[Symbol.asyncDispose]()
    await remote.close()
    place[Symbol.dispose]()
  })

  /** Asserts that both ways give the same output. Without `--admin-url`, the app's own log is on standard error. */
  async function run(...argv: readonly string[]) {
    const direct = await slipway(place.folder, [...argv, '--database', 'app.sqlite'], { environment })
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    const overHttp = await slipway(place.folder, argv, {
      environment: { SLIPWAY_ADMIN_URL: url, SLIPWAY_ADMIN_TOKEN: ADMIN_TOKEN },
    })
    expect(overHttp).toEqual({ ...direct, err: direct.err.replaceAll(/^\{"at".*\n/gm, '') })
    return direct
  }

  test.each([
    [['status'], 0],
    [['logs', 'j1'], 0],
    [['logs', 'j2'], 1],
    [['runner', 'list'], 0],
    [['runner', 'revoke', 'shed'], 1],
    [['token', 'create'], 1],
  ])('%j prints the same through the admin API', async (argv, status) => {
    expect((await run(...argv)).status).toBe(status)
    expect((await run(...argv, '--json')).status).toBe(status)
  })

  test('lists keys with their age and exits with 2 if one is due', async () => {
    const shown = await run('keys', 'status')
    expect(shown.status).toBe(2)
    expect(shown.out).toMatch(
      new RegExp(`home +deploy key +${FINGERPRINT} +in use +\\d+ days old, overdue by \\d+ days`),
    )
    expect(shown.out).toMatch(/the app itself +token for gitlab +slipway +in use +\d+ days old, overdue by \d+ days/)
    expect(shown.out).toMatch(/runner closet +Git key +SHA256:\S+ +in use +\d+ days old, rotated by enrolling again/)
    const json = JSON.parse((await run('--json', 'keys', 'status', 'home')).out) as { clusters: object[] }
    expect(json.clusters).toMatchObject([
      { cluster: 'home', keys: [{ key: FINGERPRINT, since: SINCE, due: '2026-04-01T00:00:00.000Z' }] },
    ])
    expect((await run('keys', 'status', 'other')).out).toContain('No keys found')
  })

  test('revoke lists the effects and does nothing without the right code', async () => {
    const warned = await run('keys', 'revoke', 'home')
    expect(warned.status).toBe(2)
    expect(warned.out).toContain('home cannot sync from its repository until the new key is delivered')
    expect(warned.out).toContain('slipway keys revoke home --confirm abcdefgh')
    const wrong = await run('keys', 'revoke', 'home', '--confirm', 'zzzzzzzz')
    expect(wrong).toMatchObject({ status: 2 })
    expect(wrong.out).toContain('zzzzzzzz does not match the key in use')
    expect((await run('keys', 'status')).out).not.toContain('rotating the')
  })

  test('rotate starts one rotation, and status shows its progress', async () => {
    expect((await run('keys', 'rotate', 'home')).out).toContain('✔ Started rotating the deploy key of home.')
    expect((await run('keys', 'rotate', 'home')).out).toContain('✔ The deploy key of home is already being rotated.')
    expect((await run('keys', 'status')).out).toContain('home: rotating the deploy key (state: asked)')
    const unknown = await run('keys', 'rotate', 'nowhere')
    expect(unknown.status).toBe(1)
    expect(unknown.err).toContain('cluster "nowhere" not found')
    for (const flag of ['--age-key', '--secrets']) {
      const ageKey = await run('keys', 'rotate', 'home', flag)
      expect(ageKey.status).toBe(1)
      expect(ageKey.err).toContain('no runner has reported an age key for home')
    }
  })

  test('rotate removes a named age key only with --age-key, from an engine of the user', async () => {
    const recipient = `age1${'q'.repeat(58)}`
    expect((await run('keys', 'rotate', 'home', '--remove', recipient)).err).toContain('--remove needs --age-key')
    const built = await run('keys', 'rotate', 'home', '--age-key', '--remove', recipient)
    expect(built.err).toContain('home has no engine of your own')
    const mistaken = await run('keys', 'rotate', 'home', '--secrets', '--remove', 'AGE-SECRET-KEY-1QQQ')
    expect(mistaken.status).toBe(1)
    expect(mistaken.err).not.toContain('1QQQ')
  })

  test('explains the alternatives when there is no app', async () => {
    const rotate = await slipway(place.folder, ['keys', 'rotate', 'home'])
    expect(rotate.err).toContain('rotation.nothing-named')
    const revoke = await slipway(place.folder, ['keys', 'revoke', 'home'])
    expect(revoke.err).toContain("remove the key in the repository's settings, then run slipway keys rotate home")
  })

  test('does not report a key as revoked if the forge was unreachable', async () => {
    const revoked = await run('keys', 'revoke', 'home', '--confirm', 'abcdefgh')
    expect(revoked.status).toBe(1)
    expect(revoked.out).toMatch(new RegExp(`^✖ ${FINGERPRINT} still works: .*github`))
    expect(revoked.out).not.toContain('✔')
    const json = await run('--json', 'keys', 'revoke', 'home', '--confirm', 'abcdefgh')
    expect(json.status).toBe(1)
    expect(JSON.parse(json.out)).toMatchObject({ revoked: false, problem: { what: expect.stringContaining('github') } })
  })
})
