/** A simulator's clock: milliseconds since the epoch, and two kinds of delay that can be scaled separately. */
export interface SimClock {
  now(): number
  /** Waits for a timeout or a poll interval. */
  sleep(ms: number): Promise<void>
  /** Simulates work on a machine, such as a boot or an install. */
  work(ms: number): Promise<void>
}

/**
 * Real time with delays divided by `speed`: at 60, a simulated minute lasts one second. Timestamps are not scaled.
 * @param workSpeed - Separate factor for `work`. A higher value shortens boots and installs without shortening
 * timeouts.
 */
export function scaledClock(speed = 1, workSpeed = speed): SimClock {
  const wait = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms))
  return { now: () => Date.now(), sleep: (ms) => wait(ms / speed), work: (ms) => wait(ms / workSpeed) }
}
