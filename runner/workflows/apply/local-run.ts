import { hostname } from 'node:os'
import { actions } from '../../executor/actions.ts'
import { runPlan, type RunOutcome } from '../../executor/run-plan.ts'
import { factsArchive } from '../../state/facts-archive.ts'
import type { Keystore } from '../../state/keystore.ts'
import type { Lan } from '../../clients/lan.ts'
import { emergencyStop, STOP_LOOK_MS } from '../../agent/loop.ts'
import { journalOf } from '../../agent/start.ts'
import { systemClock } from '../../clients/system-clock.ts'
import type { Facts } from '../../../src/core/model/facts.ts'
import type { Plan } from '../../../src/core/model/plan.ts'
import { Problem } from '../../../src/core/model/problem.ts'
import type { RunEvent, RunEventBody } from '../../../src/core/model/run-event.ts'
import { keepRun } from '../../state/run-log.ts'

/** Id of a run of this machine; runs sort by their time. */
export function runId(cluster: string, now: number): string {
  return `${new Date(now).toISOString().replaceAll(/[-:]|\.\d+/g, '')}-${cluster}`
}

/**
 * Performs a plan with the engine, actions and journal of the runner, and keeps its events.
 * @param gather - Looks at the network when the steps are over, for the last event.
 * @throws Problem `runner.emergency-stop` before anything is begun.
 */
export async function runLocally(input: {
  readonly plan: Plan
  readonly lan: Lan
  readonly keys: Keystore
  readonly job: string
  readonly gather: () => Promise<Facts>
  readonly notes: (facts: Facts) => readonly string[]
  readonly onEvent: (event: RunEvent) => void
  readonly signal: AbortSignal
}): Promise<{ readonly outcome: RunOutcome; readonly facts: Facts; readonly notes: readonly string[] }> {
  const { plan, lan, keys, job } = input
  const forgotten = emergencyStop(keys)
  if (forgotten !== undefined) throw forgotten
  const startedAt = new Date(systemClock.now()).toISOString()
  const keep = keepRun(keys, { job, cluster: plan.cluster, plan: plan.digest, steps: plan.steps.length, startedAt })
  let seq = 0
  const emit = (body: RunEventBody): void => {
    const event = { ...body, seq: ++seq, at: new Date(systemClock.now()).toISOString() } as RunEvent
    keep(event)
    input.onEvent(event)
  }
  const stop = new AbortController()
  const looking = setInterval(() => {
    const stopped = emergencyStop(keys)
    if (stopped !== undefined) stop.abort(stopped)
  }, STOP_LOOK_MS)
  try {
    emit({ kind: 'started', runner: hostname(), steps: plan.steps.length })
    const outcome = await runPlan({
      job,
      plan,
      actions,
      lan,
      journal: journalOf(keys),
      clock: systemClock,
      emit,
      signal: AbortSignal.any([input.signal, stop.signal]),
      // Who is away now has no steps in a plan that was made just before.
      optional: new Set(lan.spec.machines.filter((machine) => machine.optional).map(({ name }) => name)),
    })
    const why: unknown = stop.signal.reason
    if (outcome.outcome !== 'succeeded' && why instanceof Problem) emit({ kind: 'refused', problem: why.toJSON() })
    const facts = await input.gather()
    factsArchive(keys).keep(lan.repository, facts)
    const notes = outcome.outcome === 'succeeded' ? input.notes(facts) : []
    emit({ kind: 'finished', outcome: outcome.outcome, facts, notes })
    return { outcome, facts, notes }
  } finally {
    clearInterval(looking)
  }
}
