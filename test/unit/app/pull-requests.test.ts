import { describe, expect, test } from 'vitest'
import { syncDefaultBranch } from '../../../src/app/sync/sync-default-branch.ts'
import { recordDeployKey } from '../../../src/app/deploy-keys/deploy-key-records.ts'
import { deriveCluster } from '../../../src/app/repository/derive-cluster.ts'
import { syncPullRequest } from '../../../src/app/sync/sync-pull-request.ts'
import { receiveWebhook } from '../../../src/app/events/receive-webhook.ts'
import { Problem } from '../../../src/core/base/problem.ts'
import { newSshKey } from '../../../src/secrets/ssh-key.ts'
import { applied } from '../core/plan-spec.ts'
import { emptyFacts, enrolled, factsWithStrays, numbered } from './fake-runner.ts'
import { harness, homeSpec } from './harness.ts'
import { jobOf, lastReply, merged, openAndPlan, pullRequestOf, replies, SPEC } from './scenario.ts'

const POLICY = (spec: string): string => `apiVersion: slipway.dev/v1alpha1\nkind: Policy\nspec:\n${spec}`

const destroyed = (spec: string): string => spec.replace('spec:\n', 'spec:\n  lifecycle: destroy\n')

test('a pull request is not blamed for collisions that predate it', async () => {
  const h = await harness()
  const files = { home: 'clusters/home/cluster.yaml', lab: 'clusters/lab/cluster.yaml' }
  const lab = homeSpec(['v-1'], 'lab')
  h.forge.push('main', { [files.home]: homeSpec(), [files.lab]: lab })
  const codes = async (branch: string, changed: Record<string, string>): Promise<readonly string[]> => {
    h.forge.push(branch, changed)
    await h.hint({ kind: 'pull-changed', number: h.forge.open(branch) })
    return (h.forge.checks.get(h.forge.head(branch))?.annotations ?? []).map(({ code }) => code)
  }
  expect(await codes('cores', { [files.home]: homeSpec().replace('cores: 4', 'cores: 6') })).toEqual([])
  expect(await codes('end', { [files.lab]: destroyed(lab) })).toEqual(['plan.destroy-unseen'])
  const more = { [files.home]: homeSpec(['w-1', 'v-1']), [files.lab]: homeSpec(['v-1', 'v-2'], 'lab') }
  expect(await codes('more', more)).toEqual(['spec.id-taken', 'spec.address-taken'])
})

