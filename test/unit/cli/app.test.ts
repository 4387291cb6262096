import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { scaledClock } from '../../../sim/clock.ts'
import type { SimForge } from '../../../sim/forge.ts'
import { simGithub } from '../../../sim/github/server.ts'
import { appEnvironment } from '../../support/app-environment.ts'
import { type Ran, slipway, temporaryRepository } from './console.ts'

const REPOSITORY = 'ada/homelab'
const ADMIN_TOKEN = 'admin-0123456789abcdef0123456789abcdef'
/** Generous, for heavily loaded machines. */
const PATIENCE_MS = 120_000

describe('the app and its runners from the command line', () => {
  let forge: SimForge
  let place: ReturnType<typeof temporaryRepository>
  let environment: Record<string, string>
  let serving: Promise<Ran>
  let app: string
  let said = ''
  const stopping = new AbortController()
  const secrets: string[] = []

  const until = async (what: string, look: () => boolean): Promise<void> => {
    const end = Date.now() + PATIENCE_MS
    while (!look()) {
      if (Date.now() > end) throw new Error(`waited for ${what}\n${said}`)
      await sleep(20)
    }
  }
  const run = async (argv: readonly string[], options: Parameters<typeof slipway>[2] = {}): Promise<Ran> => {
    const ran = await slipway(place.folder, argv, { environment, ...options })
    said += ran.out + ran.err
    return ran
  }

  beforeAll(async () => {
    forge = await simGithub({ seed: 7, clock: scaledClock(100) })
    await forge.createUser('ada')
    await forge.createRepo(REPOSITORY, { 'README.md': '# lab\n' })
    place = temporaryRepository()
    const told = await appEnvironment(forge, place.folder)
    environment = { ...told, SLIPWAY_ADMIN_TOKEN: ADMIN_TOKEN }
    secrets.push(
      told.SLIPWAY_SIGNING_KEY.split('\n')[1]!,
      told.SLIPWAY_GITHUB_PRIVATE_KEY.split('\n')[1]!,
      told.SLIPWAY_GITHUB_WEBHOOK_SECRET,
      ADMIN_TOKEN,
    )
    serving = slipway(place.folder, ['serve'], {
      environment,
      interrupted: stopping.signal,
      onOut: (text) => {
        said += text
      },
    })
    await until('the app', () => /"message":"listening"/.test(said))
    app = `http://127.0.0.1:${/"port":(\d+)/.exec(said)![1]!}`
    writeFileSync(
      join(place.folder, 'runner.yaml'),
      `app: ${app}\nstate: .slipway\nrepositories: [${REPOSITORY}]\nclusters: ['*']\n`,
      { mode: 0o600 },
    )
  })
  afterAll(async () => {
    stopping.abort()
    await serving
    await forge[Symbol.asyncDispose]()
    place[Symbol.dispose]()
  })

  test('reports all missing settings at once and does not start', async () => {
    const { status, err } = await slipway(place.folder, ['serve'], { environment: { SLIPWAY_LISTEN: 'nowhere' } })
    expect(status).toBe(1)
    for (const name of ['SLIPWAY_SIGNING_KEY', 'SLIPWAY_DATABASE', 'SLIPWAY_PUBLIC_URL', 'SLIPWAY_LISTEN'])
      expect(err).toContain(name)
  })

  test('a runner enrolls with a token from a file, from the environment or from standard input', async () => {
    const token = async (): Promise<string> => {
      const made = await run(['token', 'create', '--repo', REPOSITORY])
      expect(made.status).toBe(0)
      const [line] = made.out.split('\n')
      expect(made.out).toBe(`${line}\n`)
      expect(made.err).toContain('Valid until')
      // The token is shown once here and must appear nowhere else.
      said = said.replace(line!, '')
      secrets.push(line!)
      return line!
    }
    writeFileSync(join(place.folder, 'token'), `${await token()}\n`, { mode: 0o600 })
    const first = await run(['runner', 'enroll', '--name', 'closet', '--token-file', 'token'])
    expect(first.out).toMatch(new RegExp(`✔ closet is enrolled for:\n  main of ssh://\\S+/${REPOSITORY}.git\n`))
    expect(first.out).toMatch(/authorized_keys on existing hosts:\n {2}ssh-ed25519 AAAA/)
    expect(first.status).toBe(0)
    expect(await run(['runner', 'enroll', '--name', 'closet'], { input: await token() })).toMatchObject({ status: 0 })
    const variable = { ...environment, SLIPWAY_ENROLL_TOKEN: await token() }
    expect(await run(['runner', 'enroll', '--name', 'closet'], { environment: variable })).toMatchObject({ status: 0 })
    expect((await forge.deployKeys(REPOSITORY)).every(({ readOnly }) => readOnly)).toBe(true)
  })

  test('rejects a token without echoing it', async () => {
    const wrong = 'slw_0123456789012345678901'
    const { status, err } = await run(['runner', 'enroll', '--name', 'closet'], { input: wrong })
    expect(status).toBe(1)
    expect(err).toContain('token.refused')
    expect(err).not.toContain(wrong)
    expect((await run(['runner', 'enroll', '--name', 'closet'], { input: '' })).err).toContain('cli.token')
    const unknown = await run(['token', 'create', '--repo', 'ada/other'])
    expect(unknown.err).toContain(
      `the app has no access to repository "ada/other"; available repositories: ${REPOSITORY}`,
    )
    expect((await run(['token', 'create'])).err).toContain('token.repositories')
  })

  test('an enrolled runner polls until it is stopped', async () => {
    const stop = new AbortController()
    let out = ''
    const running = run(['runner', 'start'], {
      interrupted: stop.signal,
      onOut: (text) => {
        out += text
      },
    })
    await until('the runner', () => out.includes('is polling'))
    for (;;) {
      const { json } = await run(['runner', 'list', '--json'])
      const [runner] = json[0]!['runners'] as { readonly id: string; readonly lastSeen?: string }[]
      if (runner?.lastSeen !== undefined) break
      await sleep(50)
    }
    stop.abort()
    expect((await running).status).toBe(0)
    expect(out).toContain('runner closet is polling')
  })

  test('doctor reaches the app and reports what is missing', async () => {
    const { out, status } = await run(['doctor'])
    expect(out).toContain(`✔ app: ${app} is reachable`)
    expect(out).toContain('→ Create one with: slipway init')
    expect(status).toBe(1)
  })

  test('lists runners and rejects a revoked one', async () => {
    expect((await run(['runner', 'list'])).out).toMatch(/closet +github\/\d+ /)
    expect((await run(['runner', 'revoke', 'shed'])).err).toContain('Enrolled runners: closet.')
    expect(await run(['runner', 'revoke', 'closet'])).toMatchObject({ status: 0 })
    expect((await run(['runner', 'list'])).out).toContain('revoked 20')
    expect((await run(['runner', 'revoke', 'closet', '--json'])).json).toEqual([{ runner: 'closet', revoked: false }])
  })

  test("status reads the app's database and never creates one", async () => {
    expect((await run(['status', '--database', 'app.sqlite'])).out).toContain(
      "No matching clusters in the app's database.",
    )
    const { err, status } = await run(['runner', 'list', '--database', 'other.sqlite'])
    expect([status, err.includes('cli.database')]).toEqual([1, true])
    expect(() => readFileSync(join(place.folder, 'other.sqlite'))).toThrow('ENOENT')
    expect((await run(['logs', 'none', '--database', 'app.sqlite'])).err).toContain('cli.no-run')
  })

  test('the admin API creates a token that enrolls a runner, and revokes that runner', async () => {
    writeFileSync(join(place.folder, 'admin-token'), `${ADMIN_TOKEN}\n`)
    const remote = (...argv: string[]): Promise<Ran> =>
      run([...argv, '--admin-url', app, '--admin-token-file', 'admin-token'], { environment: {} })
    const { out } = await remote('token', 'create', '--repo', REPOSITORY)
    expect(await run(['runner', 'enroll', '--name', 'closet'], { input: out })).toMatchObject({ status: 0 })
    expect((await remote('runner', 'revoke', 'closet', '--json')).json).toEqual([{ runner: 'closet', revoked: true }])
  })

  test.each([
    ['admin.token', { SLIPWAY_ADMIN_TOKEN: '' }],
    ['admin.token', { SLIPWAY_ADMIN_TOKEN: `${ADMIN_TOKEN}\nmore` }],
    ['admin.unauthorized', { SLIPWAY_ADMIN_TOKEN: `${ADMIN_TOKEN}x` }],
    ['cli.setting', { SLIPWAY_ADMIN_TOKEN: '', SLIPWAY_ADMIN_TOKEN_FILE: ADMIN_TOKEN }],
    ['admin.url', { SLIPWAY_ADMIN_URL: 'slipway' }],
  ])('reports %s for invalid admin settings', async (code, settings) => {
    const { status, json } = await run(['runner', 'list', '--json'], {
      environment: { ...environment, SLIPWAY_ADMIN_URL: app, ...settings },
    })
    expect([status, json]).toMatchObject([1, [{ problems: [{ code }] }]])
  })

  test('reports a URL that is not the admin API, and a password on the command line', async () => {
    expect((await run(['status', '--admin-url', `${app}/other`])).err).toContain('admin.unreachable')
    const { err } = await run(['status', '--database', `postgres://app:${ADMIN_TOKEN}@${new URL(app).host}/app`])
    expect(err).toContain('process list')
  })

  test('no secret was printed', () => {
    expect(secrets).toHaveLength(7)
    expect(secrets.filter((secret) => secret.length < 16 || said.includes(secret))).toEqual([])
  })
})
