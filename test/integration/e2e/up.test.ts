import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { FILE, REPOSITORY, siteWithApp } from '../../e2e/environment.ts'
import { appStory } from '../app-story.ts'
import { upMode } from '../../support/up-mode.ts'
import { slipway } from '../../unit/cli/console.ts'
import { selectForges } from '../../support/breadth.ts'

appStory('up', 'github', upMode)

test.each(selectForges('gitlab'))('up resumes a job after a restart, and the CLI finds it, on %s', async (forge) => {
  await using site = await siteWithApp({ forge }, upMode)
  const cli = (...argv: readonly string[]) => slipway(site.folder, [...argv, '--json'])
  expect(await cli('up')).toMatchObject({ status: 1, json: [{ problems: [{ code: 'runner.busy' }] }] })

  const pull = await site.mergedPullRequest({ [FILE]: site.spec })
  await site.until('the job to start', () => (site.effects().vmsMade > 0 ? true : undefined))
  await site.serving.stop()
  expect(site.effects().joins).toBeLessThan(2)
  await site.serving.start()
  const comment = await site.run(pull)
  expect(comment).toContain('### `home`: done')
  expect(site.effects()).toEqual({ inits: 1, joins: 2, vmsMade: 3 })
  expect(await site.forge.lastDeliveries()).toEqual([])
  expect((await site.forge.deployKeys(REPOSITORY)).filter(({ title }) => title.includes('runner'))).toHaveLength(1)

  expect(comment).not.toMatch(/localhost|\/runs\//)
  const job = /`slipway logs ([\w-]+)`/.exec(comment)![1]!
  expect((await cli('logs', job)).json).toMatchObject([{ job, log: expect.stringContaining('cp-1') }])
  expect((await cli('logs')).json).toMatchObject([{ job }])
  expect((await cli('runner', 'list')).json).toMatchObject([{ runners: [{ id: 'up' }] }])
  expect((await cli('keys', 'status')).json).toMatchObject([{ clusters: [{ cluster: 'home' }] }])
  expect((await cli('keys', 'rotate', 'home')).json).toEqual([{ cluster: 'home', asked: 'started' }])
  const token = join(site.folder, 'token')
  const settings = readFileSync(join(site.folder, 'state/up.env'), 'utf8')
  writeFileSync(token, /ADMIN_TOKEN="(.*)"/.exec(settings)![1]!)
  expect((await cli('status', '--admin-url', site.serving.url, '--admin-token-file', token)).json).toMatchObject([
    { clusters: [{ job: { state: 'succeeded' } }] },
  ])
  const logs = site.logs.join('\n')
  expect(logs).not.toContain(readFileSync(token, 'utf8'))
  expect(logs).not.toContain(site.appSecrets['forge token'])
})
