import { systemClock } from '../../runner/clients/system-clock.ts'
import type { Clock } from '../../src/ports/clock.ts'

/** Real time, with waits divided by `haste`: requests are signed and limits measured with it, so it never runs ahead. */
export function hastyClock(haste: number): Clock {
  return { now: () => systemClock.now(), sleep: (ms, signal) => systemClock.sleep(ms / haste, signal) }
}

/** Another one whose waits count in full: who waits for what never comes gives up at once. */
export function impatientClock(clock: Clock): Clock {
  let waited = 0
  return {
    now: () => clock.now() + waited,
    async sleep(ms, signal) {
      await clock.sleep(ms, signal)
      waited += ms
    },
  }
}
