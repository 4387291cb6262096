import { DAY_MS } from '../../core/base/duration.ts'
import type { Instant } from '../../core/base/instant.ts'
import { after } from '../app.ts'

/**
 * The schedule of a condition that is reported at `first`, and then daily while it lasts.
 * @returns `due`, the latest such time, to use in the event's `occurrence`; it is `undefined` before `first`.
 */
export function dailyFrom(first: Instant, now: Instant): { readonly due: Instant | undefined; readonly next: Instant } {
  if (now < first) return { due: undefined, next: first }
  const due = after(first, Math.floor((Date.parse(now) - Date.parse(first)) / DAY_MS) * DAY_MS)
  return { due, next: after(due, DAY_MS) }
}
