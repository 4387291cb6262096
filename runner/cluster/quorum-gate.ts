import { Problem } from '../../src/core/model/problem.ts'
import type { ActionContext } from '../executor/action.ts'
import type { Lan } from '../clients/lan.ts'

const LOOK_AGAIN_MS = 3_000
/** What the step before restarted is back within seconds. What is still wrong after this, a person has to see. */
export const QUORUM_TIMEOUT_MS = 2 * 60_000

/** How a cluster's etcd is asked, and what follows when it stays unwell. */
interface QuorumGate<State> {
  /** Asks the members; throws `etcd.silent` while none of them answers. */
  readonly ask: () => Promise<State>
  /** What is wrong, in words; empty when nothing is. */
  readonly troubles: (state: State) => readonly string[]
  /** `cp-1 is not touched` */
  readonly consequence: string
  /** What a person types to see the same; without a state nobody has answered. */
  readonly command: (state?: State) => string
  readonly withinMs: number
}

/**
 * Waits until nothing is wrong with a cluster's etcd, and says how it is then.
 * @throws Problem `etcd.quorum` naming what still is wrong after `withinMs`, `etcd.silent` when nobody says.
 */
export async function awaitQuorum<State>(
  { ask, troubles, consequence, command, withinMs }: QuorumGate<State>,
  { clock }: Pick<Lan, 'clock'>,
  context: ActionContext,
): Promise<State> {
  const until = clock.now() + withinMs
  for (;;) {
    const late = clock.now() > until
    const state = await ask().catch((error: unknown) => {
      if (!late && error instanceof Problem && error.code === 'etcd.silent') return error
      throw error
    })
    const wrong = state instanceof Problem ? [state.what] : troubles(state)
    if (!(state instanceof Problem) && wrong.length === 0) return state
    if (late)
      throw new Problem({
        code: 'etcd.quorum',
        what: `etcd could lose its quorum, so ${consequence}: ${wrong.join(', ')}`,
        remedy: `Mend that first: \`${command(state instanceof Problem ? undefined : state)}\` shows it.`,
        retry: 'later',
      })
    context.progress(`waiting for etcd: ${wrong.join(', ')}`)
    await clock.sleep(LOOK_AGAIN_MS, context.signal)
  }
}
