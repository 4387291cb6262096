import { expect, test, vi } from 'vitest'
import { missingBundle } from '../../../src/app/repository/bundle-pull-request.ts'
import { syncDefaultBranch } from '../../../src/app/sync/sync-default-branch.ts'
import { deriveCluster } from '../../../src/app/repository/derive-cluster.ts'
import { type JobDocument, keys } from '../../../src/app/state/documents.ts'
import type { Facts } from '../../../src/core/model/facts.ts'
import { Problem } from '../../../src/core/base/problem.ts'
import { applied } from '../core/plan-spec.ts'
import { emptyFacts, enrolled, type FakeRunner, numbered } from './fake-runner.ts'
import { type Harness, harness, homeSpec } from './harness.ts'
import { jobOf, merged, SPEC } from './scenario.ts'

const SYNC = 'clusters/home/gitops/flux-system/gotk-sync.yaml'
const REFUSED = new Problem({ code: 'forge.refused', what: 'HTTP 422, rule violations found', retry: 'never' })

/** A cluster that is synced before `home`. It was merged from a fork, so its bundle is missing. */
async function mergeAlpha(h: Harness): Promise<void> {
  const spec = homeSpec(['v-1'], 'alpha').replaceAll('10.4.0.', '10.5.0.').replaceAll('id: 4', 'id: 5')
  h.forge.push('fork', { 'clusters/alpha/cluster.yaml': spec })
  const number = h.forge.open('fork', { fork: true })
  await h.hint({ kind: 'pull-changed', number })
  h.forge.merge(number)
  await h.hint({ kind: 'pull-changed', number })
}

async function look(h: Harness, afterMs = 300_000): Promise<void> {
  h.advance(afterMs)
  await h.catchUp()
}

const offers = (h: Harness, cluster: string): readonly string[] =>
  h.forge.writes.filter((write) => write.startsWith(`pull slipway/bundle-${cluster}-`))

test('a rejected bundle blocks no other cluster and is retried', async () => {
  const h = await harness()
  await h.hint({ kind: 'branch-pushed', branch: 'main', commit: h.forge.head('main') })
  const createBranch = h.forge.createBranch.bind(h.forge)
  let tries = 0
  h.forge.createBranch = async () => {
    tries += 1
    throw REFUSED
  }
  await mergeAlpha(h)
  await merged(h)
  expect(await jobOf(h, 'alpha')).toMatchObject({ state: 'waiting' })
  expect(await jobOf(h)).toMatchObject({ state: 'queued' })
  expect(h.logged.filter((line) => line.includes('alpha') && line.includes('rule violations found'))).toHaveLength(1)

  for (let i = 0; i < 12; i += 1) await look(h)
  expect(tries).toBeGreaterThan(1)
  expect(tries).toBeLessThan(6)
  h.forge.createBranch = createBranch
  await look(h, 3_600_000)
  expect(offers(h, 'alpha')).toHaveLength(1)
  await look(h, 3_600_000)
  expect(offers(h, 'alpha')).toHaveLength(1)
})

test('a push does not open a second pull request for the same bundle', async () => {
  const h = await harness()
  await merged(h)
  const push = async (files: Readonly<Record<string, string>>, branch = 'main') =>
    h.hint({ kind: 'branch-pushed', branch: 'main', commit: h.forge.push(branch, files) })
  const open = async () => (await h.forge.openPullRequests(h.forge.repo)).map(({ number }) => number)
  await push({ [SYNC]: 'by: hand\n' })
  const [offer] = await h.forge.openPullRequests(h.forge.repo)
  await push({ 'clusters/home/apps/shop.yaml': 'a: 1\n' })
  expect(await open()).toEqual([offer!.number])
  // A user's edit stays, and the pull request then no longer has the bundle.
  await push({ [SYNC]: 'by: somebody\n' }, offer!.headBranch)
  await push({ 'clusters/home/apps/shop.yaml': 'a: 2\n' })
  expect(await open()).toHaveLength(2)
  expect(h.forge.text(h.forge.head(offer!.headBranch), SYNC)).toBe('by: somebody\n')
})

test('finds bundle changes of a newer release, so that Slipway’s own pull requests include them', async () => {
  const h = await harness()
  await merged(h)
  const missing = async () => [
    ...(await missingBundle(h.app, await h.forge.repository(h.forge.repo), h.forge.head('main'), 'home')).keys(),
  ]
  expect(await missing()).toEqual([])
  h.forge.push('main', { [SYNC]: 'by: the release before\n' })
  expect(await missing()).toEqual([SYNC])
})

test('does not commit on top of a user’s push to a Slipway branch, which would let them approve it', async () => {
  const h = await harness()
  await h.hint({ kind: 'branch-pushed', branch: 'main', commit: h.forge.head('main') })
  await mergeAlpha(h)
  const [pull] = await h.forge.openPullRequests(h.forge.repo)
  const pushed = h.forge.push(pull!.headBranch, { [SYNC.replace('home', 'alpha')]: 'mine: true\n' })
  await h.hint({ kind: 'pull-changed', number: pull!.number })
  expect(h.forge.head(pull!.headBranch)).toBe(pushed)
  expect(h.forge.checks.get(pushed)).toMatchObject({ state: 'failure' })
})

test('an oversized bundle file blocks no other cluster', async () => {
  const h = await harness()
  await h.hint({ kind: 'branch-pushed', branch: 'main', commit: h.forge.head('main') })
  await mergeAlpha(h)
  h.forge.push('main', { 'clusters/alpha/gitops/flux-system/gotk-sync.yaml': `# ${'x'.repeat(1024 * 1024)}\n` })
  await merged(h)
  expect(await jobOf(h)).toMatchObject({ state: 'queued' })
})

