import { expect, test } from 'vitest'
import { keys } from '../../../src/app/state/documents.ts'
import { publish, PUBLISH_INTERVAL_MS, schedulePublish } from '../../../src/app/publish/publish.ts'
import { sweep } from '../../../src/app/events/sweep.ts'
import { Problem } from '../../../src/core/model/problem.ts'
import type { CommandReply } from '../../../src/core/report/run.ts'
import type { RunEvent } from '../../../src/core/model/run-event.ts'
import { type FakeRunner, enrolled, numbered } from './fake-runner.ts'
import { type Harness, harness } from './harness.ts'
import { merged } from './scenario.ts'

const edits = (h: Harness): number => h.forge.writes.filter((write) => write === 'comment 1/run').length

/** A run of many steps that are reported one by one. Returns a function for the final report. */
async function busy(
  h: Harness,
): Promise<{ runner: FakeRunner; report: (events: readonly RunEvent[]) => Promise<void> }> {
  const runner = await enrolled(h)
  await merged(h)
  const { order, fence } = await runner.take()
  await h.drain()
  return {
    runner,
    report: async (events) => {
      await runner.events(order.id, fence, events)
    },
  }
}

test('a busy run edits its comment at most once every few seconds, and shows its last state', async () => {
  const h = await harness()
  const { report } = await busy(h)
  const before = edits(h)
  const started = Date.parse(await h.store.now())
  const steps = Array.from({ length: 30 }, (_, i) => ({ kind: 'step-started', step: `create-vm/w-${i}` }) as const)
  for (const [i, event] of numbered(steps).entries()) {
    await report([event])
    // Reports arrive faster than comments may be edited.
    if (i % 10 === 9) await h.drain()
  }
  await report(numbered([{ kind: 'finished', outcome: 'succeeded', notes: ['the very last word'] }], 31))
  await h.drain()
  const passed = Date.parse(await h.store.now()) - started
  expect(edits(h) - before).toBeLessThanOrEqual(1 + passed / PUBLISH_INTERVAL_MS)
  expect(h.forge.comments.get('1/run')).toContain('the very last word')
})

test('concurrent publishers write once', async () => {
  const h = await harness()
  await busy(h)
  const subject = { repo: h.forge.repo, kind: 'run', number: 1 } as const
  h.advance(60_000)
  const before = edits(h)
  await h.app.store.put(
    keys.pull(h.forge.repo, 1),
    { ...(await h.store.get<object>(keys.pull(h.forge.repo, 1)))!.value, answer: reply('new') },
    (await h.store.get(keys.pull(h.forge.repo, 1)))!.version,
  )
  await schedulePublish(h.app, subject)
  await Promise.all([publish(h.app, subject), publish(h.app, subject), publish(h.app, subject)])
  await h.drain()
  expect(edits(h) - before).toBe(1)
})

test('a later sweep retries a failed publish', async () => {
  const h = await harness()
  const { report } = await busy(h)
  h.forge.failNext('upsertComment', new Problem({ code: 'forge.rate-limited', what: 'slow down', retry: 'later' }))
  await report(numbered([{ kind: 'finished', outcome: 'succeeded', notes: ['shown in the end'] }]))
  await h.drain()
  h.advance(10_000)
  await sweep(h.app)
  await h.drain()
  expect(h.forge.comments.get('1/run')).toContain('shown in the end')
  expect(await h.store.list('dirty/')).toEqual([])
})

/** Marks the run as changed and sweeps. Returns whether a publish was attempted. */
async function republished(h: Harness): Promise<void> {
  await schedulePublish(h.app, { repo: h.forge.repo, kind: 'run', number: 1 })
  h.crash()
  await sweep(h.app)
}

test('retries a failing publish with backoff and eventually gives up', async () => {
  const h = await harness()
  const { report } = await busy(h)
  await report(numbered([{ kind: 'finished', outcome: 'succeeded', notes: ['shown late'] }]))
  h.crash()
  const failure = new Problem({ code: 'forge.unavailable', what: 'no answer', retry: 'now' })
  let tries = 0
  const upsertComment = h.forge.upsertComment.bind(h.forge)
  h.forge.upsertComment = () => {
    tries += 1
    return Promise.reject(failure)
  }
  // Each sweep also publishes other subjects, which takes seconds.
  for (const times of [1, 2]) {
    await sweep(h.app)
    await sweep(h.app)
    expect(tries).toBe(times)
    h.advance(10_000)
  }
  for (let i = 0; i < 20 && (await h.store.list('dirty/')).length > 0; i += 1) {
    h.advance(1_800_000)
    await sweep(h.app)
    h.crash()
  }
  expect(tries).toBe(12)
  h.forge.upsertComment = upsertComment
  h.advance(1_800_000)
  await republished(h)
  expect(h.forge.comments.get('1/run')).toContain('shown late')
})

test('gives up at once after a permanent rejection', async () => {
  const h = await harness()
  const { report } = await busy(h)
  await report(numbered([{ kind: 'finished', outcome: 'succeeded', notes: ['never taken'] }]))
  h.forge.failNext('upsertComment', new Problem({ code: 'forge.refused', what: 'no', retry: 'never' }))
  await h.drain()
  const left = (await h.store.list('dirty/')).map(({ key }) => key)
  expect(left.filter((key) => key.includes('/run/'))).toEqual([])
})

test('a sweep publishes a constantly changing subject only once', async () => {
  const h = await harness()
  await busy(h)
  const subject = { repo: h.forge.repo, kind: 'run', number: 1 } as const
  const upsertComment = h.forge.upsertComment.bind(h.forge)
  let rounds = 0
  h.forge.upsertComment = async (...given) => {
    rounds += 1
    // It changes during publishing.
    await schedulePublish(h.app, subject)
    const before = (await h.store.get<object>(keys.pull(h.forge.repo, 1)))!
    await h.store.put(before.key, { ...before.value, answer: reply(`change ${rounds}`) }, before.version)
    return upsertComment(...given)
  }
  const pull = (await h.store.get<object>(keys.pull(h.forge.repo, 1)))!
  await h.store.put(pull.key, { ...pull.value, answer: reply('change') }, pull.version)
  await schedulePublish(h.app, subject)
  h.crash()
  await sweep(h.app)
  expect(rounds).toBe(1)
})

function reply(text: string): CommandReply {
  return { text, at: '2026-01-05T20:00:00.000Z', to: 'ada' }
}