describe('a pull request that adds a cluster', () => {
  test('gets a plan, a check and the bundle as a commit on its branch', async () => {
    const h = await harness()
    const number = await openAndPlan(h)
    expect(h.logged).toEqual([])
    const head = h.forge.head('add-home')
    expect(h.forge.writes).toEqual(['commit add-home', `comment ${number}/plan`, `check ${head.slice(0, 7)}`])
    expect(h.forge.comments.get(`${number}/plan`)).toContain('request to apply the plan.')
    expect(h.forge.checks.get(head)).toMatchObject({ state: 'success', annotations: [] })
    expect(h.forge.text(head, 'clusters/home/gitops/flux-system/gotk-sync.yaml')).toContain('forge.test/ada/homelab')
    expect((await pullRequestOf(h, number))?.reviews['home']?.digest).toMatch(/^[0-9a-f]{64}$/)
    expect(await jobOf(h)).toBeUndefined()
    // The webhook for the app's own commit changes nothing.
    await h.hint({ kind: 'pull-changed', number })
    expect(h.forge.writes).toHaveLength(3)
    // A re-requested check is written even if unchanged, because GitHub waits for it.
    await h.hint({ kind: 'check-rerequested', commit: head, number })
    expect(h.forge.writes.slice(3)).toEqual([`check ${head.slice(0, 7)}`])
  })

  test('is queued once it is merged, with the reviewed digest and the commit of the default branch', async () => {
    const h = await harness()
    const number = await merged(h)
    const reviewed = (await pullRequestOf(h, number))?.reviews['home']
    const commit = h.forge.head('main')
    const order = { cluster: 'home', commit, pull: number, planDigest: reviewed?.digest, repository: '4711' }
    expect(await jobOf(h)).toMatchObject({ state: 'queued', order })
    expect(h.forge.deployments).toMatchObject([{ environment: 'slipway/home', commit, state: 'queued' }])
  })

  test('with errors gets line annotations for all of them, and no bundle', async () => {
    const h = await harness()
    const number = await openAndPlan(h, {
      spec: homeSpec().replace('10.4.0.21/24', '10.4.0.11/24').replace('role: worker', 'rolle: worker'),
    })
    const check = h.forge.checks.get(h.forge.head('add-home'))
    expect(check?.state).toBe('failure')
    expect(check?.annotations.length).toBeGreaterThanOrEqual(1)
    for (const annotation of check?.annotations ?? []) {
      expect(annotation).toMatchObject({ file: SPEC, line: 15 })
      expect(annotation.column).toBeGreaterThan(1)
    }
    expect(h.forge.comments.get(`${number}/plan`)).toContain('rolle')
    expect(h.forge.writes.filter((write) => write.startsWith('commit'))).toEqual([])
  })

  test('warns that a key of another type stays until it is rotated', async () => {
    const h = await harness()
    const spec = homeSpec().replace('gitops: {', 'gitops: { keyType: rsa-4096,')
    const first = await openAndPlan(h, { spec })
    expect(h.forge.comments.get(`${first}/plan`)).not.toContain('deploy key stays')
    await recordDeployKey(h.app, h.forge.repo, 'home', (await newSshKey('')).publicKey)
    const number = await openAndPlan(h, { spec, branch: 'other' })
    expect(h.forge.comments.get(`${number}/plan`)).toContain(
      'The deploy key stays Ed25519 until it is rotated. After the merge, comment `/slipway rotate keys home` to switch to RSA 4096.',
    )
  })

  test.each(['clusters/home/workloads', 'workloads/home'])(
    'and moves the apps directory to %s gets no seed in place of the running manifests',
    async (directory) => {
      const h = await harness()
      await merged(h)
      const spec = homeSpec().replace('gitops: {', `gitops: { apps: ${directory},`)
      const warning = `⚠ \`${directory}\` is empty`
      const number = await openAndPlan(h, { spec, branch: 'move' })
      expect(h.forge.text(h.forge.head('move'), 'clusters/home/gitops/components/apps.yaml')).toContain(directory)
      expect(h.forge.text(h.forge.head('move'), `${directory}/kustomization.yaml`)).toBeUndefined()
      expect(h.forge.comments.get(`${number}/plan`)).toContain(warning)
      h.forge.push('move', { [`${directory}/shop.yaml`]: 'a: 1\n' })
      await h.hint({ kind: 'pull-changed', number })
      expect(h.forge.comments.get(`${number}/plan`)).not.toContain(warning)
    },
  )

  test('outside clusters/ gets no plan and no comment, but a passing check', async () => {
    const h = await harness()
    h.forge.push('docs', { 'README.md': 'x\n', 'clusters/README.md': 'y\n' })
    const number = h.forge.open('docs')
    await h.hint({ kind: 'pull-changed', number })
    expect([...h.forge.comments]).toEqual([])
    expect(h.forge.checks.get(h.forge.head('docs'))).toMatchObject({ state: 'success', title: 'No cluster changes' })
  })

  test('and touches a second one gets one comment and a job for each', async () => {
    const h = await harness()
    const lab = homeSpec(['v-1'], 'lab').replaceAll('10.4.0.', '10.5.0.').replaceAll('id: 4', 'id: 5')
    h.forge.push('two', { [SPEC]: homeSpec(), 'clusters/lab/cluster.yaml': lab })
    const number = h.forge.open('two')
    await h.hint({ kind: 'pull-changed', number })
    const comment = h.forge.comments.get(`${number}/plan`)
    expect(comment).toContain('`home`')
    expect(comment).toContain('`lab`')
    h.forge.merge(number)
    await h.hint({ kind: 'branch-pushed', branch: 'main', commit: h.forge.head('main') })
    expect(await jobOf(h, 'home')).toMatchObject({ state: 'queued' })
    expect(await jobOf(h, 'lab')).toMatchObject({ state: 'queued' })
  })

  test('by renaming one is rejected, unless that was destroyed', async () => {
    const h = await harness()
    await merged(h)
    const annotations = async (branch: string) => {
      h.forge.push(branch, { [SPEC]: null, 'clusters/house/cluster.yaml': homeSpec(['w-1'], 'house') })
      await h.hint({ kind: 'pull-changed', number: h.forge.open(branch) })
      return h.forge.checks.get(h.forge.head(branch))?.annotations
    }
    expect(await annotations('rename')).toMatchObject([
      {
        file: 'clusters/house/cluster.yaml',
        what: 'VM ID 401 of "cp-1" conflicts with VM ID 401 of "cp-1" in cluster "home", whose file this pull request removes',
        remedy: expect.stringContaining('A cluster cannot be renamed') as string,
      },
    ])
    await merged(h, { spec: destroyed(homeSpec()), branch: 'end' })
    expect(await annotations('next')).toEqual([])
  })

  test('with another cluster’s machines is rejected with line annotations', async () => {
    const h = await harness()
    await merged(h)
    const lab = homeSpec(['v-1'], 'lab').replaceAll('10.4.0.', '10.5.0.')
    h.forge.push('lab', { 'clusters/lab/cluster.yaml': lab })
    const number = h.forge.open('lab')
    await h.hint({ kind: 'pull-changed', number })
    expect(h.forge.comments.get(`${number}/plan`)).toContain(
      'VM ID 411 of "v-1" conflicts with VM ID 411 of "w-1" in cluster "home"',
    )
    expect(h.forge.checks.get(h.forge.head('lab'))?.annotations).toMatchObject([
      { file: 'clusters/lab/cluster.yaml', line: 14, code: 'spec.id-taken' },
      { file: 'clusters/lab/cluster.yaml', line: 15, code: 'spec.id-taken' },
    ])
    h.forge.push('lab', { 'clusters/lab/cluster.yaml': lab.replaceAll('id: 4', 'id: 5') })
    await h.hint({ kind: 'pull-changed', number })
    expect(h.forge.checks.get(h.forge.head('lab'))?.annotations ?? []).toEqual([])
  })

  test('with machines of a cluster that is being destroyed is told how to proceed', async () => {
    const h = await harness()
    h.forge.push('main', { 'clusters/home/cluster.yaml': destroyed(homeSpec()) })
    h.forge.push('lab', { 'clusters/lab/cluster.yaml': homeSpec(['w-1'], 'lab') })
    const number = h.forge.open('lab')
    await h.hint({ kind: 'pull-changed', number })
    expect(h.forge.comments.get(`${number}/plan`)).toContain('After "home" is destroyed, delete the directory')
  })

  test('fails its check until a user commits the bundle, if the policy forbids bundle commits', async () => {
    const h = await harness()
    h.forge.push('main', { 'slipway.policy.yaml': POLICY('  bundles: { commit: false }\n') })
    await openAndPlan(h)
    expect(h.forge.writes.filter((write) => write.startsWith('commit'))).toEqual([])
    const check = h.forge.checks.get(h.forge.head('add-home'))
    expect(check).toMatchObject({ state: 'failure', title: expect.stringContaining('Outdated bundle: home') })
  })

  test('and breaks the policy file gets a line annotation', async () => {
    const h = await harness()
    h.forge.push('rules', { 'slipway.policy.yaml': POLICY('  apply: { onMerge: sometimes }\n') })
    const number = h.forge.open('rules')
    await h.hint({ kind: 'pull-changed', number })
    const check = h.forge.checks.get(h.forge.head('rules'))
    expect(check).toMatchObject({ state: 'failure', annotations: [{ file: 'slipway.policy.yaml', line: 4 }] })
  })

  test('cannot loosen the policy that applies to it', async () => {
    const h = await harness()
    h.forge.push('main', { 'slipway.policy.yaml': POLICY('  apply: { onMerge: never }\n') })
    h.forge.push('add-home', { 'slipway.policy.yaml': POLICY('  apply: { onMerge: replace }\n') })
    const number = await openAndPlan(h)
    expect(h.forge.comments.get(`${number}/plan`)).toContain('/slipway apply')
  })
})

