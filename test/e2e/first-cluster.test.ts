import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import type { JobDocument } from '../../src/app/state/documents.ts'
import { newSshKey } from '../../src/secrets/ssh-key.ts'
import { type Canary, canariesOf, leaks, leakLocations } from './canaries.ts'
import { kindsCoveredBy } from './step-coverage.ts'
import { FILE, REPOSITORY, e2eEnvironment, type TestRunner, type E2eEnvironment } from './environment.ts'

const more = (spec: string, workers: number): string => spec.replace('w-{1..2} #', `w-{1..${workers}} #`)
const labelled = (spec: string): string =>
  spec.replace(/( {4}- name: w-.*\n[\s\S]*?disk: 60GiB\n)/, '$1      labels: { homelab/shelf: upper }\n')

describe.each(['github', 'gitlab'] as const)("a cluster's lifecycle on %s", (forge) => {
  let site: E2eEnvironment
  let runner: TestRunner
  beforeAll(async () => {
    site = await e2eEnvironment({ forge, sops: true })
  })
  afterAll(() => site?.[Symbol.asyncDispose]())

  test('a pull request for a new cluster gets a plan and a committed bundle', async () => {
    runner = site.startRunner()
    const pull = await site.openPullRequest({ [FILE]: site.spec })
    const plan = await site.plan(pull)
    expect(plan).toContain('### `home`: a new cluster of 3 machines, nothing is destroyed')
    expect(plan).toContain('| `cp-1` | new on pve1: 2 cores, 4 GiB, 40 GiB disk | join |')
    expect(plan).toContain('| `w-1` `w-2` | new on pve1: 4 cores, 8 GiB, 60 GiB disk | join |')
    expect(plan).toContain(
      `Then merge this ${site.forge.kind === 'gitlab' ? 'merge' : 'pull'} request to apply the plan.`,
    )

    const { headSha } = await site.forge.pull(REPOSITORY, pull.number)
    expect(headSha).not.toBe(pull.headSha)
    const sync = await site.forge.readFile(REPOSITORY, headSha, 'clusters/home/gitops/flux-system/gotk-sync.yaml')
    expect(sync).toContain(`url: ${await site.forge.sshUrl(REPOSITORY)}`)
    const checks = await site.forge.checks(REPOSITORY, headSha)
    expect(checks.map(({ name, state }) => ({ name, state }))).toEqual([{ name: 'slipway', state: 'success' }])
    // Nothing has contacted the infrastructure yet.
    expect(site.effects()).toEqual({ inits: 0, joins: 0, vmsMade: 0 })
  })

  test('merging creates the cluster, which syncs the repository with read-only keys', async () => {
    const [pull] = await site.forge.pulls(REPOSITORY)
    await site.forge.merge(REPOSITORY, pull!.number, 'ada')
    const run = await site.run(pull!)
    expect(run).toContain('### `home`: done, 24 steps')
    expect(run).toContain('3 nodes on Kubernetes')
    expect(await site.kubectl('get', 'nodes', '-o', 'name')).toBe('node/cp-1\nnode/w-1\nnode/w-2')
    expect(
      (await site.kubectl('get', 'nodes', '--no-headers')).split('\n').map((line) => line.split(/\s+/)[1]),
    ).toEqual(['Ready', 'Ready', 'Ready'])
    await site.until('what the repository holds under apps/', async () =>
      (await site.kubectl('get', 'configmap', 'slipway-welcome', '-n', 'default', '-o', 'name')) === ''
        ? undefined
        : true,
    )
    const keys = await site.forge.deployKeys(REPOSITORY)
    expect(keys.length).toBeGreaterThanOrEqual(2)
    expect(keys.map(({ readOnly }) => readOnly)).toEqual(keys.map(() => true))
    const state = await site.until('the deployment to end', async () =>
      (await site.forge.deployments(REPOSITORY)).find(
        (deployment) => deployment.environment === 'slipway/home' && deployment.state === 'success',
      ),
    )
    expect(state.sha).toBe((await site.forge.pull(REPOSITORY, pull!.number)).mergeCommit)
    expect(site.effects()).toEqual({ inits: 1, joins: 2, vmsMade: 3 })
    expect(await site.stepsLeft()).toEqual([])
  })

  test('a comment-only change has no steps before or after the merge', async () => {
    const words = `# The cluster in the closet.\n${site.spec}`
    const pull = await site.openPullRequest({ [FILE]: words })
    expect(await site.plan(pull)).toContain('### `home`: nothing to change')
    await site.forge.merge(REPOSITORY, pull.number, 'ada')
    expect(await site.run(pull)).toContain('no changes were needed')
    expect(site.effects()).toEqual({ inits: 1, joins: 2, vmsMade: 3 })
  })

  test('adding a worker and a label changes nothing else, even if the runner stops mid-run', async () => {
    await site.kubectl('label', 'node', 'w-1', 'somebody.else/owns=this')
    const spec = labelled(more(site.spec, 3))
    const pull = await site.openPullRequest({ [FILE]: spec })
    const plan = await site.plan(pull)
    expect(plan).toContain('### `home`: 1 machine joins, 2 are updated in place, nothing is destroyed')
    expect(plan).toMatch(/\| `cp-1` \| +\| unchanged \|/)
    expect(plan).not.toMatch(/`(create-vm|start-vm|prepare-host|join-node)` `(cp-1|w-1|w-2)`/)

    await runner.stop()
    const ended = new Promise<void>((resolve) => {
      const first = site.startRunner(({ step, kind }) => {
        if (step === 'prepare-host/w-3' && kind === 'intent') resolve(first.stop())
      })
    })
    await site.forge.merge(REPOSITORY, pull.number, 'ada')
    await ended
    expect(site.effects()).toEqual({ inits: 1, joins: 2, vmsMade: 4 })
    runner = site.startRunner()
    const run = await site.run(pull)
    expect(run).toContain('### `home`: done')
    expect(run).toContain('`w-3` joined')
    expect(site.effects()).toEqual({ inits: 1, joins: 3, vmsMade: 4 })
    const node = JSON.parse(await site.kubectl('get', 'node', 'w-1', '-o', 'json')) as {
      readonly metadata: { readonly labels: Readonly<Record<string, string>> }
    }
    expect(node.metadata.labels).toMatchObject({ 'homelab/shelf': 'upper', 'somebody.else/owns': 'this' })
    expect(await site.stepsLeft(spec)).toEqual([])
  })

  test('a journal write failure stops the run before the step, and /slipway apply resumes it', async () => {
    const spec = labelled(more(site.spec, 4))
    const pull = await site.openPullRequest({ [FILE]: spec })
    expect(await site.plan(pull)).toContain('1 machine joins')
    await runner.stop()
    runner = site.startRunner(({ step, kind }) => {
      if (step === 'join-node/w-4' && kind === 'intent') throw new Error('no space left on device')
    })
    await site.forge.merge(REPOSITORY, pull.number, 'ada')
    expect(await site.run(pull)).toContain('no space left on device')
    expect(site.effects().joins).toBe(3)

    await runner.stop()
    runner = site.startRunner()
    await site.forge.comment(REPOSITORY, pull.number, 'ada', '/slipway apply')
    await site.run(pull, (body) => body.includes(': done'))
    expect(site.effects()).toEqual({ inits: 1, joins: 4, vmsMade: 5 })
    expect(await site.stepsLeft(spec)).toEqual([])
  })

  test('performs every step kind that this file covers', () => {
    expect(site.kindsDone()).toEqual(expect.arrayContaining([...kindsCoveredBy('test/e2e/first-cluster.test.ts')]))
  })

  test('a fork is planned from its files alone, without contacting or revealing any machine', async () => {
    await runner.stop()
    const commands = site.world.hosts.commands().length
    const requests = site.proxmox.length
    runner = site.startRunner()
    const fork = await site.forge.fork(REPOSITORY, 'mallory')
    const files = { [FILE]: more(site.spec, 9) }
    const pull = await site.openPullRequest(files, { author: 'mallory', from: fork.fullName })
    const plan = await site.plan(pull)
    expect(plan).toMatch(/^### `home`: adds \d machines.*\(from a fork, not planned\)$/m)
    expect(plan).not.toContain('facts')
    await site.forge.webhooksSettled()
    expect((await site.forge.pull(REPOSITORY, pull.number)).headSha).toBe(pull.headSha)
    expect(site.world.hosts.commands()).toHaveLength(commands)
    expect(site.proxmox).toHaveLength(requests)
  })

  test('no secret leaks', async () => {
    await runner.stop()
    const canaries = canariesOf(site)
    expect([...new Set(canaries.map(({ name }) => name))]).toEqual(
      expect.arrayContaining([
        ...(forge === 'github' ? ['private key of the App'] : []),
        'forge token',
        'webhook secret',
        'signing key of the app',
        'signing key of the runner',
        'key of the runner for Git',
        'key for machines',
        'deploy key',
        'age identity',
        'bootstrap token',
        'kubeconfig',
        'Proxmox token',
        'enrollment token',
      ]),
    )
    const places = await leakLocations(site)
    expect(places.filter(({ texts }) => texts.join('') === '').map(({ name }) => name)).toEqual([])
    expect(leaks(canaries, places)).toEqual([])
  })

  test('the leak check finds a planted secret in every location', async () => {
    const canaries = canariesOf(site)
    await plant(site, canaries)
    const found = leaks(canaries, await leakLocations(site))
    const names = [...new Set(canaries.map(({ name }) => name))]
    const wide = ['database', 'logs', 'comments', 'run pages', 'repository', 'what the runner keeps'].concat(
      'arguments and environment of programs',
      'process lists of machines',
    )
    expect(found).toEqual(expect.arrayContaining(wide.flatMap((place) => names.map((name) => `${name} in ${place}`))))
    // The forge stores only one line of these.
    for (const place of ['checks', 'deploy keys', ...(forge === 'github' ? ['deployments'] : [])])
      expect(found).toContain(`webhook secret in ${place}`)
  })
})

/** Plants secrets in each location, by the paths that a real leak would take. */
async function plant(
  { forge, serving, repo, logs, keys, world }: E2eEnvironment,
  canaries: readonly Canary[],
): Promise<void> {
  const text = canaries.map((canary) => canary.text).join('\n')
  const line = canaries.find(({ name }) => name === 'webhook secret')!.text
  const { app } = serving
  const publisher = app.forges.get(forge.kind)!
  const [job] = await app.store.list<JobDocument>('job/')
  const { id, commit } = job!.value.job.order
  const [pull] = await forge.pulls(REPOSITORY)
  await app.store.put(`log/${id}/99999999`, { text }, undefined)
  logs.push(text)
  keys.write('facts/planted.json', text)
  await forge.comment(REPOSITORY, pull!.number, 'ada', text)
  await forge.commit(REPOSITORY, { branch: 'planted', author: 'ada', files: { 'planted.txt': text } })
  await publisher.deployment(repo, {
    environment: 'slipway/planted',
    commit,
    branch: 'main',
    state: 'queued',
    description: line,
  })
  await publisher.upsertCheck(repo, pull!.number, {
    name: 'planted',
    commit: pull!.headSha,
    state: 'success',
    title: line,
    summary: line,
    annotations: [],
  })
  await publisher.registerDeployKey(repo, line, (await newSshKey('planted')).publicKey)
  await promisify(execFile)('git', ['version'], { env: { PATH: process.env['PATH'], PLANTED: text } })
  await world.hosts.runAsRoot('cp-1', 'basename -- "$(cat)"', text)
}
