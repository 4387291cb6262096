import { addAbortListener } from 'node:events'
import { formatDuration } from '../../../src/core/base/duration.ts'
import { messageOf, Problem, type ProblemFields } from '../../../src/core/base/problem.ts'
import type { BuiltSpec } from '../../../src/core/spec/cluster-spec.ts'
import { type Clock, monotonicNow } from '../../../src/ports/clock.ts'
import type { RunnerConfig } from '../../config.ts'
import type { ActionContext } from '../../executor/action.ts'
import type { Lan } from '../../lan/lan.ts'
import type { Keystore } from '../../state/keystore.ts'
import { repositoryOfCluster } from '../../state/stored-clusters.ts'
import { noRegistration } from '../lan-session.ts'
import { openLan } from '../open-lan.ts'

export interface MaintenanceRequest {
  readonly config: RunnerConfig
  readonly spec: BuiltSpec
  /** For the whole command. */
  readonly timeoutMs: number
  /** Go on although a check fails. */
  readonly force: boolean
  readonly progress: (text: string) => void
  readonly signal: AbortSignal
  readonly clock: Clock
}

/** What happened to one machine. */
export interface MachineResult<Outcome extends string> {
  readonly name: string
  readonly outcome: Outcome
  readonly reason?: string | undefined
  /** Set if the machine's state could not be read. */
  readonly code?: 'maintenance.placement-unknown'
}

/** One call of `maintenance start` or `end`. */
export interface Session extends MaintenanceRequest {
  readonly keys: Keystore
  readonly lan: Lan
  /** In terms of `monotonicNow`. */
  readonly deadline: number
}

/** Opens the LAN without a fence, which a cluster in maintenance would refuse. */
export function openCluster(
  { config, spec, clock }: MaintenanceRequest,
  keys: Keystore,
): Promise<Lan & AsyncDisposable> {
  const input = { repository: repositoryOfCluster(keys, spec), spec, fence: 0, registerDeployKey: noRegistration }
  return openLan(config, keys, input, clock)
}

/** A share of the time that is left, so that a stage which hangs leaves time for the later ones. */
export function shareOfTime({ deadline, clock }: Pick<Session, 'deadline' | 'clock'>, share: number): number {
  return Math.max(0, Math.round((deadline - monotonicNow(clock)) * share))
}

/**
 * Runs `work` for at most `withinMs`, even if it waits for a request that cannot be aborted.
 * @returns its result, or its error as a Problem, or Problem `maintenance.timeout`.
 * @throws if the command is interrupted.
 */
export async function attempt<Result>(
  { clock, signal: interrupted, progress }: Session,
  withinMs: number,
  work: (context: ActionContext) => Promise<Result>,
): Promise<Result | Problem> {
  interrupted.throwIfAborted()
  const timeout = new AbortController()
  const timer = setTimeout(() => timeout.abort(), withinMs)
  const signal = AbortSignal.any([interrupted, timeout.signal])
  const aborted = Promise.withResolvers<never>()
  using _ = addAbortListener(signal, () => aborted.reject(signal.reason))
  let last: string | undefined
  const report = (text: string): void => {
    if (!signal.aborted && text !== last) progress(text)
    last = text
  }
  try {
    return await Promise.race([
      work({ signal, deadline: monotonicNow(clock) + withinMs, progress: report }),
      aborted.promise,
    ])
  } catch (error) {
    interrupted.throwIfAborted()
    if (timeout.signal.aborted) return new Problem(timeoutProblem(withinMs, last))
    if (error instanceof Problem) return error
    // An unexpected error on one machine must not keep the others running.
    return new Problem({ code: 'engine.unexpected', what: messageOf(error), retry: 'now' }, { cause: error })
  } finally {
    clearTimeout(timer)
  }
}

function timeoutProblem(withinMs: number, last: string | undefined): ProblemFields {
  return {
    code: 'maintenance.timeout',
    what: `timed out after ${formatDuration(withinMs)}${last === undefined ? '' : ` (${last})`}`,
    remedy: 'Run the command again, or give it more time with --timeout.',
    retry: 'later',
  }
}
