import { uptime } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Clock } from '../../src/ports/clock.ts'

/** macOS reports its uptime in whole seconds, so two readings can be off by this much. */
const UPTIME_ERROR_MS = 2_000

/**
 * A monotonic clock that starts at the wall time. `performance.now()` stands still while the machine is suspended, but
 * a lease runs out all the same, so the uptime adds that time.
 */
export function monotonicClock(uptimeSeconds: () => number): () => number {
  const uptimeAtStartMs = uptimeSeconds() * 1_000 - performance.now()
  return () => {
    const byUptimeMs = uptimeSeconds() * 1_000 - uptimeAtStartMs - UPTIME_ERROR_MS
    return Math.round(performance.timeOrigin + Math.max(performance.now(), byUptimeMs))
  }
}

export const systemClock: Clock = {
  now: () => Date.now(),
  monotonic: monotonicClock(uptime),
  sleep: (ms, signal) => sleep(ms, undefined, signal === undefined ? {} : { signal }),
}
