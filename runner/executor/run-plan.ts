import type { Plan } from '../../src/core/model/plan.ts'
import { Problem } from '../../src/core/model/problem.ts'
import type { RunEventBody } from '../../src/core/model/run-event.ts'
import type { PlannedStep, Step, StepId, StepKind } from '../../src/core/model/step.ts'
import { redact, redactStart } from '../../src/secrets/redact.ts'
import type { Clock } from '../../src/ports/clock.ts'
import type { Action, ActionContext, Actions } from './action.ts'
import type { Journal } from './journal.ts'

/**
 * Most steps at once, whatever the plan: each holds a connection and a little memory. Sixteen, so that a home of a dozen
 * machines is looked at in one go and not in two.
 */
const MAX_PARALLEL = 16
/** Attempts of one step in one run. What still fails then waits for a person or the next run. */
const MAX_ATTEMPTS = 4
/** The same where nobody answered: whoever lost power, or the line, is back within five minutes, and nobody is woken for that. */
const MAX_SILENT_ATTEMPTS = 20
const SILENT: ReadonlySet<string> = new Set(['ssh.unreachable', 'kube.unreachable', 'host.server-silent'])
/** Waits between attempts; storage locks of a hypervisor clear within about ten seconds. */
const BACKOFF_MS = [1_000, 5_000, 15_000] as const
/** How many steps may use a resource at once, by the name before its colon; others: no bound of their own. */
const RESOURCE_LIMITS: Readonly<Record<string, number>> = {
  storage: 2,
  template: 1,
  image: 1,
  etcd: 1,
  'control-plane': 1,
}

export interface RunInput<Lan> {
  readonly job: string
  readonly plan: Plan
  readonly actions: Actions<Lan>
  readonly lan: Lan
  readonly journal: Journal
  readonly clock: Clock
  readonly emit: (event: RunEventBody) => void
  /** Aborted on cancel, on a lost lease and on the emergency stop: nothing new starts, waits end. */
  readonly signal: AbortSignal
  /** Names of machines that may be away without stopping the others. */
  readonly optional?: ReadonlySet<string>
  /** Those of them that do not answer as the run begins. */
  readonly away?: ReadonlySet<string>
}

/** A machine that was shut down, and not one that answers wrongly. */
const AWAY: ReadonlySet<string> = new Set(['ssh.unreachable', 'ssh.lost', 'host.unreachable'])

export type RunOutcome =
  | { readonly outcome: 'succeeded' }
  | { readonly outcome: 'cancelled' }
  | { readonly outcome: 'stopped'; readonly failed: readonly { readonly step: StepId; readonly problem: Problem }[] }

/**
 * Performs a plan: each step as soon as what it waits for is done, side by side within the limits of the resources it
 * uses. After a problem nothing new starts; what runs is let finish, because a half-done step is worse than a late one.
 * Steps of an optional machine that does not answer are left out, and whatever waits for them goes on.
 */
export async function runPlan<Lan>(input: RunInput<Lan>): Promise<RunOutcome> {
  const waiting = new Map<StepId, PlannedStep>(input.plan.steps.map((planned) => [planned.id, planned]))
  const running = new Map<StepId, Promise<void>>()
  const done = new Set<StepId>()
  const inUse = new Map<string, number>()
  const away = new Set(input.away)
  const failed: { readonly step: StepId; readonly problem: Problem }[] = []
  /** A defect or a failing journal: nothing can be promised any more, so it ends the run as it is. */
  let broken: { readonly error: unknown } | undefined

  const start = (planned: PlannedStep): void => {
    waiting.delete(planned.id)
    for (const resource of planned.uses) inUse.set(resource, (inUse.get(resource) ?? 0) + 1)
    const work = performStep(planned, input)
      .then((problem) => {
        if (problem === 'away' && planned.machine !== undefined) away.add(planned.machine)
        if (problem === undefined || problem === 'away') done.add(planned.id)
        else failed.push({ step: planned.id, problem })
      })
      .catch((error: unknown) => {
        broken ??= { error }
      })
      .finally(() => {
        for (const resource of planned.uses) inUse.set(resource, (inUse.get(resource) ?? 1) - 1)
        running.delete(planned.id)
      })
    running.set(planned.id, work)
  }

  for (;;) {
    if (failed.length === 0 && broken === undefined && !input.signal.aborted) {
      for (const planned of waiting.values()) {
        if (planned.machine === undefined || !away.has(planned.machine)) continue
        waiting.delete(planned.id)
        done.add(planned.id)
        input.emit({ kind: 'step-done', step: planned.id, outcome: 'away', tookMs: 0 })
      }
      for (const planned of waiting.values()) {
        if (running.size >= MAX_PARALLEL) break
        if (
          planned.after.every((id) => done.has(id)) &&
          planned.uses.every((name) => (inUse.get(name) ?? 0) < limitOf(name))
        )
          start(planned)
      }
    }
    if (running.size === 0) break
    await Promise.race(running.values())
  }
  if (broken !== undefined) throw broken.error
  if (failed.length > 0) return { outcome: 'stopped', failed }
  if (input.signal.aborted && waiting.size > 0) return { outcome: 'cancelled' }
  if (waiting.size > 0) throw new Error(`the plan's order has a gap: ${[...waiting.keys()].join(', ')} can never start`)
  return { outcome: 'succeeded' }
}