describe('webhooks', () => {
  test('that arrive twice, late or out of order have one effect', async () => {
    const h = await harness()
    h.forge.push('add-home', { [SPEC]: homeSpec() })
    const number = h.forge.open('add-home')
    const hint = { kind: 'pull-changed', number } as const
    expect(await h.deliver(hint, 'd1')).toBe('recorded')
    expect(await h.deliver(hint, 'd1')).toBe('duplicate')
    await h.drain()
    expect(await h.deliver(hint, 'd1')).toBe('duplicate')
    const commit = h.forge.merge(number)
    await h.hint({ kind: 'branch-pushed', branch: 'main', commit })
    const job = await jobOf(h)
    const writes = h.forge.writes.length
    await h.hint(hint, 'd3')
    await h.hint(hint, 'd2')
    await h.hint({ kind: 'branch-pushed', branch: 'main', commit }, 'd4')
    expect(await jobOf(h)).toEqual(job)
    // The first of them tells of the merge, which the plan comment then shows.
    expect(h.forge.writes.slice(writes)).toEqual([expect.stringContaining(`${number}/plan`)])
  })

  test('processed concurrently leave one comment and one commit', async () => {
    const h = await harness()
    h.forge.push('add-home', { [SPEC]: homeSpec() })
    const number = h.forge.open('add-home')
    await Promise.all([1, 2, 3].map(() => syncPullRequest(h.app, h.forge.repo, number)))
    await h.drain()
    const head = h.forge.head('add-home')
    expect(h.forge.writes).toEqual(['commit add-home', `comment ${number}/plan`, `check ${head.slice(0, 7)}`])
    expect((await pullRequestOf(h, number))?.head).toBe(head)
  })

  test('of one merge, processed concurrently, create exactly one job', async () => {
    const h = await harness()
    h.forge.push('add-home', { [SPEC]: homeSpec() })
    const number = await openAndPlan(h)
    const commit = h.forge.merge(number)
    const merged = { kind: 'branch-pushed', branch: 'main', commit } as const
    await Promise.all([h.hint(merged, 'p1'), h.hint({ kind: 'pull-changed', number }, 'p2'), h.hint(merged, 'p3')])
    await h.drain()
    expect((await h.app.store.list('job/')).length).toBe(1)
  })

  test('with a wrong signature store nothing', async () => {
    const h = await harness()
    const request = { headers: { 'x-signature': 'wrong' }, body: new TextEncoder().encode('{}') }
    expect(await receiveWebhook(h.app, 'github', request)).toMatchObject({ outcome: 'refused' })
    expect(await receiveWebhook(h.app, 'gitlab', request)).toMatchObject({ outcome: 'refused' })
    expect(await h.store.list('')).toEqual([])
  })

  test('that were lost are recovered by the catch-up', async () => {
    const h = await harness()
    h.forge.push('add-home', { [SPEC]: homeSpec() })
    const number = h.forge.open('add-home')
    await h.restart()
    expect(h.forge.comments.has(`${number}/plan`)).toBe(true)
    h.forge.merge(number)
    await h.drain()
    expect(await jobOf(h)).toBeUndefined()
    h.advance(300_000)
    await h.drain()
    expect(await jobOf(h)).toMatchObject({ state: 'queued', order: { pull: number } })
  })

  test('are retried if the forge is down', async () => {
    const h = await harness()
    h.forge.push('add-home', { [SPEC]: homeSpec() })
    const number = h.forge.open('add-home')
    const down = new Problem({ code: 'forge.unavailable', what: 'GitHub answered 503', retry: 'later' })
    h.forge.failNext('listFiles', down)
    await h.hint({ kind: 'pull-changed', number })
    expect(h.forge.comments.size).toBe(0)
    h.advance(20_000)
    await h.drain()
    h.advance(20_000)
    await h.drain()
    expect(h.forge.comments.has(`${number}/plan`)).toBe(true)
    expect(await h.store.list('inbox/')).toEqual([])
  })
})

