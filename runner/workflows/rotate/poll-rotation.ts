import type { Clock } from '../../../src/ports/clock.ts'
import { waitFor } from '../../clients/wait-for.ts'

/** How long one action polls. The app then requests it again, and can run jobs in between. */
const POLL_TIMEOUT_MS = 20_000
const POLL_INTERVAL_MS = 1_000

/** An engine picks up a fetch request within seconds. After this long, the request was lost and is repeated. */
export const REPEAT_REQUEST_MS = 300_000

/** Polls for the result of a rotation action. If it stays pending, a reason that is not empty is shown to the user. */
export function pollRotation<Result>(clock: Clock, signal: AbortSignal, poll: () => Promise<Result>) {
  const orElse = (message: string) => ({ kind: 'waiting' as const, ...(message === '' ? {} : { message }) })
  return waitFor(clock, { signal, withinMs: POLL_TIMEOUT_MS, intervalMs: POLL_INTERVAL_MS, orElse }, poll)
}