function limitOf(resource: string): number {
  return RESOURCE_LIMITS[resource.split(':', 1)[0] ?? ''] ?? Number.POSITIVE_INFINITY
}

/** Check, apply, check again; returns the problem that stopped it, `undefined` when it is done, `away` when it has to wait. */
async function performStep<Lan>(planned: PlannedStep, input: RunInput<Lan>): Promise<Problem | 'away' | undefined> {
  const { clock, emit, journal, job } = input
  const started = clock.now()
  const took = (): number => clock.now() - started
  const record = (kind: 'intent' | 'done' | 'failed'): Promise<void> =>
    journal.record({ at: new Date(clock.now()).toISOString(), job, step: planned.id, kind })
  const optional = planned.machine !== undefined && input.optional?.has(planned.machine) === true
  let told = ''
  const progress = (text: string): void => {
    const now = redactStart(text, 500)
    if (now !== told) emit({ kind: 'step-progress', step: planned.id, text: now })
    told = now
  }
  emit({ kind: 'step-started', step: planned.id })
  let applied = false
  let problem: Problem | undefined
  let answered = 0
  for (let attempt = 1; attempt <= MAX_SILENT_ATTEMPTS; attempt++) {
    const outcome = await attemptStep(planned, input, progress, async () => {
      applied = true
      await record('intent')
    })
    if (outcome === 'done') {
      await record('done')
      emit({ kind: 'step-done', step: planned.id, outcome: applied ? 'applied' : 'already', tookMs: took() })
      return undefined
    }
    problem = outcome
    if (optional || !SILENT.has(problem.code)) answered += 1
    const last = answered === MAX_ATTEMPTS || attempt === MAX_SILENT_ATTEMPTS
    if (problem.retry !== 'now' || last || input.signal.aborted) break
    progress(`trying again: ${problem.what}`)
    await clock.sleep(BACKOFF_MS[attempt - 1] ?? 15_000, input.signal).catch(() => undefined)
  }
  const final =
    problem ??
    new Problem({ code: 'engine.stopped', what: `${planned.id} was stopped before it began`, retry: 'later' })
  await record('failed')
  if (AWAY.has(final.code) && optional) {
    emit({ kind: 'step-done', step: planned.id, outcome: 'away', tookMs: took() })
    return 'away'
  }
  emit({ kind: 'step-failed', step: planned.id, problem: final.toJSON(), tookMs: took() })
  return final
}

/**
 * One attempt. An error that is no Problem (a connection lost in the middle, say) leaves the result unknown: the next
 * attempt begins with a check, so nothing is repeated blindly.
 */
async function attemptStep<Lan>(
  planned: PlannedStep,
  input: RunInput<Lan>,
  progress: ActionContext['progress'],
  beforeApply: () => Promise<void>,
): Promise<'done' | Problem> {
  const action = actionFor(planned.step, input.actions)
  const timeout = new AbortController()
  const timer = setTimeout(() => timeout.abort(), action.timeoutMs)
  const context: ActionContext = {
    signal: AbortSignal.any([input.signal, timeout.signal]),
    deadline: input.clock.now() + action.timeoutMs,
    progress,
  }
  // A failing journal is not the step's problem: it must end the run, so it is kept apart.
  let journalError: { readonly error: unknown } | undefined
  try {
    if ((await action.check(planned.step, input.lan, context)) === 'done') return 'done'
    if (input.signal.aborted) return stopped(planned)
    await beforeApply().catch((error: unknown) => {
      journalError = { error }
      throw error
    })
    await action.apply(planned.step, input.lan, context)
    if ((await action.check(planned.step, input.lan, context)) === 'done') return 'done'
    // What is alive moves: a node or an engine may be busy again at this very look.
    return new Problem({
      code: 'engine.not-done',
      what: `${planned.id} ran without an error, but a check does not find its result`,
      remedy: 'Look at the run output, mend what differs, and comment `/slipway apply`.',
      retry: 'now',
    })
  } catch (error) {
    if (journalError !== undefined) throw journalError.error
    if (timeout.signal.aborted && !input.signal.aborted) {
      return new Problem(
        {
          code: 'engine.timeout',
          what: `${planned.id} took longer than ${Math.round(action.timeoutMs / 1000)} s`,
          remedy: 'See how far it got in the run output, then comment `/slipway apply` to go on from there.',
          retry: 'later',
        },
        { cause: error },
      )
    }
    if (input.signal.aborted) return stopped(planned, error)
    if (error instanceof Problem) return error
    return new Problem(
      {
        code: 'engine.unexpected',
        what: `${planned.id}: ${redact(error instanceof Error ? error.message : String(error))}`,
        retry: 'now',
      },
      { cause: error },
    )
  } finally {
    clearTimeout(timer)
  }
}

function stopped(planned: PlannedStep, cause?: unknown): Problem {
  return new Problem(
    {
      code: 'engine.stopped',
      what: `${planned.id} was stopped`,
      remedy: 'Comment `/slipway apply` to go on; what it reached is checked first.',
      retry: 'later',
    },
    { cause },
  )
}

/** The table's type says each kind has the action of its own kind; the lookup loses that, so it is said once here. */
function actionFor<Lan>(step: Step, actions: Actions<Lan>): Action<StepKind, Lan> {
  return actions[step.kind]
}
