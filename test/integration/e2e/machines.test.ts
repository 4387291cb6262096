import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { kindsCoveredBy } from '../../e2e/step-coverage.ts'
import { FILE, REPOSITORY, e2eEnvironment, type TestRunner, type E2eEnvironment } from '../../e2e/environment.ts'
import { selectForges } from '../../support/breadth.ts'

const POLICY = `apiVersion: slipway.dev/v1alpha1
kind: Policy
spec:
  destroy: { approvals: 2, coolingOff: 0s }
`

/** Workers with an additional disk each, for a dedicated storage class. */
const withDisks = (spec: string): string =>
  spec
    .replace(
      '      disk: 60GiB\n',
      '      disk: 60GiB\n      extraDisks: [{ storage: local-lvm, size: 100GiB, purpose: scratch }]\n',
    )
    .replace('  gitops:', '  components: { scratch: { purpose: scratch } }\n  gitops:')

describe.each(selectForges('gitlab'))('limits on changes to machines, on %s', (forge) => {
  let site: E2eEnvironment
  let runner: TestRunner
  beforeAll(async () => {
    site = await e2eEnvironment({
      forge,
      allow: { vmids: ['500-549'], nodes: ['pve2'], steps: ['fetch-image', 'create-vm', 'start-vm', 'await-host'] },
    })
    await site.forge.createUser('grace')
    await site.forge.grant(REPOSITORY, 'grace', 'write')
    await site.forge.commit(REPOSITORY, { branch: 'main', author: 'ada', files: { 'slipway.policy.yaml': POLICY } })
  })
  afterAll(() => site?.[Symbol.asyncDispose]())

  test('when runner.yaml denies a step, the comment says how to allow it, and /slipway apply then succeeds', async () => {
    runner = site.startRunner()
    const pull = await site.mergedPullRequest({ [FILE]: site.spec })
    const run = await site.run(pull)
    expect(run).toContain('VM id 401 is not in `allow.vmids`')
    expect(run).toContain('pve1 is not in `allow.nodes`')
    expect(run).toContain('steps of kind prepare-host are not in `allow.steps`')
    expect(run).toContain('runner.yaml')
    expect(site.effects().vmsMade).toBe(0)
    expect(site.world.hosts.names()).toEqual([])

    const [, id] = /\/runs\/([\w-]+)/.exec(run) ?? []
    const { host, port } = site.serving.address
    const page = await fetch(`http://${host}:${port}/runs/${id}`)
    expect(page.status).toBe(200)
    expect(await page.text()).toContain('allow.vmids')

    await runner.stop()
    site.allow({})
    runner = site.startRunner()
    await site.forge.comment(REPOSITORY, pull.number, 'ada', '/slipway apply')
    await site.run(pull, (body) => body.includes(': done'))
    expect(await site.stepsLeft()).toEqual([])
  })

  test('a machine that changed between review and merge holds the plan, and the comment names the change', async () => {
    const labelled = withDisks(site.spec).replace(
      '      disk: 40GiB\n',
      '      disk: 40GiB\n      labels: { homelab/shelf: top }\n',
    )
    const pull = await site.openPullRequest({ [FILE]: labelled })
    expect(await site.plan(pull)).toContain('3 machines are updated in place, nothing is destroyed')
    await runner.stop()
    site.world.proxmox.control.setConfig(401, { memory: '2048' })
    runner = site.startRunner()
    await site.forge.merge(REPOSITORY, pull.number, 'ada')
    const stopped = await site.run(pull)
    expect(stopped).toContain('the machines have changed since this was planned')
    expect(stopped).toContain('cp-1')
    await site.forge.comment(REPOSITORY, pull.number, 'ada', '/slipway apply')
    expect(await site.run(pull, (body) => body.includes('waiting'))).toContain(
      'cp-1: the reviewed impact was live, but it is now reboot',
    )
    await site.forge.comment(REPOSITORY, pull.number, 'ada', '/slipway apply')
    await site.run(pull, (body) => body.includes(': done'))
    expect(await site.stepsLeft(labelled)).toEqual([])
  })

  test('with two approvals a worker is drained, removed and destroyed, and no other machine changes', async () => {
    site.world.proxmox.control.addVm({ vmid: 448, node: 'pve1', running: true, config: { name: 'nas' } })
    const spec = withDisks(site.spec)
      .replace('w-{1..2} #', 'w-{1..1} #')
      .replace('      disk: 40GiB\n', '      disk: 40GiB\n      labels: { homelab/shelf: top }\n')
    const pull = await site.openPullRequest({ [FILE]: spec })
    const plan = await site.plan(pull)
    expect(plan).toContain('1 machine leaves and is destroyed')
    expect(plan).toContain('(100 GiB for scratch)')
    await runner.stop()
    site.allow({ destroys: 1, impact: 'data-loss' })
    runner = site.startRunner()
    await site.forge.merge(REPOSITORY, pull.number, 'ada')
    expect(await site.run(pull, (body) => body.includes('waiting'))).toContain('it needs 2 approvals and has 0')
    await site.forge.comment(REPOSITORY, pull.number, 'ada', '/slipway apply')
    await site.run(pull, (body) => body.includes('has 1 (ada)'))
    expect(site.world.proxmox.control.vm(403)).toBeDefined()
    await site.forge.comment(REPOSITORY, pull.number, 'grace', '/slipway apply')
    const run = await site.run(pull, (body) => /: (done|failed)/.test(body))
    expect(run).toContain('### `home`: done')
    expect(await site.kubectl('get', 'nodes', '-o', 'name')).toBe('node/cp-1\nnode/w-1')
    expect(site.world.proxmox.control.vms().map(({ vmid }) => vmid)).toEqual([401, 402, 448])
    expect(await site.stepsLeft(spec)).toEqual([])
  })

  test('performs every step kind that this file covers', () => {
    expect(site.kindsDone()).toEqual(
      expect.arrayContaining([...kindsCoveredBy('test/integration/e2e/machines.test.ts')]),
    )
  })
})
