/** The process clock. The app grants leases by the store's clock instead. */
export interface Clock {
  /** Milliseconds since the epoch, for timestamps and signatures. NTP or the user can step it in either direction. */
  now(): number
  /** Read it with {@link monotonicNow}. A clock whose `now` is never stepped does not need it. */
  monotonic?(): number
  sleep(ms: number, signal?: AbortSignal): Promise<void>
}

/**
 * Milliseconds on a clock that is never stepped, for durations and deadlines. Compare the value only with another one
 * from this function, and never store or send it.
 */
export function monotonicNow(clock: Pick<Clock, 'now' | 'monotonic'>): number {
  return clock.monotonic?.() ?? clock.now()
}
