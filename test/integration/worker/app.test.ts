import { createPrivateKey, generateKeyPairSync } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { expect, test } from 'vitest'
import { newSigningKey } from '../../../src/secrets/signing.ts'
import { FILE, REPOSITORY, siteWithApp } from '../../e2e/environment.ts'
import { appStory } from '../app-story.ts'
import { collectedLog } from '../../support/collected-log.ts'
import { slipway } from '../../unit/cli/console.ts'
import { useWorkerd } from './workerd.ts'
import { selectForges } from '../../support/breadth.ts'

const startWorkerd = useWorkerd()

appStory('Cloudflare Worker', 'github', (settings, log) => {
  const key = settings['SLIPWAY_GITHUB_PRIVATE_KEY']
  // The format in which GitHub issues keys.
  const pkcs1 = key && String(createPrivateKey(key).export({ type: 'pkcs1', format: 'pem' }))
  return startWorkerd({ ...settings, ...(pkcs1 && { SLIPWAY_GITHUB_PRIVATE_KEY: pkcs1 }) }, log)
})

test.each(selectForges('gitlab'))('finishes a job on %s although workerd is killed during it', async (forge) => {
  let adminToken = ''
  let notifications = 0
  await using slack = createServer((_, response) => response.end(String((notifications += 1)))).listen(0, '127.0.0.1')
  await once(slack, 'listening')
  const SLIPWAY_NOTIFY_SLACK_URL = `http://127.0.0.1:${(slack.address() as AddressInfo).port}/hook`
  await using site = await siteWithApp({ forge }, (settings, log) => {
    adminToken = settings['SLIPWAY_ADMIN_TOKEN']!
    return startWorkerd({ ...settings, SLIPWAY_NOTIFY_SLACK_URL }, log, 'metered-object.ts')
  })
  const workerd = site.serving
  site.startRunner()
  const pull = await site.mergedPullRequest({ [FILE]: site.spec })
  await site.until('the job to start', () => (site.effects().vmsMade > 0 ? true : undefined))
  const before = await workerd.usage()
  expect(site.effects().joins).toBeLessThan(2)
  await workerd.restart()

  expect(await site.run(pull)).toContain('### `home`: done')
  expect(site.effects()).toEqual({ inits: 1, joins: 2, vmsMade: 3 })
  expect((await site.forge.comments(REPOSITORY, pull.number)).filter(({ byApp }) => byApp)).toHaveLength(2)
  await expect.poll(() => notifications).toBeGreaterThan(0)
  for (const { mostSubrequests } of [before, await workerd.usage()]) expect(mostSubrequests).toBeLessThanOrEqual(45)
  expect(site.logs.filter((line) => line.includes('resumed the stored work'))).toHaveLength(1)
  for (const secret of Object.values(site.appSecrets)) expect(site.logs.join('\n')).not.toContain(secret)

  const environment = { SLIPWAY_ADMIN_TOKEN: adminToken }
  for (const [command, shown] of [
    ['runner list', 'closet'],
    ['keys status', 'home'],
  ] as const) {
    const { status, out } = await slipway(tmpdir(), [...command.split(' '), '--admin-url', workerd.url], {
      environment,
    })
    expect({ status, out }).toEqual({ status: 0, out: expect.stringContaining(shown) })
  }
  expect((await fetch(`${workerd.url}/admin/v1/list-runners`, { method: 'POST', body: '{}' })).status).toBe(401)
})

test('responds with 503 until the settings are valid, and resumes the work once for each deployment', async () => {
  const { log, lines } = collectedLog()
  await using workerd = await startWorkerd({}, log)
  const status = async (path: string) => (await fetch(`${workerd.url}${path}`)).status
  const logged = (text: string) => lines.filter((line) => line.includes(text)).length
  expect(await status('/healthz')).toBe(503)
  await expect.poll(() => logged('SLIPWAY_SIGNING_KEY: is not set')).toBe(1)

  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 })
  const settings = {
    SLIPWAY_PUBLIC_URL: workerd.url,
    SLIPWAY_SIGNING_KEY: await newSigningKey(),
    SLIPWAY_METRICS_TOKEN: crypto.randomUUID(),
    SLIPWAY_DASHBOARD_TOKEN: crypto.randomUUID(),
    SLIPWAY_GITHUB_APP_ID: 42,
    // The Worker itself, which responds with 404.
    SLIPWAY_GITHUB_API_URL: `${workerd.url}/github`,
    SLIPWAY_GITHUB_PRIVATE_KEY: String(privateKey.export({ type: 'pkcs1', format: 'pem' })),
    SLIPWAY_GITHUB_WEBHOOK_SECRET: crypto.randomUUID(),
  }
  for (const deployments of [1, 2]) {
    await workerd.restart(settings)
    expect([await status('/healthz'), await status('/metrics'), await status('/sign-in')]).toEqual([200, 401, 200])
    await expect.poll(() => logged('resumed the stored work')).toBe(deployments)
  }
})