describe('a pull request from a fork', () => {
  test('is planned from its files alone: no commit, no facts, no request to a runner', async () => {
    const h = await harness()
    const runner = await enrolled(h)
    await merged(h)
    const { order, fence } = await runner.take()
    await runner.events(order.id, fence, numbered([{ kind: 'finished', outcome: 'succeeded', notes: [] }]))
    const secretive = { ...emptyFacts('home'), images: { 'lab/pve1/local': ['image-of-the-house.qcow2'] } }
    await runner.facts(secretive)
    await h.drain()
    h.forge.writes.splice(0)
    const number = await openAndPlan(h, { spec: homeSpec(['w-1', 'w-2']), branch: 'theirs', fork: true })
    const comment = h.forge.comments.get(`${number}/plan`)
    expect(comment).toContain('fork')
    expect(comment).not.toContain('closet')
    expect(comment).not.toContain('image-of-the-house')
    expect(h.forge.writes.filter((write) => write.startsWith('commit'))).toEqual([])
    expect(h.forge.checks.get(h.forge.head('theirs'))?.state).toBe('success')
    h.advance(180_000)
    expect((await runner.poll({ idle: false })).body.factsWanted).toEqual([])
    // New facts do not change its comment.
    await runner.facts({ ...secretive, takenAt: '2026-11-21T13:00:00.000Z', images: {} })
    await h.drain()
    expect(h.forge.comments.get(`${number}/plan`)).toBe(comment)
  })

  test('needs approval after the merge', async () => {
    const h = await harness()
    await merged(h)
    const number = await merged(h, { spec: homeSpec(['w-1', 'w-2']), branch: 'theirs', fork: true })
    expect(await jobOf(h)).toMatchObject({ state: 'waiting', why: { code: 'plan.not-reviewed' } })
    h.forge.say(number, 'ada', '/slipway apply')
    await h.hint({ kind: 'comment-added', number, commentId: '1' })
    expect(await jobOf(h)).toMatchObject({ state: 'queued', order: { pull: number } })
  })

  test('with an outdated bundle is followed by a pull request that updates it', async () => {
    const h = await harness()
    await merged(h)
    h.forge.push('theirs', { 'clusters/home/gitops/extra.yaml': 'a: 1\n' })
    const number = h.forge.open('theirs', { fork: true })
    await h.hint({ kind: 'pull-changed', number })
    const before = await jobOf(h)
    h.forge.merge(number)
    await h.hint({ kind: 'pull-changed', number })
    await h.hint({ kind: 'pull-changed', number })
    const offers = h.forge.writes.filter((write) => write.startsWith('pull slipway/bundle-home-'))
    expect(offers).toHaveLength(1)
    const branch = offers[0]!.slice('pull '.length)
    expect(h.forge.text(h.forge.head(branch), 'clusters/home/gitops/extra.yaml')).toBeUndefined()
    expect(await jobOf(h)).toEqual(before)
  })
})

