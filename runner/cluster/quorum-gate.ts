import { Problem } from '../../src/core/model/problem.ts'
import type { ActionContext } from '../executor/action.ts'
import type { Lan } from '../lan/lan.ts'

const POLL_INTERVAL_MS = 3_000
/**
 * A member that the previous step restarted is back in seconds. Anything that lasts this long needs an administrator.
 */
export const QUORUM_TIMEOUT_MS = 2 * 60_000

/** How to query a cluster's etcd, and what to report if it stays unhealthy. */
interface QuorumGate<State> {
  /** Throws Problem `etcd.silent` if no member responds. */
  readonly query: () => Promise<State>
  /** The reasons not to proceed. Empty if there are none. */
  readonly blockers: (state: State) => readonly string[]
  /** Completes the error message, such as `cp-1 was not changed`. */
  readonly consequence: string
  /** A command that shows the user the same state. `state` is absent if no member responded. */
  readonly command: (state?: State) => string
  readonly withinMs: number
}

/**
 * Waits until there are no blockers, and returns etcd's state.
 * @throws Problem `etcd.quorum` listing the blockers left after `withinMs`, or `etcd.silent` if no member responds.
 */
export async function awaitQuorum<State>(
  { query, blockers, consequence, command, withinMs }: QuorumGate<State>,
  { clock }: Pick<Lan, 'clock'>,
  context: ActionContext,
): Promise<State> {
  const until = clock.now() + withinMs
  for (;;) {
    const timedOut = clock.now() > until
    const state = await query().catch((error: unknown) => {
      if (!timedOut && error instanceof Problem && error.code === 'etcd.silent') return error
      throw error
    })
    const reasons = state instanceof Problem ? [state.what] : blockers(state)
    if (!(state instanceof Problem) && reasons.length === 0) return state
    if (timedOut)
      throw new Problem({
        code: 'etcd.quorum',
        what: `etcd could lose quorum, so ${consequence}: ${reasons.join(', ')}`,
        remedy: `Fix etcd first. Check it with \`${command(state instanceof Problem ? undefined : state)}\`.`,
        retry: 'later',
      })
    context.progress(`waiting for etcd: ${reasons.join(', ')}`)
    await clock.sleep(POLL_INTERVAL_MS, context.signal)
  }
}
