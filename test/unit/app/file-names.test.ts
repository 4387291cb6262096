import { expect, test } from 'vitest'
import { reconcileCluster } from '../../../src/app/jobs/reconcile-cluster.ts'
import { type ClusterDocument, keys } from '../../../src/app/state/documents.ts'
import { updateDocument } from '../../../src/app/state/update-document.ts'
import { enrolled, factsWithStrays } from './fake-runner.ts'
import { harness, homeSpec } from './harness.ts'
import { jobOf, merged, SPEC } from './scenario.ts'

const policy = (spec: string): string => `apiVersion: slipway.dev/v1alpha1\nkind: Policy\nspec: ${spec}\n`
const NEVER = policy('{ apply: { onMerge: never } }')

test.each([
  [['slipway.policy.yml'], 'policy.merge'],
  [['slipway.policy.yml', 'slipway.policy.yaml'], 'policy.unreadable'],
  [['Slipway.Policy.YAML'], 'policy.unreadable'],
  [['slipway-policy.yaml'], 'policy.unreadable'],
  [['.slipway_polcy.yml'], 'policy.unreadable'],
  [['slipway.policy'], 'policy.unreadable'],
  [['.github/slipway.policy.yaml'], 'policy.unreadable'],
  [['clusters/home/policy.yaml'], 'policy.unreadable'],
])('a merge waits with a strict policy in %s', async (files, code) => {
  const h = await harness()
  h.forge.push('main', Object.fromEntries(files.map((file) => [file, NEVER])))
  await merged(h)
  expect(await jobOf(h)).toMatchObject({ state: 'waiting', why: { code } })
})

test("samples and other tools' policies are not near misses", async () => {
  const h = await harness()
  const samples = { 'examples/slipway.policy.yaml': NEVER, 'slipway.policy.example.yaml': NEVER }
  h.forge.push('main', { ...samples, 'policy.yaml': 'kind: Policy', 'network-policy.yaml': 'a: b' })
  await merged(h)
  expect(await jobOf(h)).toMatchObject({ state: 'queued' })
})

test('applies a cluster.yml and rejects a second cluster file', async () => {
  const h = await harness()
  h.forge.push('add', { 'clusters/home/cluster.yml': homeSpec() })
  const number = h.forge.open('add')
  await h.hint({ kind: 'pull-changed', number })
  h.forge.merge(number)
  await h.hint({ kind: 'pull-changed', number })
  expect(await jobOf(h)).toMatchObject({ state: 'queued' })

  await h.hint({ kind: 'branch-pushed', branch: 'main', commit: h.forge.push('main', { [SPEC]: homeSpec() }) })
  expect(await jobOf(h)).toMatchObject({ state: 'waiting', why: { code: 'file.duplicate' } })
})

test('a looser .yml policy that an earlier release ignored does not start a waiting destruction', async () => {
  const h = await harness()
  const runner = await enrolled(h)
  const number = await merged(h)
  const stray = { connection: 'lab', node: 'pve1', vmid: 499, name: 'w-9', disks: [{ volume: 'v', sizeGiB: 40 }] }
  await runner.facts(factsWithStrays([stray]))
  await h.drain()
  const approve = () =>
    h.hint({ kind: 'comment-added', number, commentId: h.forge.say(number, 'ada', '/slipway apply') })
  await approve()
  await updateDocument<ClusterDocument>(h.app.store, keys.cluster(h.forge.repo, 'home'), (current) => {
    const { ymlPolicy: _, ...wanted } = current!.wanted!
    return { ...current!, wanted }
  })
  h.forge.push('main', { 'slipway.policy.yml': policy('{ destroy: { approvals: 1, coolingOff: 0s } }') })
  await reconcileCluster(h.app, h.forge.repo, 'home')
  expect(await jobOf(h)).toMatchObject({ state: 'waiting', why: { code: 'policy.approvals' } })
  await approve()
  expect(await jobOf(h)).toMatchObject({ state: 'queued' })
})
