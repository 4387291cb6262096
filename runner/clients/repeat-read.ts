import { type Clock, monotonicNow } from '../../src/ports/clock.ts'

/** The pause before each repetition. A closed connection needs no long wait, and an outage is reported instead. */
const READ_RETRY_DELAYS_MS = [100, 500] as const
/** A read that took longer to fail ran into a timeout. Repeating it would multiply the wait for a machine that is off. */
const QUICK_FAILURE_MS = 5_000

/** Runs a request that changes nothing, and repeats it after a quick failure that `isTransient` accepts. */
export async function repeatRead<Result>(
  clock: Clock,
  read: () => Promise<Result>,
  isTransient: (error: unknown) => boolean,
  signal?: AbortSignal,
): Promise<Result> {
  for (const delayMs of READ_RETRY_DELAYS_MS) {
    const started = monotonicNow(clock)
    try {
      return await read()
    } catch (error) {
      if (!isTransient(error) || monotonicNow(clock) - started > QUICK_FAILURE_MS) throw error
    }
    await clock.sleep(delayMs, signal)
  }
  return await read()
}
