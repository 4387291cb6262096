import { chmodSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { simGitlab } from '../../../sim/gitlab/server.ts'
import { freePort } from '../../support/free-port.ts'
import { startUp } from '../../support/running-up.ts'
import { slipway, temporaryRepository } from './console.ts'

const GITLAB = {
  SLIPWAY_GITLAB_URL: 'http://127.0.0.1:1',
  SLIPWAY_GITLAB_TOKEN: 'token',
  SLIPWAY_GITLAB_KNOWN_HOSTS: 'x',
}

function configure(folder: string, repositories: string): void {
  writeFileSync(join(folder, 'runner.yaml'), `state: .slipway\nrepositories: [${repositories}]\n`, { mode: 0o600 })
}

test('up rejects settings that are missing, exposed or supplied by a branch', async () => {
  using place = temporaryRepository()
  const problem = async (environment: Readonly<Record<string, string>> = {}): Promise<unknown> =>
    (await slipway(place.folder, ['up', '--json'], { environment })).json[0]?.['problems']
  const matching = (code: string, text: string): object => [{ code, what: expect.stringContaining(text) }]
  configure(place.folder, '')
  expect(await problem()).toMatchObject(matching('runner.config', 'no repository'))
  configure(place.folder, 'house/homelab')
  expect(await problem()).toMatchObject([{ code: 'app.settings', remedy: expect.stringContaining('slipway setup') }])
  expect(await problem({ ...GITLAB, SLIPWAY_LISTEN: '192.0.2.1:0' })).toMatchObject(
    matching('app.settings', 'not a loopback address'),
  )
  for (const address of ['8081', 'nuc.lan:8081', '127.0.0.1:0', '127.0.0.1:70000', '300.0.0.1:8081'])
    expect(await problem({ ...GITLAB, SLIPWAY_DASHBOARD_LISTEN: address })).toMatchObject(
      matching('app.settings', 'SLIPWAY_DASHBOARD_LISTEN: is not an IP address'),
    )
  for (const address of ['0.0.0.0:8081', ':8081', '[::]:8081', '127.0.0.1:8081', '[::1]:8081'])
    expect(await problem({ ...GITLAB, SLIPWAY_DASHBOARD_LISTEN: address })).toMatchObject(
      matching('app.settings', 'SLIPWAY_PUBLIC_URL: is not set, and comments cannot link'),
    )
  const file = join(place.folder, '.slipway/up.env')
  mkdirSync(join(place.folder, '.slipway'), { recursive: true })
  writeFileSync(file, '')
  chmodSync(file, 0o644)
  expect(await problem()).toMatchObject(matching('app.settings-file', 'other users'))
  chmodSync(file, 0o600)
  place.git('add', '.slipway/up.env')
  expect(await problem()).toMatchObject(matching('app.settings-file', 'tracked by Git'))
})

test('up enrolls for each repository once, follows its default branch, and enrolls again if the app has lost the record', async () => {
  await using forge = await simGitlab()
  using place = temporaryRepository()
  for (const name of ['house/one', 'house/two']) await forge.createRepo(name, { 'README.md': '' })
  const credentials = await forge.credentials()
  if (credentials.kind !== 'gitlab') throw new Error('not GitLab')
  const run = async (more = {}): Promise<string> => {
    const up = await startUp(place.folder, {
      SLIPWAY_GITLAB_URL: credentials.url,
      SLIPWAY_GITLAB_TOKEN: credentials.token,
      SLIPWAY_GITLAB_KNOWN_HOSTS: forge.knownHosts.trim(),
      ...more,
    })
    return (await up.stop()).out
  }
  const enrollments = async (): Promise<number> => (await run()).split('runner enrolled').length - 1
  configure(place.folder, 'house/one')
  expect(await enrollments()).toBe(1)
  configure(place.folder, 'house/one, House/Two')
  expect(await enrollments()).toBe(1)
  // As if the branch had been renamed since.
  const identityFile = join(place.folder, '.slipway/identity.json')
  const identity = readFileSync(identityFile, 'utf8')
  writeFileSync(identityFile, identity.replace('"main"', '"master"'))
  expect(await run({ SLIPWAY_GITLAB_TOKEN: 'revoked' })).toContain('cannot check whether a default branch has changed')
  expect(readFileSync(identityFile, 'utf8')).toContain('"master"')
  expect(await enrollments()).toBe(0)
  expect(readFileSync(identityFile, 'utf8')).toBe(identity)
  expect(await forge.deployKeys('house/two')).toMatchObject([{ title: 'slipway runner up', readOnly: true }])

  rmSync(join(place.folder, '.slipway/app/slipway.sqlite'))
  expect(await run({ SLIPWAY_DEPLOY_KEYS: 'manual' })).toMatch(/add the deploy key .* ssh-ed25519 AAAA\S{60}/)
  configure(place.folder, 'house/none')
  await expect(run()).rejects.toThrow('app.repository-unknown')
})

test('up serves the dashboard, and nothing else, on a second address', async () => {
  await using forge = await simGitlab()
  using place = temporaryRepository()
  await forge.createRepo('house/one', { 'README.md': '' })
  const credentials = await forge.credentials()
  if (credentials.kind !== 'gitlab') throw new Error('not GitLab')
  configure(place.folder, 'house/one')
  const address = `127.0.0.1:${await freePort()}`
  const url = `http://${address}`
  const settings = {
    SLIPWAY_GITLAB_URL: credentials.url,
    SLIPWAY_GITLAB_TOKEN: credentials.token,
    SLIPWAY_GITLAB_KNOWN_HOSTS: forge.knownHosts.trim(),
    SLIPWAY_DASHBOARD_LISTEN: address,
    SLIPWAY_PUBLIC_URL: url,
  }
  await expect(startUp(place.folder, { ...settings, SLIPWAY_LISTEN: address })).rejects.toThrow(
    /SLIPWAY_DASHBOARD_LISTEN.*app\.listen|app\.listen.*SLIPWAY_DASHBOARD_LISTEN/s,
  )
  const empty = join(place.folder, 'empty')
  writeFileSync(empty, '')
  await expect(startUp(place.folder, { ...settings, SLIPWAY_DASHBOARD_TOKEN_FILE: empty })).rejects.toThrow(
    'no way to sign in',
  )

  await using up = await startUp(place.folder, settings)
  expect(up.output()).toContain(`the dashboard is at ${url}`)
  expect(up.output()).toContain('plain HTTP')
  const secret = (name: string): string => readFileSync(join(place.folder, '.slipway/app', name), 'utf8')
  const request = (path: string, init: RequestInit = {}): Promise<Response> =>
    fetch(`${url}${path}`, { redirect: 'manual', ...init })
  const authorization = `Bearer ${secret('admin-token')}`
  for (const path of ['/admin/v1/status', '/runner/v1/poll', '/webhooks/gitlab'])
    expect([path, (await request(path, { method: 'POST', headers: { authorization } })).status]).toEqual([path, 404])
  for (const path of ['/metrics', '/healthz']) expect([path, (await request(path)).status]).toEqual([path, 404])

  expect((await request('/runners')).status).toBe(303)
  const body = new URLSearchParams({ token: secret('dashboard-token') })
  const cookie = (await request('/sign-in', { method: 'POST', body })).headers.get('set-cookie') ?? ''
  // A browser would drop a `Secure` cookie that arrives over plain HTTP.
  expect(cookie).toMatch(/; HttpOnly; SameSite=Lax$/)
  expect((await request('/runners', { headers: { cookie: cookie.split(';')[0]! } })).status).toBe(200)
})
