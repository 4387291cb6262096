import { expect, test } from 'vitest'
import { updateDocument } from '../../../src/app/state/update-document.ts'
import { type ClusterDocument, type JobDocument, keys } from '../../../src/app/state/documents.ts'
import { runComment } from '../../../src/app/publish/run-comment.ts'
import { clusterStatus } from '../../../src/app/status/status.ts'
import { LEASE_MS } from '../../../src/core/model/job.ts'
import { PLANNER } from '../../../src/core/model/plan.ts'
import { enrolled } from './fake-runner.ts'
import { type Harness, harness, homeSpec } from './harness.ts'
import { jobOf, merged, pullRequestOf } from './scenario.ts'

const OLD_DIGEST = '1'.repeat(64)

/** Rewrites the newest job as if another release had planned it. */
async function plannedBy(h: Harness, planner: number): Promise<void> {
  await updateDocument<JobDocument>(h.store, keys.job((await jobOf(h))!.order.id), (document) => {
    const { job } = document!
    return { ...document!, job: { ...job, order: { ...job.order, planner, planDigest: OLD_DIGEST } } }
  })
}

async function overwrite(h: Harness, key: string, value: unknown): Promise<void> {
  await h.store.put(key, value, (await h.store.get(key))?.version)
}

test('a job that the previous release queued is planned again before any runner gets it', async () => {
  const h = await harness()
  const runner = await enrolled(h)
  await merged(h)
  const { order } = (await jobOf(h))!
  await plannedBy(h, PLANNER - 1)
  expect((await runner.poll({ planners: [PLANNER - 1] })).body.job).toBeUndefined()
  await h.restart()
  expect((await runner.take()).order).toEqual(order)
})

test('a waiting job is planned again at the start, even if the planner version is the same', async () => {
  const h = await harness()
  h.forge.push('main', {
    'slipway.policy.yaml': 'apiVersion: slipway.dev/v1alpha1\nkind: Policy\nspec: { apply: { onMerge: never } }\n',
  })
  await merged(h)
  const before = await jobOf(h)
  expect(before?.state).toBe('waiting')
  await plannedBy(h, PLANNER)
  await h.restart()
  expect(await jobOf(h)).toEqual(before)
})

test('an interrupted job is left to the old runner until that runner is upgraded', async () => {
  const h = await harness()
  const runner = await enrolled(h)
  await merged(h)
  await runner.take()
  await plannedBy(h, PLANNER - 1)
  expect((await runner.poll({ planners: [PLANNER - 1] })).body.job).toBeDefined()
  h.advance(LEASE_MS + 1)
  await h.restart()
  expect(await jobOf(h)).toMatchObject({ state: 'running', order: { planDigest: OLD_DIGEST } })

  expect((await runner.poll()).body.job).toBeUndefined()
  await h.drain()
  expect((await runner.take()).order.planner).toBe(PLANNER)
})

test.each([
  [PLANNER - 1, 'upgrade the runner'],
  [PLANNER + 1, 'upgrade the app'],
])('a runner with planner version %i and the pull request are told to %s', async (planner, advice) => {
  const h = await harness()
  const runner = await enrolled(h)
  expect((await runner.poll({ planners: [planner] })).body.note).toContain(advice)
  const number = await merged(h)
  const { status, body } = await runner.poll({ planners: [planner] })
  expect(status).toBe(200)
  expect(Object.keys(body).toSorted()).toEqual(['factsWanted', 'note', 'paceMs'])
  expect((await runComment(h.app, (await pullRequestOf(h, number))!, 60_000))?.markdown).toContain(advice)
})

test.each(['cluster', 'job', 'facts'] as const)(
  'an invalid %s document is reported, left alone, and blocks no other cluster',
  async (kind) => {
    const h = await harness()
    const runner = await enrolled(h)
    await merged(h)
    const other = homeSpec([], 'lab').replaceAll('10.4.0.11', '10.4.0.51').replace('id: 401', 'id: 451')
    h.forge.push('add-lab', { 'clusters/lab/cluster.yaml': other })
    const number = h.forge.open('add-lab', { fork: false })
    await h.hint({ kind: 'pull-changed', number })
    h.forge.merge(number)
    await h.hint({ kind: 'pull-changed', number })

    const key = kind === 'job' ? keys.job((await jobOf(h))!.order.id) : keys[kind](h.forge.repo, 'home')
    await overwrite(h, key, { damaged: true })
    await h.restart()

    await expect(h.app.store.get(key)).rejects.toMatchObject({ code: 'store.invalid-document', where: key })
    expect((await clusterStatus(h.app)).map(({ cluster }) => cluster)).toEqual(['lab'])
    // Two runners, because the first may get the job of `home`, which needs no facts.
    for (const each of [runner, await enrolled(h, 'attic')]) expect((await each.poll()).status).toBe(200)
    expect((await jobOf(h, 'lab'))?.state).toBe('running')
    expect((await h.store.get(key))?.value).toEqual({ damaged: true })
    expect(h.logged.filter((line) => line.startsWith(`error the document ${key} `))).toHaveLength(1)
  },
)

test('a listing fills its page past invalid documents', async () => {
  const h = await harness()
  for (const [index, value] of [{ text: 'a' }, {}, {}, { text: 'b' }, { text: 'c' }].entries())
    await h.store.put(`log/job/${index}`, value, undefined)
  expect((await h.app.store.list('log/', { limit: 2 })).map(({ key }) => key)).toEqual(['log/job/0', 'log/job/3'])
})

test('an unknown field survives a rewrite, and an invalid document is never written', async () => {
  const h = await harness()
  const key = keys.cluster(h.forge.repo, 'home')
  await overwrite(h, key, { repo: h.forge.repo, cluster: 'home', fence: 0, orphaned: false, extra: 1 })
  await updateDocument<ClusterDocument>(h.app.store, key, (document) => document && { ...document, fence: 1 })
  await expect(updateDocument<object>(h.app.store, key, () => ({}))).rejects.toThrow(TypeError)
  expect((await h.store.get(key))?.value).toMatchObject({ fence: 1, extra: 1 })
})
