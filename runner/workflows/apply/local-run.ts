import { hostname } from 'node:os'
import type { Facts } from '../../../src/core/model/facts.ts'
import type { Plan } from '../../../src/core/model/plan.ts'
import type { RunEvent, RunEventBody } from '../../../src/core/model/run-event.ts'
import { eventWithContinuation, type Surface } from '../../../src/core/report/continuation.ts'
import type { ClusterLan } from '../../lan/lan.ts'
import { systemClock } from '../../clients/system-clock.ts'
import { actions } from '../actions.ts'
import type { Gate } from '../../executor/gate.ts'
import { watchEmergencyStop } from '../../state/emergency-stop.ts'
import { factsArchive } from '../../state/facts-archive.ts'
import type { Keystore } from '../../state/keystore.ts'
import { watchMaintenance } from '../../state/maintenance.ts'
import { startRunLog } from '../../state/run-log.ts'
import { journalOf } from '../lan-access.ts'
import { executePlan, type ExecutionResult } from './execute-plan.ts'

/** Displays the events of one run. */
export interface RunView {
  event(event: RunEvent): void
  end(): void
}

/** The id of a local run. Ids sort by time. */
export function runId(cluster: string, now: number): string {
  return `${new Date(now).toISOString().replaceAll(/[-:]|\.\d+/g, '')}-${cluster}`
}

/**
 * Executes a plan without the app, and stores its events for `slipway logs`.
 * @throws Problem `runner.emergency-stop` before anything starts, if the stop file exists.
 */
export async function runLocally(input: {
  readonly plan: Plan
  readonly lan: ClusterLan
  readonly gate?: Gate<ClusterLan>
  readonly keys: Keystore
  readonly job: string
  /** Words how to continue in the stored log. */
  readonly surface: Surface
  /** Gathers the facts after the last step. */
  readonly gather: () => Promise<Facts>
  readonly notes: (facts: Facts) => readonly string[]
  readonly onEvent: (event: RunEvent) => void
  readonly signal: AbortSignal
}): Promise<ExecutionResult> {
  const { plan, lan, keys, job } = input
  using stop = watchEmergencyStop(keys)
  stop.signal.throwIfAborted()
  using maintenance = watchMaintenance(keys, plan.cluster)
  const now = (): string => new Date(systemClock.now()).toISOString()
  const append = startRunLog(keys, {
    job,
    cluster: plan.cluster,
    plan: plan.digest,
    steps: plan.steps.length,
    startedAt: now(),
  })
  let seq = 0
  return await executePlan({
    job,
    plan,
    runner: hostname(),
    actions,
    lan,
    gate: input.gate,
    journal: journalOf(keys),
    clock: systemClock,
    emit(body: RunEventBody) {
      const event = { ...body, seq: ++seq, at: now() } as RunEvent
      append(eventWithContinuation(event, input.surface))
      input.onEvent(event)
    },
    signal: AbortSignal.any([input.signal, stop.signal, maintenance.overdue]),
    maintenance,
    // The plan was just computed, so it has no steps for machines that are already offline.
    optional: new Set(lan.spec.machines.filter((machine) => machine.optional).map(({ name }) => name)),
    async refreshFacts() {
      const facts = await input.gather()
      factsArchive(keys).save(lan.repository, facts)
      return facts
    },
    notes: input.notes,
  })
}
