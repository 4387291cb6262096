import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseEnv } from 'node:util'
import { expect, onTestFinished, test, vi } from 'vitest'
import { simWorld } from '../../../sim/lan-world/world.ts'
import { GUIDE_TOKEN } from '../../../sim/proxmox/guide-token.ts'
import { collectedLog } from '../../support/collected-log.ts'
import { BOT_SCOPES, startGitea } from '../../support/gitea-server.ts'
import { privateCa } from '../../support/private-ca.ts'
import { slipway, temporaryRepository } from '../../unit/cli/console.ts'
import { useWorkerd } from '../worker/workerd.ts'

const startWorkerd = useWorkerd()

test('a Worker with the settings from setup plans a pull request on Gitea, and rejects a private CA', async () => {
  const { log, lines } = collectedLog()
  await using gitea = await startGitea()
  await using workerd = await startWorkerd({}, log)
  const world = await simWorld({ proxmox: { tokens: [GUIDE_TOKEN] } })
  onTestFinished(() => world.close())
  const ada = await gitea.createUser('ada')
  const bot = await gitea.createUser('slipway', BOT_SCOPES)
  await gitea.api(ada, 'POST', '/user/repos', { name: 'homelab', private: true, auto_init: true })
  await gitea.api(ada, 'PUT', '/repos/ada/homelab/collaborators/slipway', { permission: 'admin' })

  using place = temporaryRepository(`${gitea.url}/ada/homelab.git`)
  const read = (path: string): string => readFileSync(join(place.folder, path), 'utf8')
  writeFileSync(join(place.folder, '.git/known_hosts'), gitea.knownHosts)
  const options = `--mode workers --public-url ${workerd.url} --forge gitea --forge-url ${gitea.url} --known-hosts .git/known_hosts
    --proxy ${world.lan.socksUrl} --proxmox-url ${world.proxmox.url} --fingerprint ${world.proxmox.fingerprint} --first-address 10.4.0.11/24`
  const environment = {
    SLIPWAY_GITEA_TOKEN: bot.token,
    SLIPWAY_PROXMOX_TOKEN: `${GUIDE_TOKEN.id}=${GUIDE_TOKEN.secret}`,
  }
  expect(await slipway(place.folder, ['setup', ...options.split(/\s+/)], { environment })).toMatchObject({
    status: 0,
    err: '',
  })
  const settings = parseEnv(read('.slipway/worker.env')) as Record<string, string>

  const { caFile } = privateCa(join(place.folder, '.git/tls'))
  await workerd.restart({ ...settings, SLIPWAY_GITEA_CA: readFileSync(caFile, 'utf8') })
  expect((await fetch(`${workerd.url}/healthz`)).status).toBe(503)
  await expect.poll(() => lines.join('\n')).toContain('trusts only public CAs')

  await workerd.restart(settings)
  const path = 'clusters/home/cluster.yaml'
  const content = Buffer.from(read(path)).toString('base64')
  await gitea.api(ada, 'POST', `/repos/ada/homelab/contents/${path}`, { content, new_branch: 'cluster' })
  await gitea.api(ada, 'POST', '/repos/ada/homelab/pulls', { title: 'Add a cluster', head: 'cluster', base: 'main' })
  const body: unknown = expect.stringContaining('a new cluster of 3 machines')
  await vi.waitFor(
    async () => expect(await gitea.api(ada, 'GET', '/repos/ada/homelab/issues/1/comments')).toMatchObject([{ body }]),
    { timeout: 120_000, interval: 500 },
  )
  expect(lines.join('\n')).not.toContain(bot.token)
}, 300_000)
