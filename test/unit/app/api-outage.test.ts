import { expect, test } from 'vitest'
import type { Facts, HostFacts } from '../../../src/core/model/facts.ts'
import { finishRun, withCores } from './built-cluster.ts'
import { enrolled, numbered } from './fake-runner.ts'
import { harness, homeSpec } from './harness.ts'
import { jobOf, merged, openAndPlan, pullRequestOf } from './scenario.ts'

const RESIZED = homeSpec().replace(/cores: \d+/, 'cores: 7')
const LABELLED = RESIZED.replace(/cores: \d+/, '$&, labels: { rack: a }')

async function built() {
  const h = await harness()
  const runner = await enrolled(h)
  await merged(h)
  const facts = await finishRun(h, runner)
  const upload = async (observed: Facts) => {
    h.advance(60_000)
    expect((await runner.facts({ ...observed, takenAt: await h.app.store.now() })).status).toBe(200)
    await h.drain()
  }
  const { kubernetes, gitops: _, ...rest } = facts
  const down: Facts = { ...rest, apiSilent: true, lastSeen: { at: facts.takenAt, kubernetes: kubernetes! } }
  return { h, runner, facts, down, upload }
}

test('an open pull request says that the API is unreachable, and gets its plan without a push', async () => {
  const { h, facts, down, upload } = await built()
  await upload(down)
  const number = await openAndPlan(h, { spec: RESIZED, branch: 'resize' })
  const comment = () => h.forge.comments.get(`${number}/plan`)
  const check = async () => (await pullRequestOf(h, number))?.check.state
  expect(comment()).toMatch(/^### `home`: the Kubernetes API is unreachable.*last seen at.*without a push/s)
  expect(await check()).toBe('failure')
  const { lastSeen: _, ...neverSeen } = down
  await upload(neverSeen)
  expect(await check()).toBe('pending')
  await upload(facts)
  expect(comment()).toMatch(/^### `home`: 1 machine reboots/)
  expect(await check()).toBe('success')
})

test('a pull request that was merged during an outage is planned afterwards, and waits for approval', async () => {
  const { h, facts, down, upload } = await built()
  await upload(down)
  await merged(h, { spec: RESIZED, branch: 'resize' })
  expect(await jobOf(h)).toMatchObject({ state: 'waiting', why: { code: 'plan.api-unreachable' } })
  await upload(facts)
  expect(await jobOf(h)).toMatchObject({ state: 'waiting', why: { code: 'plan.not-reviewed' } })
})

test.each([
  ['the rest waits for approval', false, { state: 'waiting', why: { code: 'plan.moved' } }],
  ['no job follows if nothing is left', true, { state: 'succeeded', notes: ['repaired'] }],
])('after a repair, %s', async (_, isResized, expected) => {
  const { h, runner, facts, down, upload } = await built()
  const cp = down.machines['cp-1']!
  const stopped = { vm: { ...cp.vm!, running: false }, host: { reachable: false, kubeadm: 'none' } } as const
  await upload({ ...down, machines: { ...down.machines, 'cp-1': stopped } })
  await merged(h, { spec: RESIZED, branch: 'resize' })
  const { order, fence } = await runner.take()
  await runner.events(order.id, fence, numbered([{ kind: 'finished', outcome: 'succeeded', notes: ['repaired'] }]))
  await upload(isResized ? withCores(facts, 'cp-1', 7) : facts)
  expect(await jobOf(h)).toMatchObject(expected)
})

test.each([
  ['review', false, 'plan.moved'],
  ['approval', true, 'plan.not-reviewed'],
])('the %s of repairs does not cover a harmless change that they left out', async (_, isApproved, code) => {
  const { h, runner, facts, down, upload } = await built()
  const cp = down.machines['cp-1']!
  const stopped = { vm: { ...cp.vm!, running: false }, host: { reachable: false, kubeadm: 'none' } } as const
  const repairable = { ...down, machines: { ...down.machines, 'cp-1': stopped } }
  await upload(isApproved ? down : repairable)
  const number = await merged(h, { spec: LABELLED, branch: 'label' })
  if (isApproved) {
    await upload(repairable)
    h.forge.people.set('ada', 'write')
    await h.wait(60_000)
    await h.hint({ kind: 'comment-added', number, commentId: h.forge.say(number, 'ada', '/slipway apply') })
  }
  const { order, fence } = await runner.take()
  await runner.events(order.id, fence, numbered([{ kind: 'finished', outcome: 'succeeded', notes: [] }]))
  await upload(withCores(facts, 'cp-1', 7))
  expect(await jobOf(h)).toMatchObject({ state: 'waiting', why: { code } })
})

const withHost = (facts: Facts, host: HostFacts): Facts => ({
  ...facts,
  machines: { ...facts.machines, 'w-1': { ...facts.machines['w-1'], host } },
})
const outdated = (facts: Facts): Facts =>
  withHost(facts, { ...facts.machines['w-1']!.host!, recipeDigest: '0'.repeat(64) })
const OFF: HostFacts = { reachable: false, kubeadm: 'none', lastSeenAt: '2026-10-01T12:00:00.000Z' }

test('a change without known steps waits for an unreachable node, and then for approval', async () => {
  const { h, facts, upload } = await built()
  await upload(withHost(facts, OFF))
  const number = await openAndPlan(h, { spec: `${homeSpec()}# open\n`, branch: 'open' })
  expect(h.forge.comments.get(`${number}/plan`)).toMatch(/^### `home`: w-1 is unreachable.*last seen.*without a push/s)
  await merged(h, { spec: `${homeSpec()}# edited\n`, branch: 'edit' })
  expect(await jobOf(h)).toMatchObject({ state: 'waiting', why: { code: 'plan.host-unreachable' } })
  await upload(outdated(facts))
  expect(await jobOf(h)).toMatchObject({ state: 'waiting', why: { code: 'plan.moved' } })
})

test('what a run left out is planned when the node returns', async () => {
  const { h, runner, facts, upload } = await built()
  await upload(withHost(facts, OFF))
  await merged(h, { spec: RESIZED, branch: 'resize' })
  const { order, fence } = await runner.take()
  await runner.events(order.id, fence, numbered([{ kind: 'finished', outcome: 'succeeded', notes: [] }]))
  const resized = withCores(facts, 'cp-1', 7)
  await upload(withHost(resized, OFF))
  expect(await jobOf(h)).toMatchObject({ state: 'succeeded' })
  await upload(outdated(resized))
  expect(await jobOf(h)).toMatchObject({ state: 'waiting', why: { code: 'plan.moved' } })
})

/** The hosts still respond over SSH. */
const withoutProxmox = (facts: Facts): Facts => ({
  ...facts,
  providerErrors: { lab: 'no response' },
  machines: Object.fromEntries(Object.entries(facts.machines).map(([name, { host }]) => [name, { host: host! }])),
})

test('a resize that was merged while Proxmox is unreachable waits for it, and then for approval', async () => {
  const { h, facts, upload } = await built()
  await upload(withoutProxmox(facts))
  await merged(h, { spec: RESIZED, branch: 'resize' })
  expect(await jobOf(h)).toMatchObject({ state: 'waiting', why: { code: 'status.not-seen' } })
  await upload(facts)
  expect(await jobOf(h)).toMatchObject({ state: 'waiting', why: { code: 'plan.moved' } })
})

test('a resize that a run left out is planned when Proxmox returns', async () => {
  const { h, runner, facts, upload } = await built()
  await upload(withoutProxmox(facts))
  await merged(h, { spec: LABELLED, branch: 'label' })
  const { order, fence } = await runner.take()
  await runner.events(order.id, fence, numbered([{ kind: 'finished', outcome: 'succeeded', notes: [] }]))
  await upload(withoutProxmox(facts))
  expect(await jobOf(h)).toMatchObject({ state: 'succeeded' })
  await upload(facts)
  expect(await jobOf(h)).toMatchObject({ state: 'waiting', why: { code: 'plan.moved' } })
})
