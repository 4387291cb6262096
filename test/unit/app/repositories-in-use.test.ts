import { expect, test } from 'vitest'
import { keys } from '../../../src/app/state/documents.ts'
import { enrolled } from './fake-runner.ts'
import { type Harness, harness, homeSpec } from './harness.ts'
import { jobOf } from './scenario.ts'

const SPEC = 'clusters/home/cluster.yaml'
const CLUSTER_API = 'apiVersion: cluster.x-k8s.io/v1beta1\nkind: Cluster\n'
const SECRET = { 'secret.yaml': 'apiVersion: v1\nkind: Secret\nmetadata: { name: a }\nstringData: { a: b }\n' }

function propose(h: Harness, files: Record<string, string>, options = {}): number {
  const branch = h.app.random.id()
  h.forge.push(branch, files)
  return h.forge.open(branch, options)
}

test.each([
  ['has nothing of Slipway', {}, SECRET, {}],
  ['holds clusters of another tool', { [SPEC]: CLUSTER_API }, { [SPEC]: `${CLUSTER_API}spec: {}\n` }, {}],
  ['gets a cluster file from a fork', {}, { [SPEC]: homeSpec() }, { fork: true }],
])('writes nothing to a repository that %s', async (_, onMain, files, options) => {
  const h = await harness({ unnamed: true })
  const commit = h.forge.push('main', onMain)
  const number = propose(h, files, options)
  await h.restart()
  await h.hint({ kind: 'branch-pushed', branch: 'main', commit })
  await h.hint({ kind: 'pull-changed', number })
  await h.hint({ kind: 'comment-added', number, commentId: h.forge.say(number, 'ada', '/slipway plan') })
  expect(h.forge.writes).toEqual([])
  expect(await h.store.list(keys.clusters(h.forge.repo))).toEqual([])
})

test.each([
  [SPEC, homeSpec()],
  ['clusters/home/Cluster.yaml', homeSpec()],
  ['slipway.policy.yaml', ''],
])('checks the pull request that adds %s, with or without its webhook', async (path, text) => {
  for (const webhook of [true, false]) {
    const h = await harness({ unnamed: true })
    await h.restart()
    const number = propose(h, { [path]: text })
    await (webhook ? h.hint({ kind: 'pull-changed', number }) : h.wait(361 * 60_000))
    expect(h.forge.checks.size).toBeGreaterThan(0)
  }
})

test('checks every pull request once a runner is enrolled, within one interval', async () => {
  const h = await harness({ unnamed: true })
  await h.restart()
  await enrolled(h)
  propose(h, SECRET)
  await h.wait(9 * 60_000)
  expect(h.forge.checks.size).toBe(1)
})

test('a first cluster that is pushed to the default branch waits for approval', async () => {
  const h = await harness({ unnamed: true })
  await h.restart()
  await h.hint({ kind: 'branch-pushed', branch: 'main', commit: h.forge.push('main', { [SPEC]: homeSpec() }) })
  expect(await jobOf(h)).toMatchObject({ state: 'waiting' })
})

test('a repository gets nothing while it is off the list, not even the work that was pending', async () => {
  let listed = true
  const h = await harness({
    settings: { polling: true, serves: ({ fullName }) => listed && fullName === 'ada/homelab' },
  })
  await h.restart()
  h.forge.push('main', { [SPEC]: homeSpec() })
  await h.catchUp()
  const number = propose(h, { [SPEC]: homeSpec(['w-1', 'w-2']) })
  await h.deliver({ kind: 'pull-changed', number })
  await h.app.scheduler.schedule({ name: 'sync-pull-request', key: JSON.stringify({ repo: h.forge.repo, number }) })
  listed = false
  h.forge.writes.length = 0
  await h.restart()
  await h.wait(60_000)
  expect(h.forge.writes).toEqual([])
  listed = true
  await h.wait(60_000)
  expect([...h.forge.comments.keys()]).toContainEqual(expect.stringContaining(String(number)))
})
