// Wall-clock times in IANA time zones. A `wall` time is the epoch milliseconds at which a clock in UTC shows that time.
import { DAY_MS, MINUTE_MS } from './duration.ts'

/** Intl also accepts abbreviations, and reads them in surprising ways: `BST` is Bangladesh, and `EST` has no summer time. */
const ZONE_NAME = /^(?:UTC|[A-Za-z]+(?:\/[\w+-]+){1,2})$/

/** True for `UTC` and for a known name such as `Europe/Berlin`. */
export function isTimeZone(name: string): boolean {
  try {
    return ZONE_NAME.test(name) && Number.isFinite(zoneClock(name).wallAt(0))
  } catch (error) {
    if (error instanceof RangeError) return false
    throw error
  }
}

export interface ZoneClock {
  /** What the clock shows at an instant in epoch milliseconds. */
  wallAt(instant: number): number
  /**
   * The first instant at which the clock has reached a whole minute. For a time that is repeated, that is its first
   * occurrence. For one that is skipped, it is when the clock jumps over it.
   */
  reaches(wall: number): number
}

/** It depends on the runtime's time zone database, and never on the machine's own zone or locale. */
export function zoneClock(timeZone: string): ZoneClock {
  if (timeZone === 'UTC') return { wallAt: (instant) => instant, reaches: (wall) => wall }
  const format = new Intl.DateTimeFormat('en-US', { timeZone, timeZoneName: 'longOffset' })
  const offsetAt = (instant: number): number => {
    const [, sign, hours = 0, minutes = 0] = /GMT([+-])(\d+):(\d+)/.exec(format.format(instant)) ?? []
    return (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * MINUTE_MS
  }
  const wallAt = (instant: number): number => instant + offsetAt(instant)
  return {
    wallAt,
    reaches(wall) {
      // No offset is as large as a day, so these are the offsets before and after any change near that time.
      const [before, after] = [wall - offsetAt(wall - DAY_MS), wall - offsetAt(wall + DAY_MS)]
      const last = Math.max(before, after)
      let instant = Math.min(before, after)
      while (instant < last && wallAt(instant) < wall) instant += MINUTE_MS
      return instant
    },
  }
}
