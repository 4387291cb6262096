import { MINUTE_MS } from '../core/base/duration.ts'
import type { ZoneOffsets } from '../core/base/time-zone.ts'

/** Reads the runtime's time zone database, which the core may not. The machine's own zone and locale play no part. */
export const zoneOffsets: ZoneOffsets = (timeZone) => {
  if (timeZone === 'UTC') return () => 0
  const format = new Intl.DateTimeFormat('en-US', { timeZone, timeZoneName: 'longOffset' })
  return (instant) => {
    const [, sign, hours = 0, minutes = 0] = /GMT([+-])(\d+):(\d+)/.exec(format.format(instant)) ?? []
    return (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * MINUTE_MS
  }
}
