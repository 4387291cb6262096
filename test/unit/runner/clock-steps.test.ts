// NTP steps the wall clock of a machine without a battery, such as a Raspberry Pi, some time after each boot.
import { afterEach, describe, expect, test, vi } from 'vitest'
import type { AppClient } from '../../../runner/agent/app-client.ts'
import { reporter } from '../../../runner/agent/reporter.ts'
import { monotonicClock, systemClock } from '../../../runner/clients/system-clock.ts'
import { pending, waitFor } from '../../../runner/clients/wait-for.ts'
import type { ActionContext, Actions } from '../../../runner/executor/action.ts'
import { runPlan } from '../../../runner/executor/run-plan.ts'
import { finalizePlan } from '../../../src/core/model/plan.ts'
import type { RunEventBody } from '../../../src/core/model/run-event.ts'
import { type Clock, monotonicNow } from '../../../src/ports/clock.ts'
import { memoryJournal } from './executor/memory-journal.ts'

const HOUR_MS = 3_600_000
const START = Date.parse('2026-11-21T12:00:00.000Z')

afterEach(() => void vi.useRealTimers())

/** A clock that advances only by sleeping. Its wall time is stepped during the first sleep. */
function steppingClock(stepMs: number): Clock {
  let elapsed = 0
  return {
    now: () => START + elapsed + (elapsed > 0 ? stepMs : 0),
    monotonic: () => elapsed,
    async sleep(ms, signal) {
      await new Promise((resolve) => setImmediate(resolve))
      signal?.throwIfAborted()
      elapsed += ms
    },
  }
}

async function msUntilLeaseExpires(clock: Clock): Promise<number> {
  const client = { events: () => Promise.reject(new Error('unreachable')) } as unknown as AppClient
  const log = { info: () => undefined, warn: () => undefined, error: () => undefined }
  const lease = reporter({ client, job: 'job-1', fence: 1, clock, log })
  await new Promise((resolve) => lease.expired.addEventListener('abort', resolve))
  const elapsed = monotonicNow(clock)
  await lease.close()
  return elapsed
}

describe.each([2 * HOUR_MS, -2 * HOUR_MS])('a step of %i ms', (stepMs) => {
  test('does not change the length of a wait', async () => {
    const clock = steppingClock(stepMs)
    await waitFor(clock, { withinMs: 60_000, orElse: () => undefined }, async () => pending('booting'))
    expect(monotonicNow(clock)).toBe(60_000)
  })

  test("changes neither a step's deadline nor its duration", async () => {
    const clock = steppingClock(stepMs)
    const action = {
      timeoutMs: 60_000,
      check: async () => 'needed',
      apply: (_step: unknown, _lan: null, context: ActionContext) =>
        waitFor(clock, context, async () => pending('booting')),
    }
    const step = { kind: 'start-vm', connection: 'lab', machine: 'a', vmid: 1, mark: 'm' } as const
    const steps = [{ id: 'start-vm/a', step, after: [], impact: 'nothing', summary: '', uses: [] }] as const
    const events: RunEventBody[] = []
    await runPlan({
      job: 'j',
      plan: finalizePlan({ cluster: 'c', steps, machines: [], destroys: [], specDigest: '' }),
      actions: { 'start-vm': action } as unknown as Actions<null>,
      lan: null,
      journal: memoryJournal(),
      clock,
      emit: (event) => void events.push(event),
      signal: new AbortController().signal,
    })
    // The wait gives up two polls before the deadline.
    expect(events.find(({ kind }) => kind === 'step-failed')).toMatchObject({ tookMs: 56_000 })
  })

  test('does not change how long the runner relies on a lease', async () => {
    expect(await msUntilLeaseExpires(steppingClock(stepMs))).toBe(await msUntilLeaseExpires(steppingClock(0)))
  })

  test("moves only the system clock's wall time", () => {
    const before = { wall: systemClock.now(), monotonic: monotonicNow(systemClock) }
    vi.useFakeTimers({ toFake: ['Date'], now: before.wall + stepMs })
    expect(systemClock.now() - before.wall).toBe(stepMs)
    expect(Math.abs(monotonicNow(systemClock) - before.monotonic)).toBeLessThan(HOUR_MS)
  })
})

test('the monotonic clock counts the time in which the machine was suspended', () => {
  let uptimeSeconds = 100
  const monotonic = monotonicClock(() => uptimeSeconds)
  const before = monotonic()
  uptimeSeconds += 7_200
  expect(monotonic() - before).toBeGreaterThan(HOUR_MS)
})
