import { Problem, type ProblemFields } from '../../src/core/base/problem.ts'
import { type Clock, monotonicNow } from '../../src/ports/clock.ts'

const DEFAULT_INTERVAL_MS = 2_000

/** What a wait fails with if its time runs out. `retry` defaults to `later`. */
type TimeoutProblem = Problem | (Omit<ProblemFields, 'retry'> & Partial<Pick<ProblemFields, 'retry'>>)

class Pending {
  readonly reason: string
  readonly problem: TimeoutProblem | undefined

  constructor(reason: string, problem: TimeoutProblem | undefined) {
    this.reason = reason
    this.problem = problem
  }
}

/**
 * The result of a poll whose condition does not hold yet.
 * @param reason - The progress text, such as `waiting for w-1 to be Ready`.
 * @param problem - Thrown if this was the last poll. Defaults to `engine.timeout` with the reason.
 */
export function pending(reason: string, problem?: TimeoutProblem): Pending {
  return new Pending(reason, problem)
}

type WaitOptions<Fallback> = {
  readonly signal?: AbortSignal | undefined
  /** Receives the reason whenever it changes. */
  readonly progress?: ((text: string) => void) | undefined
  /** The pause between polls, or a function of the number of pauses so far. */
  readonly intervalMs?: number | ((pauses: number) => number)
  /** Makes a timeout a result instead of an error. Receives the last reason. */
  readonly orElse?: (reason: string) => Fallback
} & (
  | {
      /** Counted from the call. It takes precedence over a `deadline`. */
      readonly withinMs: number
    }
  | {
      /**
       * The `monotonicNow` at which the caller is aborted. The wait gives up two intervals earlier, so that the
       * user gets its reason and not a bare timeout.
       */
      readonly deadline: number
    }
)

/**
 * Polls until `poll` returns something other than {@link pending}, and returns that. It polls at least once, and an error
 * from `poll` or an abort ends the wait. An action's context can be passed as the options.
 *
 * @example
 * await waitFor(lan.clock, { ...context, withinMs: NODE_READY_MS }, async () =>
 *   (await isNodeReady(kube, name)) ? undefined : pending(`waiting for ${name} to be Ready`),
 * )
 */
export async function waitFor<Result, Fallback = never>(
  clock: Clock,
  options: WaitOptions<Fallback>,
  poll: () => Promise<Result>,
): Promise<Exclude<Result, Pending> | Fallback> {
  const { signal, progress, intervalMs = DEFAULT_INTERVAL_MS, orElse } = options
  const started = monotonicNow(clock)
  let reported: string | undefined
  for (let pauses = 0; ; pauses++) {
    const result = await poll()
    if (!(result instanceof Pending)) return result as Exclude<Result, Pending>
    if (result.reason !== reported) progress?.(result.reason)
    reported = result.reason
    const pauseMs = typeof intervalMs === 'number' ? intervalMs : intervalMs(pauses)
    const end = 'withinMs' in options ? started + options.withinMs : options.deadline - 2 * pauseMs
    if (monotonicNow(clock) >= end) {
      if (orElse !== undefined) return orElse(result.reason)
      throw timeoutProblem(result)
    }
    await clock.sleep(pauseMs, signal)
  }
}

function timeoutProblem({ reason, problem }: Pending): Problem {
  if (problem instanceof Problem) return problem
  return new Problem({
    retry: 'later',
    ...(problem ?? {
      code: 'engine.timeout',
      what: `timed out while ${reason}`,
      remedy: 'Check the run output.',
      next: 'apply',
    }),
  })
}
