import { expect, test } from 'vitest'
import { enrolled, factsWithStrays, type FakeRunner, numbered } from './fake-runner.ts'
import { type Harness, harness } from './harness.ts'
import { jobOf, lastReply, merged } from './scenario.ts'

/** Longer than the longest backoff of a delivery. */
const NEXT_TRY_MS = 1_800_001

async function stops(h: Harness, runner: FakeRunner, code = 'kubeadm.preflight'): Promise<string> {
  const { order, fence } = await runner.take()
  const problem = { code, what: 'swap is on', retry: 'later' } as const
  const report = numbered([
    { kind: 'started', runner: 'closet', steps: 1 },
    { kind: 'step-failed', step: 'join-node/w-1', problem, tookMs: 10 },
    { kind: 'finished', outcome: 'stopped', notes: [] },
  ])
  await runner.events(order.id, fence, report)
  await h.drain()
  return order.id
}

async function say(h: Harness, number: number, body: string): Promise<void> {
  const commentId = h.forge.say(number, 'ada', body)
  await h.hint({ kind: 'comment-added', number, commentId })
}

async function later(h: Harness): Promise<void> {
  h.advance(NEXT_TRY_MS)
  await h.drain()
}

test('a retried apply command does nothing after a later cancel', async () => {
  const h = await harness()
  const runner = await enrolled(h)
  const number = await merged(h)
  const stopped = await stops(h, runner)
  h.forge.failNext('permission', new Error('the forge is down'))
  await say(h, number, '/slipway apply home')
  h.advance(1_000)
  await say(h, number, '/slipway cancel home')
  await later(h)
  expect(await jobOf(h)).toMatchObject({ state: 'stopped', order: { id: stopped } })
  expect(lastReply(h, number)).toContain('was cancelled after your comment')
  // A new comment counts.
  await say(h, number, '/slipway apply home')
  expect(await jobOf(h)).toMatchObject({ state: 'queued' })
})

test('a comment with cancel and then apply runs both', async () => {
  const h = await harness()
  const number = await merged(h)
  const first = (await jobOf(h))?.order.id
  await say(h, number, '/slipway cancel home\n/slipway apply home')
  const job = await jobOf(h)
  expect(job).toMatchObject({ state: 'queued' })
  expect(job?.order.id).not.toBe(first)
})

test('does not repeat a comment’s first command when its second is retried', async () => {
  const h = await harness()
  const runner = await enrolled(h)
  const number = await merged(h)
  await stops(h, runner)
  h.forge.failNext('pullRequest', new Error('the forge is down'))
  await say(h, number, '/slipway apply home\n/slipway plan')
  await stops(h, runner)
  await later(h)
  // Repeating the first would have queued it.
  expect(await jobOf(h)).toMatchObject({ state: 'waiting', why: { code: 'plan.looking' } })
  expect(lastReply(h, number)).toMatch(
    /UTC:\n\n`home`: the run was queued\. [^\n]*\n\n`home`: a refresh was requested\. [^\n]*\n$/,
  )
})

test('a late apply command does not approve a plan that was published after it', async () => {
  const h = await harness()
  const runner = await enrolled(h)
  const number = await merged(h)
  const stray = { connection: 'lab', node: 'pve1', vmid: 499, name: 'w-9', disks: [{ volume: 'v', sizeGiB: 40 }] }
  const goes = async (...names: readonly string[]): Promise<void> => {
    h.advance(1_000)
    const strays = names.map((name, at) => ({ ...stray, name, vmid: stray.vmid - at }))
    await runner.facts(factsWithStrays(strays))
    await h.drain()
  }
  await goes('w-9')
  h.forge.failNext('permission', new Error('the forge is down'))
  await say(h, number, '/slipway apply home')
  await goes('w-9', 'photos')
  await later(h)
  expect(await jobOf(h)).toMatchObject({ state: 'waiting', why: { code: 'policy.approvals' } })
  expect(lastReply(h, number)).toContain('the plan changed after your comment')
  await say(h, number, '/slipway apply home')
  expect(JSON.stringify(await jobOf(h))).toContain('ada')
})

test('--ignore-unhealthy applies to the one job that follows a stop for unhealthy workloads', async () => {
  const h = await harness()
  const runner = await enrolled(h)
  const number = await merged(h)
  const stopped = await stops(h, runner)
  await say(h, number, '/slipway apply --ignore-unhealthy')
  expect(await jobOf(h)).toMatchObject({ state: 'stopped', order: { id: stopped } })

  await say(h, number, '/slipway apply')
  await stops(h, runner, 'kube.workloads-unhealthy')
  await say(h, number, '/slipway apply --ignore-unhealthy home')
  expect(await jobOf(h)).toMatchObject({ state: 'queued', order: { ignoreUnhealthy: true } })

  await stops(h, runner, 'kube.workloads-unhealthy')
  await say(h, number, '/slipway apply')
  expect(await jobOf(h)).toMatchObject({ state: 'queued' })
  expect((await jobOf(h))?.order).not.toHaveProperty('ignoreUnhealthy')
})
