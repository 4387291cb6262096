import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import type { SimPullRequest } from '../../../sim/forge.ts'
import { kindsCoveredBy } from '../../e2e/step-coverage.ts'
import { FILE, REPOSITORY, e2eEnvironment, type E2eEnvironment } from '../../e2e/environment.ts'

const POLICY = `apiVersion: slipway.dev/v1alpha1
kind: Policy
spec:
  destroy: { approvals: 2, coolingOff: 0s }
`

describe.each(['gitlab', 'github'] as const)('destroying a cluster on %s', (forge) => {
  let site: E2eEnvironment
  let first: SimPullRequest
  const ending = (): string => site.spec.replace('spec:\n', 'spec:\n  lifecycle: destroy\n')
  const vmids = () => site.world.proxmox.control.vms().map(({ vmid }) => vmid)

  beforeAll(async () => {
    site = await e2eEnvironment({ forge, allow: { destroys: 3, impact: 'data-loss' } })
    await site.forge.createUser('grace')
    await site.forge.grant(REPOSITORY, 'grace', 'write')
    await site.forge.commit(REPOSITORY, { branch: 'main', author: 'ada', files: { 'slipway.policy.yaml': POLICY } })
    site.startRunner()
    first = await site.mergedPullRequest({ [FILE]: site.spec })
    await site.run(first, (body) => body.includes(': done'))
    site.world.proxmox.control.addVm({ vmid: 448, node: 'pve1', running: true, config: { name: 'nas' } })
  })
  afterAll(() => site?.[Symbol.asyncDispose]())

  test('the destroy command does nothing unless the spec requests it', async () => {
    await site.forge.comment(REPOSITORY, first.number, 'ada', '/slipway destroy home')
    await site.reply(first, 'is not marked for destruction')
    expect(vmids()).toEqual([401, 402, 403, 448])
  })

  test('needs two approvals, then removes everything that Slipway manages and nothing else', async () => {
    const titles = async () => (await site.forge.deployKeys(REPOSITORY)).map(({ title }) => title)
    const before = await titles()
    const pull = await site.openPullRequest({ [FILE]: ending() })
    const plan = await site.plan(pull)
    expect(plan).toContain('everything in it and on its volumes, 3 nodes')
    expect(plan).toContain('`/slipway destroy home`')

    await site.forge.merge(REPOSITORY, pull.number, 'ada')
    expect(await site.run(pull, (body) => body.includes('waiting'))).toContain('it needs 2 approvals and has 0')
    // `/slipway apply` does not count as approval to destroy.
    await site.forge.comment(REPOSITORY, pull.number, 'ada', '/slipway apply')
    await site.reply(pull, 'this plan destroys the cluster')
    await site.forge.comment(REPOSITORY, pull.number, 'ada', '/slipway destroy home')
    await site.run(pull, (body) => body.includes('has 1 (ada)'))
    expect(vmids()).toEqual([401, 402, 403, 448])

    await site.forge.comment(REPOSITORY, pull.number, 'grace', '/slipway destroy home')
    const run = await site.run(pull, (body) => /### .*: (done|failed)/.test(body))
    expect(run).toContain('### `home`: done, cluster destroyed')
    expect(run).toContain('**Destroyed machine `w-1`:**')
    expect(vmids()).toEqual([448])
    expect(before.map((title) => title.replace(/ [^ ]*$/, ''))).toEqual(['slipway runner', 'slipway/home'])
    expect(await titles()).toEqual(before.slice(0, 1))
    expect(await site.stepsLeft(ending())).toEqual([])
    expect(site.kindsDone()).toEqual(
      expect.arrayContaining([...kindsCoveredBy('test/integration/e2e/destroy.test.ts')]),
    )
  })
})
