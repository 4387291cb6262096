import { chmodSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { simGitlab } from '../../../sim/gitlab/server.ts'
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
  const file = join(place.folder, '.slipway/up.env')
  mkdirSync(join(place.folder, '.slipway'), { recursive: true })
  writeFileSync(file, '')
  chmodSync(file, 0o644)
  expect(await problem()).toMatchObject(matching('app.settings-file', 'other users'))
  chmodSync(file, 0o600)
  place.git('add', '.slipway/up.env')
  expect(await problem()).toMatchObject(matching('app.settings-file', 'tracked by Git'))
})

test('up enrolls for each repository once, and again if the app has lost the record', async () => {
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
  expect([await enrollments(), await enrollments()]).toEqual([1, 0])
  expect(await forge.deployKeys('house/two')).toMatchObject([{ title: 'slipway runner up', readOnly: true }])

  rmSync(join(place.folder, '.slipway/app/slipway.sqlite'))
  expect(await run({ SLIPWAY_DEPLOY_KEYS: 'manual' })).toMatch(/add the deploy key .* ssh-ed25519 AAAA\S{60}/)
  configure(place.folder, 'house/none')
  await expect(run()).rejects.toThrow('app.repository-unknown')
})
