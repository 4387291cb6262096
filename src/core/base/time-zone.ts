// Wall-clock times in IANA time zones. A `wall` time is the epoch milliseconds at which a clock in UTC shows that time.
import { DAY_MS, MINUTE_MS } from './duration.ts'

/** For a time zone, returns how far its clock is ahead of UTC at an instant. All in milliseconds. */
export type ZoneOffsets = (timeZone: string) => (instant: number) => number

interface ZoneClock {
  /** What the clock shows at an instant in epoch milliseconds. */
  wallAt(instant: number): number
  /**
   * The first instant at which the clock has reached a whole minute. For a time that is repeated, that is its first
   * occurrence. For one that is skipped, it is when the clock jumps over it.
   */
  reaches(wall: number): number
}

export function zoneClock(timeZone: string, offsets: ZoneOffsets): ZoneClock {
  const offsetAt = offsets(timeZone)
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
