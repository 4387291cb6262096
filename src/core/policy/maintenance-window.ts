import type { Facts } from '../model/facts.ts'
import type { Plan } from '../model/plan.ts'
import type { MaintenanceWindow } from '../spec/cluster-spec.ts'
import { IMPACTS } from '../model/step.ts'

const MINUTE_MS = 60_000
const DAY_MS = 24 * 60 * MINUTE_MS
const WEEK = ['sun', 'mon', 'tue', 'wed', 'thu', 'fri', 'sat'] as const

/** Whether a plan takes away machines that work now, if only for a moment: what a window is for. */
export function disruptsNodes({ machines }: Pick<Plan, 'machines'>, facts: Facts): boolean {
  const least = IMPACTS.indexOf('restart')
  const works = (machine: string): boolean =>
    facts.kubernetes?.nodes[machine]?.ready === true && facts.machines[machine]?.host?.reachable !== false
  return machines.some(({ machine, impact }) => IMPACTS.indexOf(impact) >= least && works(machine))
}

/**
 * Whether a window is open, and until when, or else when it opens next.
 * @param now - Epoch milliseconds; so are all times that are returned.
 */
export function windowAt(
  { days, from, to }: MaintenanceWindow,
  now: number,
): { readonly open: true; readonly until: number } | { readonly open: false; readonly from: number } {
  const length = (minutes(to) - minutes(from)) * MINUTE_MS
  const lasts = length > 0 ? length : length + DAY_MS
  const midnight = Math.floor(now / DAY_MS) * DAY_MS
  // One that began yesterday may still be open, and each day of the week comes within the next seven.
  const starts = Array.from({ length: 9 }, (_, day) => midnight + (day - 1) * DAY_MS)
    .filter((day) => days.includes(WEEK[new Date(day).getUTCDay()] ?? 'sun'))
    .map((day) => day + minutes(from) * MINUTE_MS)
  const began = starts.findLast((start) => start <= now && now < start + lasts)
  if (began !== undefined) return { open: true, until: began + lasts }
  return { open: false, from: starts.find((start) => start > now) ?? now }
}

/** `from 22:30 to 04:00 UTC on fri, sat` */
export function describeWindow({ days, from, to }: MaintenanceWindow): string {
  return `from ${from} to ${to} UTC${days.length === WEEK.length ? '' : ` on ${days.join(', ')}`}`
}

function minutes(time: string): number {
  const [hours = 0, rest = 0] = time.split(':').map(Number)
  return hours * 60 + rest
}
