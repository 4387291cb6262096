import { systemClock } from '../../runner/clients/system-clock.ts'
import type { Clock } from '../../src/ports/clock.ts'

/** Real time with shorter waits. It never runs ahead, because requests are signed and timeouts are measured with it. */
export function acceleratedClock(speedup: number): Clock {
  return { now: () => systemClock.now(), sleep: (ms, signal) => systemClock.sleep(ms / speedup, signal) }
}

/** A clock that advances by the full length of each wait, so timeouts expire immediately. */
export function fastForwardClock(clock: Clock): Clock {
  let waited = 0
  return {
    now: () => clock.now() + waited,
    async sleep(ms, signal) {
      await clock.sleep(ms, signal)
      waited += ms
    },
  }
}
