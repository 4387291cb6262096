import type { Facts } from '../../../src/core/model/facts.ts'
import type { Plan } from '../../../src/core/model/plan.ts'
import { hasRole } from '../../../src/core/model/step.ts'
import { isProblem, Problem } from '../../../src/core/base/problem.ts'
import { type RunInput, type RunOutcome, runPlan } from '../../executor/run-plan.ts'

export interface Execution<Lan> extends RunInput<Lan> {
  /** The name reported in the `started` event. */
  readonly runner: string
  /** Gathers and stores the facts after the last step. */
  readonly refreshFacts: () => Promise<Facts>
  /** Notes for the user, if the run succeeded. */
  readonly notes: (facts: Facts) => readonly string[]
  /** Aborted if the run will be resumed later, in which case it must not be reported as finished. */
  readonly abandoned?: AbortSignal
}

export interface ExecutionResult {
  readonly outcome: RunOutcome
  readonly facts: Facts
  readonly notes: readonly string[]
}

/**
 * Runs an approved plan and emits all its events, from `started` to `finished`. Both the agent and the CLI use this.
 * @throws the reason of `abandoned`, if it is aborted by the time the steps have ended.
 */
export async function executePlan<Lan>(execution: Execution<Lan>): Promise<ExecutionResult> {
  const { plan, runner, emit, signal } = execution
  emit({ kind: 'started', runner, steps: plan.steps.length })
  const warnings: string[] = []
  const outcome = await runPlan({
    ...execution,
    plan: drainingAfterInstalls(plan),
    emit(event) {
      if (event.kind === 'step-progress' && event.warning) warnings.push(`${event.step}: ${event.text}`)
      emit(event)
    },
  })
  execution.abandoned?.throwIfAborted()
  // Report an emergency stop or maintenance as such, so that it does not look like a cancellation.
  const reason: unknown = isProblem(signal.reason, 'runner.emergency-stop')
    ? signal.reason
    : execution.maintenance?.begun.reason
  if (outcome.outcome !== 'succeeded' && reason instanceof Problem) emit({ kind: 'refused', problem: reason.toJSON() })
  const facts = await execution.refreshFacts()
  const notes = outcome.outcome === 'succeeded' ? [...warnings, ...execution.notes(facts)] : []
  emit({ kind: 'finished', outcome: outcome.outcome, facts, notes })
  return { outcome, facts, notes }
}

/**
 * Makes each drain wait for the installations that precede it in the plan, because evicted pods need the CNI. The planner
 * leaves that out for removals, and adding it there would change the digests of plans.
 */
function drainingAfterInstalls(plan: Plan): Plan {
  const installs: string[] = []
  const steps = plan.steps.map((planned) => {
    if (hasRole(planned.step.kind, 'install')) installs.push(planned.id)
    if (!hasRole(planned.step.kind, 'drain')) return planned
    return { ...planned, after: [...new Set([...planned.after, ...installs])] }
  })
  return { ...plan, steps }
}
