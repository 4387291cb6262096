import { Problem } from '../../src/core/base/problem.ts'
import type { Machine } from '../../src/core/spec/cluster-spec.ts'
import type { ActionContext } from '../executor/action.ts'
import type { Lan } from '../lan/lan.ts'
import { pending, waitFor } from '../clients/wait-for.ts'

const POLL_INTERVAL_MS = 3_000
/**
 * A member that the previous step restarted is back in seconds. Anything that lasts this long needs an administrator.
 */
export const QUORUM_TIMEOUT_MS = 2 * 60_000

/** The LAN without these machines, so that no query waits for one that is off. */
export function withoutMachines(lan: Lan, names: readonly string[]): Lan {
  const isOn = ({ name }: Machine): boolean => !names.includes(name)
  return {
    ...lan,
    spec: { ...lan.spec, machines: lan.spec.machines.filter(isOn) },
    leavingControlPlanes: () => lan.leavingControlPlanes?.().filter(isOn) ?? [],
  }
}

/** How to query a cluster's etcd, and what to report if it stays unhealthy. */
interface QuorumGate<State> {
  /** Throws Problem `etcd.silent` if no member responds. */
  readonly query: () => Promise<State>
  /** The reasons not to proceed. Empty if there are none. */
  readonly blockers: (state: State) => readonly string[]
  /** Completes the error message, such as `cp-1 was not changed`. */
  readonly consequence: string
  /** A command that shows the user the same state. */
  readonly command: (state: State) => string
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
  return await waitFor(clock, { ...context, withinMs, intervalMs: POLL_INTERVAL_MS }, async () => {
    const state = await query().catch((error: unknown) => {
      if (error instanceof Problem && error.code === 'etcd.silent') return error
      throw error
    })
    if (state instanceof Problem) return pending(`waiting for etcd: ${state.what}`, state)
    const reasons = blockers(state)
    if (reasons.length === 0) return state
    return pending(`waiting for etcd: ${reasons.join(', ')}`, {
      code: 'etcd.quorum',
      what: `etcd could lose quorum, so ${consequence}: ${reasons.join(', ')}`,
      remedy: `Fix etcd first. Check it with \`${command(state)}\`.`,
    })
  })
}