describe('after the merge', () => {
  test('a plan that is riskier than the reviewed one waits and lists the differences', async () => {
    const h = await harness()
    const runner = await enrolled(h)
    const number = await openAndPlan(h)
    const facts = factsWithStrays([
      {
        connection: 'lab',
        node: 'pve1',
        vmid: 499,
        name: 'w-9',
        disks: [{ volume: 'local-zfs:vm-499-disk-0', sizeGiB: 40 }],
      },
    ])
    // These facts arrive too late to be reviewed.
    await runner.facts(facts)
    h.forge.merge(number)
    await h.hint({ kind: 'pull-changed', number })
    const job = await jobOf(h)
    expect(job).toMatchObject({ state: 'waiting', why: { code: 'policy.approvals' } })
    expect(JSON.stringify(job)).toContain('w-9')
    expect((await runner.poll()).body.job).toBeUndefined()
  })

  test('an empty plan notes which sizes could not be compared', async () => {
    const h = await harness()
    const runner = await enrolled(h)
    const number = await openAndPlan(h)
    const info = await h.forge.repository(h.forge.repo)
    const { plan } = await deriveCluster(h.app, info, h.forge.head('add-home'), 'home', undefined)
    const facts = applied(plan!, emptyFacts('home'))
    const { 'w-1': silent, ...machines } = facts.machines
    await runner.facts({ ...facts, machines: { ...machines, 'w-1': { host: silent!.host! } } })
    h.forge.merge(number)
    await h.hint({ kind: 'pull-changed', number })
    const notes = ['no changes were needed from the runner', expect.stringContaining('the size of w-1')]
    expect(await jobOf(h)).toMatchObject({ state: 'succeeded', notes })
  })

  test('destruction needs two approvals and the cooling-off period', async () => {
    const h = await harness()
    const runner = await enrolled(h)
    h.forge.people.set('grace', 'write')
    const number = await merged(h)
    const stray = { connection: 'lab', node: 'pve1', vmid: 499, name: 'w-9', disks: [{ volume: 'v', sizeGiB: 40 }] }
    await runner.facts(factsWithStrays([stray]))
    await h.drain()
    const say = async (who: string): Promise<unknown> => {
      const commentId = h.forge.say(number, who, '/slipway apply')
      await h.hint({ kind: 'comment-added', number, commentId })
      const job = await jobOf(h)
      return job?.state === 'waiting' ? job.why.code : job?.state
    }
    expect(await say('ada')).toBe('policy.approvals')
    expect(await say('Ada')).toBe('policy.approvals')
    expect(await say('grace')).toBe('policy.cooling-off')
    h.advance(11 * 60_000)
    await h.drain()
    expect(await jobOf(h)).toMatchObject({ state: 'queued' })
  })

  test('a direct push needs approval, and a cluster that predates Slipway is left alone', async () => {
    const h = await harness()
    h.forge.push('main', { [SPEC]: homeSpec() })
    await h.restart()
    expect(await jobOf(h)).toBeUndefined()
    expect(h.forge.writes).toEqual([])
    const commit = h.forge.push('main', { [SPEC]: homeSpec(['w-1', 'w-2']) })
    await h.hint({ kind: 'branch-pushed', branch: 'main', commit })
    expect(await jobOf(h)).toMatchObject({ state: 'waiting', why: { code: 'plan.not-reviewed' }, order: { commit } })
  })

  test('a force push that keeps the file moves its job to the new tip', async () => {
    const h = await harness()
    const { forge } = h
    await forge.createBranch(forge.repo, 'before', forge.head('main'))
    const number = await merged(h)
    const commit = forge.push('rewritten', { [SPEC]: homeSpec() }, 'before')
    await forge.createBranch(forge.repo, 'main', commit)
    await h.hint({ kind: 'branch-pushed', branch: 'main', commit })
    expect(await jobOf(h)).toMatchObject({ state: 'queued', order: { commit, pull: number } })
  })

  test('a newer merge supersedes an unclaimed job', async () => {
    const h = await harness()
    await merged(h)
    const first = await jobOf(h)
    const number = await merged(h, { spec: homeSpec(['w-1', 'w-2']), branch: 'more' })
    const second = await jobOf(h)
    const deployed = Object.fromEntries(h.forge.deployments.map(({ commit, state }) => [commit, state]))
    expect(deployed).toEqual({ [first!.order.commit]: 'inactive', [second!.order.commit]: 'queued' })
    expect(second).toMatchObject({ state: 'queued', order: { pull: number } })
    expect(second?.order.id).not.toBe(first?.order.id)
    const old = await h.store.get<{ job: unknown }>(`job/${first?.order.id}`)
    expect(old?.value.job).toMatchObject({ state: 'superseded', byJob: second?.order.id })
  })

  test('removing the cluster file cancels the waiting job and touches no machine', async () => {
    const h = await harness()
    await merged(h)
    h.forge.push('bye', { [SPEC]: null })
    const number = h.forge.open('bye')
    await h.hint({ kind: 'pull-changed', number })
    expect(h.forge.comments.get(`${number}/plan`)).toContain('no machine is changed')
    h.forge.merge(number)
    await h.hint({ kind: 'pull-changed', number })
    expect(await jobOf(h)).toMatchObject({ state: 'cancelled' })
  })
})