test('a cluster that fails to sync blocks no other and is retried', async () => {
  const h = await harness()
  await h.hint({ kind: 'branch-pushed', branch: 'main', commit: h.forge.head('main') })
  const alpha = homeSpec(['v-1'], 'alpha')
  h.forge.push('main', { 'clusters/alpha/cluster.yaml': alpha, [SPEC]: homeSpec() })
  // The first request that concerns a single cluster.
  h.forge.failNext('readFiles', new Problem({ code: 'policy', what: 'the policy is read first', retry: 'never' }))
  h.forge.failNext('readFiles', new Problem({ code: 'forge.unavailable', what: 'no answer', retry: 'now' }))
  await syncDefaultBranch(h.app, h.forge.repo)
  await h.drain()
  expect(h.logged.filter((line) => line.startsWith('warn'))).toEqual([expect.stringContaining('no answer')])
  await h.wait(600_000)
  expect(await jobOf(h)).toMatchObject({ state: 'waiting' })
  expect(await jobOf(h, 'alpha')).toMatchObject({ state: 'waiting' })
})

test('stops at a rate limit and syncs the rest later', async () => {
  const h = await harness()
  await h.hint({ kind: 'branch-pushed', branch: 'main', commit: h.forge.head('main') })
  h.forge.failNext('createBranch', new Problem({ code: 'forge.rate-limited', what: 'slow down', retry: 'later' }))
  await mergeAlpha(h)
  expect(offers(h, 'alpha')).toEqual([])
  await look(h)
  expect(offers(h, 'alpha')).toHaveLength(1)
})

/** Runs the queued job and reports the resulting facts. */
async function finish(h: Harness, runner: FakeRunner, before: Facts): Promise<Facts> {
  const { order, fence } = await runner.take()
  const { plan } = await deriveCluster(h.app, h.forge.info, order.commit, 'home', { ...KEPT, facts: before })
  await runner.events(order.id, fence, numbered([{ kind: 'finished', outcome: 'succeeded', notes: [] }]))
  const facts = applied(plan!, before)
  await runner.facts(facts)
  await h.drain()
  return facts
}

const KEPT = { hash: '', runner: 'closet', receivedAt: '' }

test('a renamed default branch gets a new bundle and a run that reconfigures the engine', async () => {
  const h = await harness()
  const runner = await enrolled(h)
  const number = await merged(h)
  const facts = await finish(h, runner, emptyFacts('home'))
  const done = await jobOf(h)
  expect(h.forge.text(h.forge.head('main'), SYNC)).toContain('branch: main')

  h.forge.rename('trunk')
  await look(h)
  const [offer] = offers(h, 'home')
  const branch = offer!.slice('pull '.length)
  expect(h.forge.text(h.forge.head(branch), SYNC)).toContain('branch: trunk')
  // Until it is merged, the old bundle would point the engine back.
  expect(await jobOf(h)).toEqual(done)
  await look(h)
  expect(offers(h, 'home')).toHaveLength(1)

  const commit = h.forge.merge((await h.forge.openPullRequests(h.forge.repo))[0]!.number)
  await look(h)
  const job = await jobOf(h)
  expect(job).toMatchObject({ state: 'queued', order: { commit, pull: number } })
  const { plan } = (await h.store.get<JobDocument>(keys.job(job!.order.id)))!.value
  expect(plan?.steps.map(({ kind }) => kind)).toContain('point-engine')
  expect(plan?.steps.map(({ kind }) => kind)).not.toContain('create-vm')
  await finish(h, runner, facts)
  const pointed = await jobOf(h)
  await look(h)
  expect(await jobOf(h)).toEqual(pointed)
})

test('an unclaimed job is planned again after the default branch is renamed', async () => {
  const h = await harness()
  await merged(h)
  const before = await jobOf(h)
  h.forge.rename('trunk')
  await look(h)
  h.forge.merge((await h.forge.openPullRequests(h.forge.repo))[0]!.number)
  await look(h)
  const job = await jobOf(h)
  expect(job).toMatchObject({ state: 'queued', order: { id: before?.order.id } })
  expect(job?.order.planDigest).not.toBe(before?.order.planDigest)
})

test('renaming the default branch does not restart a cancelled job', async () => {
  const h = await harness()
  const number = await merged(h)
  await h.hint({ kind: 'comment-added', number, commentId: h.forge.say(number, 'ada', '/slipway cancel home') })
  h.forge.rename('trunk')
  await look(h)
  h.forge.merge((await h.forge.openPullRequests(h.forge.repo))[0]!.number)
  await look(h)
  expect(await jobOf(h)).toMatchObject({ state: 'cancelled' })
})

test('a raised default comes in a pull request that names the version, the reason and what restarts', async () => {
  const h = await harness()
  const withLonghorn = (settings: string): string =>
    `${homeSpec()}  components: { longhorn: { replicas: 1, ${settings} } }\n`
  await h.hint({ kind: 'branch-pushed', branch: 'main', commit: h.forge.head('main') })
  const pinned = h.forge.push('earlier', { [SPEC]: withLonghorn('version: 1.12.1') })
  const { bundle = [] } = await deriveCluster(h.app, h.forge.info, pinned, 'home', undefined)
  const created = vi.spyOn(h.forge, 'createPullRequest')
  const commit = h.forge.push('main', { ...Object.fromEntries(bundle), [SPEC]: withLonghorn('') })
  await h.hint({ kind: 'branch-pushed', branch: 'main', commit })
  expect(h.forge.head('main')).toBe(commit)
  expect(created.mock.calls.map(([, { body }]) => body)).toEqual([
    expect.stringMatching(/from 1\.12\.1 to 1\.12\.2, because 1\.12\.1 can lose acknowledged writes.*That restarts/),
  ])
})
