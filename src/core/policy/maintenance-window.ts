import { DAY_MS, MINUTE_MS } from '../base/duration.ts'
import { instantAt } from '../base/instant.ts'
import { zoneClock, type ZoneOffsets } from '../base/time-zone.ts'
import type { Facts } from '../model/facts.ts'
import type { Plan } from '../model/plan.ts'
import type { MaintenanceWindow } from '../spec/cluster-spec.ts'
import { IMPACTS } from '../model/step.ts'

const WEEK = ['sun', 'mon', 'tue', 'wed', 'thu', 'fri', 'sat'] as const

/** True if the plan disrupts a healthy node, however briefly. Only such plans wait for the maintenance window. */
export function disruptsNodes({ machines }: Pick<Plan, 'machines'>, facts: Facts): boolean {
  const threshold = IMPACTS.indexOf('restart')
  const isHealthy = (machine: string): boolean =>
    facts.kubernetes?.nodes[machine]?.ready === true && facts.machines[machine]?.host?.reachable !== false
  return machines.some(({ machine, impact }) => IMPACTS.indexOf(impact) >= threshold && isHealthy(machine))
}

/** Yesterday's window may still be open, and a weekly one that daylight saving skips once opens within two weeks. */
const SEARCH_DAYS = 16

/**
 * Returns when the window closes if it is open, or else when it next opens. It opens when the local clock first reaches
 * `from` and closes when it first reaches `to`, so one that lies within a skipped hour does not open on that day.
 * @param now - Epoch milliseconds, like the returned times.
 */
export function windowAt(
  { days, from, to, timeZone = 'UTC' }: MaintenanceWindow,
  now: number,
  offsets: ZoneOffsets,
): { readonly open: true; readonly until: number } | { readonly open: false; readonly from: number } {
  const clock = zoneClock(timeZone, offsets)
  const [opensMs, toMs] = [minutes(from) * MINUTE_MS, minutes(to) * MINUTE_MS]
  const closesMs = toMs > opensMs ? toMs : toMs + DAY_MS
  const yesterday = (Math.floor(clock.wallAt(now) / DAY_MS) - 1) * DAY_MS
  const next = Array.from({ length: SEARCH_DAYS }, (_, day) => yesterday + day * DAY_MS)
    .filter((day) => days.includes(WEEK[new Date(day).getUTCDay()] ?? 'sun'))
    .map((day) => ({ start: clock.reaches(day + opensMs), end: clock.reaches(day + closesMs) }))
    .find(({ start, end }) => start < end && now < end)
  if (next !== undefined && next.start <= now) return { open: true, until: next.end }
  return { open: false, from: next?.start ?? now }
}

/** `from 22:30 to 04:00 UTC on fri, sat` */
export function describeWindow({ days, from, to, timeZone = 'UTC' }: MaintenanceWindow): string {
  return `from ${from} to ${to} ${timeZone}${days.length === WEEK.length ? '' : ` on ${days.join(', ')}`}`
}

/** An instant in the window's time zone: `2026-11-21 22:30 Europe/Berlin`. */
export function formatInWindowZone(
  { timeZone = 'UTC' }: MaintenanceWindow,
  instant: number,
  offsets: ZoneOffsets,
): string {
  const wall = instantAt(zoneClock(timeZone, offsets).wallAt(instant))
  return `${wall.slice(0, 10)} ${wall.slice(11, 16)} ${timeZone}`
}

function minutes(time: string): number {
  const [hours = 0, rest = 0] = time.split(':').map(Number)
  return hours * 60 + rest
}
