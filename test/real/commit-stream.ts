export const COMMIT_EVERY_MS = 3_000
const LOOK_EVERY_MS = 250
/** The timeout for a commit to be applied, and for a rotation. */
const WAIT_MS = 240_000

const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms))

/** Pushes commits continuously and watches for them in the cluster. */
export interface CommitStream {
  /** The commits that were pushed and those that were applied, by name, with their times. */
  readonly pushed: ReadonlyMap<string, number>
  readonly seen: ReadonlyMap<string, number>
  /** Every failure that the engine reported. */
  readonly failures: ReadonlySet<string>
  /** Pushes one commit outside the schedule. */
  commit(): Promise<void>
  /**
   * Waits until this many more commits than were pushed so far are applied.
   * @throws Error with the engine's messages.
   */
  more(count: number): Promise<void>
  /** Stops pushing and waits for the last commit. */
  end(): Promise<void>
  /** A summary of the latency from push to apply. */
  summary(): string
}

/**
 * @param push - Pushes the commit with this name.
 * @param arrived - The names of the commits that are applied in the cluster.
 * @param failing - The engine's current failures.
 */
export function commitStream(
  push: (name: string) => Promise<void>,
  arrived: () => Promise<readonly string[]>,
  failing: () => Promise<readonly string[]>,
): CommitStream {
  const pushed = new Map<string, number>()
  const seen = new Map<string, number>()
  const failures = new Set<string>()
  const stop = new AbortController()
  /** Aborted when the last commit is pushed. */
  const allPushed = new AbortController()
  let named = 0
  const commit = async (): Promise<void> => {
    named += 1
    const name = `c${named}`
    await push(name)
    pushed.set(name, performance.now())
  }
  const commits = (async (): Promise<void> => {
    while (!stop.signal.aborted) {
      await commit()
      await pause(COMMIT_EVERY_MS)
    }
  })().finally(() => allPushed.abort())
  const looks = (async (): Promise<void> => {
    // A commit that is still being pushed at the stop must be applied too.
    while (!allPushed.signal.aborted || seen.size < pushed.size) {
      for (const name of await arrived()) if (!seen.has(name)) seen.set(name, performance.now())
      for (const message of await failing()) failures.add(message)
      if (stop.signal.aborted && performance.now() - [...pushed.values()].at(-1)! > WAIT_MS) return
      await pause(LOOK_EVERY_MS)
    }
  })()
  return {
    pushed,
    seen,
    failures,
    commit,
    async more(count) {
      const wanted = pushed.size + count
      await until(
        `commit ${wanted}`,
        async () => (seen.size < wanted ? undefined : true),
        () => `${seen.size} of ${pushed.size} came; ${[...failures].join('; ')}`,
      )
    },
    async end() {
      stop.abort()
      await Promise.all([commits, looks])
    },
    summary() {
      const waits = [...pushed].map(([name, at]) => (seen.get(name) ?? Infinity) - at).sort((a, b) => a - b)
      const seconds = (ms = 0): string => `${(ms / 1000).toFixed(1)} s`
      return `${waits.length} commits, one every ${seconds(COMMIT_EVERY_MS)}, push to effect ${seconds(waits[Math.floor(waits.length / 2)])} in the middle, ${seconds(waits.at(-1))} at most`
    },
  }
}

/** @param summary - Details for the error if the wait exceeds {@link WAIT_MS}. */
export async function until<T>(what: string, look: () => Promise<T | undefined>, summary: () => string): Promise<T> {
  const end = performance.now() + WAIT_MS
  for (;;) {
    const found = await look()
    if (found !== undefined) return found
    if (performance.now() > end) throw new Error(`${what}: not within ${WAIT_MS / 1000} s\n${summary()}`)
    await pause(LOOK_EVERY_MS)
  }
}
