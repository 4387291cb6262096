import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import {
  type ClusterDocument,
  type DeployKeysDocument,
  type FactsDocument,
  keys,
} from '../../../src/app/state/documents.ts'
import { noFacts } from '../../../src/core/model/facts.ts'
import { deployKeyTitle } from '../../../src/core/rotation/deploy-key.ts'
import { newSigningKey } from '../../../src/secrets/signing.ts'
import { sqliteStore } from '../../../src/store/sqlite.ts'
import { slipway, temporaryRepository } from './console.ts'

const REPO = { forge: 'github', id: '7' } as const
const FINGERPRINT = 'SHA256:abcdefghijklmnopqrstuvwxyz0123456789ABCDEFG'
const SINCE = '2026-01-01T00:00:00.000Z'

describe('keys of clusters from the command line', () => {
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
    store.close()
    environment = {
      SLIPWAY_SIGNING_KEY: await newSigningKey(),
      SLIPWAY_DATABASE: database,
      SLIPWAY_PUBLIC_URL: 'http://127.0.0.1:1',
      // Nothing is asked of the forge by what is done here.
      SLIPWAY_GITLAB_URL: 'http://127.0.0.1:1',
      SLIPWAY_GITLAB_TOKEN: 'glpat-not-a-real-token',
      SLIPWAY_GITLAB_WEBHOOK_SECRET: 'a webhook secret for tests only',
      SLIPWAY_GITLAB_KNOWN_HOSTS:
        'forge.test ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIB9mO3OLZwsm6Cn9Hc9gIJPJLzqPzzkqCkSNzAcEyyJ9',
    }
  })
  afterAll(() => place[Symbol.dispose]())

  const run = (...argv: readonly string[]) => slipway(place.folder, argv, { environment })

  test('what exists is listed with its age, and what is due ends with 2', async () => {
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
    expect((await run('keys', 'status', 'other')).out).toContain('no key')
  })

  test('taking a key away says what breaks, and does nothing without the right letters', async () => {
    const warned = await run('keys', 'revoke', 'home')
    expect(warned.status).toBe(2)
    expect(warned.out).toContain('home cannot sync from its repository until the new key is delivered')
    expect(warned.out).toContain('slipway keys revoke home --confirm abcdefgh')
    const wrong = await run('keys', 'revoke', 'home', '--confirm', 'zzzzzzzz')
    expect(wrong).toMatchObject({ status: 2 })
    expect(wrong.out).toContain('zzzzzzzz is not the key that it uses now')
    expect((await run('keys', 'status')).out).not.toContain('being replaced')
  })

  test('a rotation is asked for once, and the board says how far it is', async () => {
    expect((await run('keys', 'rotate', 'home')).out).toContain('✔ home gets a new deploy key.')
    expect((await run('keys', 'rotate', 'home')).out).toContain('✔ home is getting a new deploy key already.')
    expect((await run('keys', 'status')).out).toContain('home: its deploy key is being replaced, asked')
    const unknown = await run('keys', 'rotate', 'nowhere')
    expect(unknown.status).toBe(1)
    expect(unknown.err).toContain('the app knows no cluster "nowhere"')
    const secrets = await run('keys', 'rotate', 'home', '--secrets')
    expect(secrets.status).toBe(1)
    expect(secrets.err).toContain('home has no age identity')
  })

  test('without an app, it is said where to run this, and what to do instead', async () => {
    const rotate = await slipway(place.folder, ['keys', 'rotate', 'home'])
    expect(rotate.err).toContain('rotation.nothing-named')
    const revoke = await slipway(place.folder, ['keys', 'revoke', 'home'])
    expect(revoke.err).toContain('remove the key at the forge, then run slipway keys rotate home')
  })

  test('a key that the forge could not be asked to remove is not said to be taken away', async () => {
    const revoked = await run('keys', 'revoke', 'home', '--confirm', 'abcdefgh')
    expect(revoked.status).toBe(1)
    expect(revoked.out).toMatch(new RegExp(`^✖ ${FINGERPRINT} still works: .*github`))
    expect(revoked.out).not.toContain('✔')
    const json = await run('--json', 'keys', 'revoke', 'home', '--confirm', 'abcdefgh')
    expect(json.status).toBe(1)
    expect(JSON.parse(json.out)).toMatchObject({ revoked: false, problem: { what: expect.stringContaining('github') } })
  })
})
