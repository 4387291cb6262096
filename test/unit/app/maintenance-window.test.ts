import { expect, test } from 'vitest'
import { deriveCluster } from '../../../src/app/repository/derive-cluster.ts'
import { applied } from '../core/plan-spec.ts'
import { emptyFacts, enrolled } from './fake-runner.ts'
import { harness, homeSpec } from './harness.ts'
import { jobOf, openAndPlan } from './scenario.ts'

const HOUR_MS = 3_600_000
/** The clock is at Saturday, 12:00. */
const OPEN = "{ days: [sat], from: '11:00', to: '13:00' }"
const ON_FRIDAY = "{ days: [fri], from: '22:00', to: '02:00' }"

/** A running cluster, and a merge that restarts its machines. */
async function restarting(window: string) {
  const h = await harness()
  const runner = await enrolled(h)
  const spec = `${homeSpec()}  upgrades: { window: ${window} }\n`
  const first = await openAndPlan(h, { spec })
  const info = await h.forge.repository(h.forge.repo)
  const { plan } = await deriveCluster(h.app, info, h.forge.head('add-home'), 'home', undefined)
  const facts = applied(plan!, emptyFacts('home'))
  await runner.facts(facts)
  h.forge.merge(first)
  await h.hint({ kind: 'pull-changed', number: first })
  const number = await openAndPlan(h, { spec: spec.replace('memory: 8GiB', 'memory: 16GiB'), branch: 'larger' })
  const reviewed = h.forge.comments.get(`${number}/plan`)
  h.forge.merge(number)
  await h.hint({ kind: 'pull-changed', number })
  return {
    h,
    runner,
    facts,
    number,
    comment: (topic: 'plan' | 'run') => (topic === 'plan' ? reviewed : h.forge.comments.get(`${number}/run`)),
    after: async (ms: number) => {
      h.advance(ms)
      await h.drain()
      return jobOf(h)
    },
  }
}

test('a merge in the window is queued at once; if unclaimed, it waits for the next window', async () => {
  const { h, runner, comment, after } = await restarting(OPEN)
  expect(await jobOf(h)).toMatchObject({ state: 'queued' })
  h.advance(HOUR_MS)
  expect((await runner.poll()).body.job).toBeUndefined()
  expect(await after(0)).toMatchObject({ state: 'waiting', why: { code: 'plan.window' } })
  expect(comment('run')).toContain('opens at 2026-11-28 11:00 UTC')
})

test('a started job continues past the end of the window, even on another runner', async () => {
  const { h, runner, facts } = await restarting(OPEN)
  expect((await runner.take()).order.cluster).toBe('home')
  const attic = await enrolled(h, 'attic')
  h.advance(2 * HOUR_MS)
  await attic.facts({ ...facts, runner: 'attic', takenAt: '2026-11-21T14:00:00.000Z' })
  await h.drain()
  expect((await attic.take()).order.cluster).toBe('home')
})

test('a merge before the window says so in the plan, starts automatically and gets the full expiry time', async () => {
  const { h, runner, comment, after } = await restarting(ON_FRIDAY)
  expect(comment('plan')).toContain(
    'so it starts in the maintenance window (from 22:00 to 02:00 UTC on fri). Comment `/slipway apply` to start it sooner',
  )
  expect(await jobOf(h)).toMatchObject({ state: 'waiting', why: { code: 'plan.window' } })
  expect(comment('run')).toContain('which opens at 2026-11-27 22:00 UTC')
  expect(await after(6 * 24 * HOUR_MS)).toMatchObject({ state: 'waiting' })
  const job = await after(10 * HOUR_MS)
  expect(job).toMatchObject({ state: 'queued' })
  expect(Date.parse(job!.order.expiresAt)).toBeGreaterThan(h.app.clock.now() + 72 * HOUR_MS)
  expect((await runner.take()).order.cluster).toBe('home')
})

test('an explicit apply does not wait for the window', async () => {
  const { h, number } = await restarting(ON_FRIDAY)
  const commentId = h.forge.say(number, 'ada', '/slipway apply')
  await h.hint({ kind: 'comment-added', number, commentId })
  expect(await jobOf(h)).toMatchObject({ state: 'queued' })
})

test('a window in a time zone is shown in local time, and opens by it', async () => {
  const { comment, after } = await restarting(OPEN.replace(' }', ', timeZone: America/New_York }'))
  expect(comment('plan')).toContain('(from 11:00 to 13:00 America/New')
  expect(comment('run')).toContain('which opens at 2026-11-21 11:00 America/New')
  expect(await after(3 * HOUR_MS)).toMatchObject({ state: 'waiting' })
  expect(await after(HOUR_MS)).toMatchObject({ state: 'queued' })
})

test('an unknown time zone is a problem of the spec', async () => {
  const h = await harness()
  const number = await openAndPlan(h, {
    spec: `${homeSpec()}  upgrades: { window: ${OPEN.replace(' }', ', timeZone: CEST }')} }\n`,
  })
  expect(h.forge.comments.get(`${number}/plan`)).toMatch(/1 problem, no plan.*timeZone.*Europe\/Berlin/s)
})

test.each([
  ['timeZone: asia/tokyo', /^(?!.*problem).*a new cluster/s],
  ['timeZone: Asia/Tokio', /1 problem.*such as Asia\/Tokyo/s],
  ['tz: Asia/Tokyo', /1 problem.*did you mean "timeZone"/s],
])('a window with "%s" is read or corrected', async (zone, comment) => {
  const h = await harness()
  const number = await openAndPlan(h, {
    spec: `${homeSpec()}  upgrades: { window: ${OPEN.replace(' }', `, ${zone} }`)} }\n`,
  })
  expect(h.forge.comments.get(`${number}/plan`)).toMatch(comment)
})
