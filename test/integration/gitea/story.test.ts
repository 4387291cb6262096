import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import type { SimPullRequest } from '../../../sim/forge.ts'
import { FILE, REPOSITORY, serveInProcess, siteOnForge } from '../../e2e/environment.ts'
import { upMode } from '../../support/up-mode.ts'
import { useWorkerd } from '../worker/workerd.ts'
import { realGitea } from './driver.ts'
import { wideTest } from '../../support/breadth.ts'

// The forge is real, and the runner and the simulated Flux fetch from its SSH server. The machines are simulated.

const POLICY = `apiVersion: slipway.dev/v1alpha1
kind: Policy
spec:
  destroy: { approvals: 2, coolingOff: 0s }
`

const startWorkerd = useWorkerd()

const options = { allow: { destroys: 1, impact: 'data-loss' } }

describe('slipway up, which polls real Gitea', () => {
  let site: Awaited<ReturnType<typeof start>>
  let first: SimPullRequest
  const start = () => siteOnForge(realGitea, options, upMode)
  beforeAll(async () => {
    site = await start()
  })
  afterAll(() => site?.[Symbol.asyncDispose]())

  test('plans a pull request, commits its bundle and sets the status', async () => {
    first = await site.openPullRequest({ [FILE]: site.spec })
    expect(await site.plan(first)).toContain('a new cluster of 3 machines')
    const { headSha } = await site.forge.pull(REPOSITORY, first.number)
    const sync = await site.forge.readFile(REPOSITORY, headSha, 'clusters/home/gitops/flux-system/gotk-sync.yaml')
    expect(sync).toContain(`url: ${await site.forge.sshUrl(REPOSITORY)}`)
    expect(await site.forge.checks(REPOSITORY, headSha)).toMatchObject([{ name: 'slipway', state: 'success' }])
  })

  test('builds the cluster after the merge', async () => {
    await site.forge.merge(REPOSITORY, first.number, 'ada')
    expect(await site.run(first)).toContain('### `home`: done')
    expect(site.effects()).toEqual({ inits: 1, joins: 2, vmsMade: 3 })
    expect(await site.forge.deployKeys(REPOSITORY)).toMatchObject([{ readOnly: true }, { readOnly: true }])
  })

  test('rotates the deploy key on request, and the cluster keeps syncing', async () => {
    const clusterKeys = async () =>
      (await site.forge.deployKeys(REPOSITORY)).filter(({ title }) => title.startsWith('slipway/home '))
    const [before] = await clusterKeys()
    await site.forge.comment(REPOSITORY, first.number, 'ada', '/slipway rotate keys home')
    expect(await site.run(first, (body) => body.includes('deploy key rotated'))).toContain('Requested by ada.')
    const after = await clusterKeys()
    expect(after).toMatchObject([{ readOnly: true }])
    expect(after[0]?.key).not.toBe(before?.key)

    const files = {
      'clusters/home/apps/later.yaml':
        'apiVersion: v1\nkind: ConfigMap\nmetadata: { name: later, namespace: default }\n',
      'clusters/home/apps/kustomization.yaml': null,
    }
    await site.forge.commit(REPOSITORY, { branch: 'main', author: 'ada', files })
    await expect.poll(() => site.kubectl('get', 'configmap', 'later', '-n', 'default', '-o', 'name')).not.toBe('')
    expect(site.logs.join('\n')).not.toContain(site.forge.bot.token)
  })
})

test("with webhooks and manual deploy keys, a removal needs two approvals in their authors' own words", async () => {
  await using site = await siteOnForge(realGitea, { ...options, manualKeys: true }, serveInProcess)
  const { forge } = site
  await forge.grant(REPOSITORY, forge.bot.login, 'write')
  await forge.createUser('grace')
  await forge.grant(REPOSITORY, 'grace', 'write')
  await forge.grant(REPOSITORY, 'mallory', 'read')
  await forge.commit(REPOSITORY, { branch: 'main', author: 'ada', files: { 'slipway.policy.yaml': POLICY } })
  site.startRunner()
  const first = await site.mergedPullRequest({ [FILE]: site.spec })
  const request = await site.run(first)
  expect(request).toContain(`${forge.server.url}/${REPOSITORY}/settings/keys`)
  const [, title = '', key = ''] = /title `([^`]+)`: `(ssh-ed25519 [^`]+)`/.exec(request) ?? []
  await forge.addDeployKey(REPOSITORY, 'ada', title, key)
  await forge.comment(REPOSITORY, first.number, 'ada', '/slipway apply')
  await site.run(first, (body) => body.includes('`home`: done'))

  const pull = await site.mergedPullRequest({ [FILE]: site.spec.replace('w-{1..2} #', 'w-{1..1} #') })
  expect(await site.run(pull, (body) => body.includes('waiting'))).toContain('it needs 2 approvals and has 0')
  // An approval counts only from the second after the one in which the plan was shown.
  await sleep(1_100)
  const remark = await forge.comment(REPOSITORY, pull.number, 'grace', 'Not yet.')
  await forge.editComment(REPOSITORY, remark.id, 'ada', '/slipway apply')
  await forge.comment(REPOSITORY, pull.number, 'mallory', '/slipway apply')
  await forge.comment(REPOSITORY, pull.number, 'ada', '/slipway apply')
  await site.run(pull, (body) => body.includes('has 1 (ada)'))
  expect(site.world.proxmox.control.vm(403)).toBeDefined()
  await forge.comment(REPOSITORY, pull.number, 'grace', '/slipway apply')
  expect(await site.run(pull)).toContain('### `home`: done')
  expect(await site.kubectl('get', 'nodes', '-o', 'name')).toBe('node/cp-1\nnode/w-1')
})

wideTest('the Cloudflare Worker plans a pull request within the subrequests of the Free plan', async () => {
  await using site = await siteOnForge(realGitea, {}, (settings, log) =>
    startWorkerd(settings, log, 'metered-object.ts'),
  )
  site.startRunner()
  const pull = await site.openPullRequest({ [FILE]: site.spec })
  expect(await site.plan(pull)).toContain('a new cluster of 3 machines')
  expect((await site.forge.pull(REPOSITORY, pull.number)).headSha).not.toBe(pull.headSha)
  expect((await site.serving.usage()).mostSubrequests).toBeLessThanOrEqual(45)
})