test('concurrent syncs of one merge create one job that is linked to its pull request', async () => {
  const h = await harness()
  const number = await openAndPlan(h)
  h.forge.merge(number)
  await Promise.all(Array.from({ length: 6 }, () => syncDefaultBranch(h.app, h.forge.repo)))
  await h.drain()
  expect(await jobOf(h)).toMatchObject({ state: 'queued', order: { pull: number } })
  const made = h.logged.filter((line) => line.startsWith('info job created'))
  expect(made).toHaveLength(1)
  expect((await pullRequestOf(h, number))?.jobs['home']).toBe((await jobOf(h))?.order.id)
})

describe('a command', () => {
  test.each([
    ['a reader', { author: 'eve', level: 'read' as const }],
    ['a stranger', { author: 'mallory' }],
    ['a bot', { author: 'ada', bot: true }],
  ])('from %s does nothing and gets no reply', async (_, { author, ...rest }) => {
    const h = await harness()
    const number = await merged(h, { fork: true })
    expect(await jobOf(h)).toMatchObject({ state: 'waiting' })
    const { level, ...options } = { level: undefined, ...rest }
    if (level) h.forge.people.set(author, level)
    const commentId = h.forge.say(number, author, '/slipway apply', options)
    await h.hint({ kind: 'comment-added', number, commentId })
    expect(await jobOf(h)).toMatchObject({ state: 'waiting' })
    expect(replies(h, number)).toEqual([])
    expect(h.forge.reactions.size).toBe(0)
  })

  test('in an edited comment does nothing, and its author is told once, by webhook or catch-up', async () => {
    const h = await harness()
    const number = await merged(h, { fork: true })
    await h.catchUp()
    h.advance(60_000)
    h.forge.say(number, 'ada', '/slipway apply', { edited: true, at: await h.store.now() })
    h.advance(300_000)
    await h.catchUp()
    expect(await jobOf(h)).toMatchObject({ state: 'waiting' })
    expect(lastReply(h, number)).toContain('Post the command in a new comment')
    const commentId = h.forge.say(number, 'ada', '/slipway status', { edited: true })
    await h.hint({ kind: 'comment-added', number, commentId })
    const reported = lastReply(h, number)
    expect(reported).toContain('Post the command in a new comment')
    h.advance(60_000)
    await h.hint({ kind: 'comment-added', number, commentId })
    expect(lastReply(h, number)).toEqual(reported)
  })

  test('uses the author’s permission at the time it runs', async () => {
    const h = await harness()
    const number = await merged(h, { fork: true })
    h.forge.people.set('grace', 'write')
    const commentId = h.forge.say(number, 'grace', '/slipway apply')
    await h.deliver({ kind: 'comment-added', number, commentId })
    h.forge.people.set('grace', 'read')
    await h.drain()
    expect(await jobOf(h)).toMatchObject({ state: 'waiting' })
  })

  test('never runs an unmerged change', async () => {
    const h = await harness()
    const number = await openAndPlan(h)
    const commentId = h.forge.say(number, 'ada', '/slipway apply')
    await h.hint({ kind: 'comment-added', number, commentId })
    expect(await jobOf(h)).toBeUndefined()
    expect(lastReply(h, number)).toContain('Merge this pull request')
  })

  test('runs once, however often it is delivered', async () => {
    const h = await harness()
    const number = await merged(h)
    const commentId = h.forge.say(number, 'ada', '/slipway cancel')
    await h.hint({ kind: 'comment-added', number, commentId })
    expect(await jobOf(h)).toMatchObject({ state: 'cancelled', by: 'ada' })
    h.forge.say(number, 'ada', '/slipway apply')
    await h.hint({ kind: 'comment-added', number, commentId: '2' })
    expect(await jobOf(h)).toMatchObject({ state: 'queued' })
    await h.hint({ kind: 'comment-added', number, commentId })
    expect(await jobOf(h)).toMatchObject({ state: 'queued' })
  })

  test('to plan uses the current facts', async () => {
    const h = await harness()
    const number = await openAndPlan(h)
    h.advance(60_000)
    const commentId = h.forge.say(number, 'ada', 'thanks!\n/slipway plan')
    const before = (await pullRequestOf(h, number))?.plannedAt
    await h.hint({ kind: 'comment-added', number, commentId })
    expect((await pullRequestOf(h, number))?.plannedAt).not.toBe(before)
  })
})

test('an unsupported setting is reported in the comment with its remedy and code', async () => {
  const h = await harness()
  const number = await openAndPlan(h, { spec: homeSpec().replace('distribution: kubeadm', 'distribution: kubespray') })
  const comment = h.forge.comments.get(`${number}/plan`)
  expect(comment).toContain('slipway import kubespray')
  expect(comment).toContain('spec.not-yet-supported')
})
