import type { Plan } from '../../src/core/model/plan.ts'
import { messageOf, Problem } from '../../src/core/base/problem.ts'
import type { RunEventBody } from '../../src/core/model/run-event.ts'
import type { PlannedStep, StepId, StepKind } from '../../src/core/model/step.ts'
import { redact, redactStart } from '../../src/secrets/redact.ts'
import { type Clock, monotonicNow } from '../../src/ports/clock.ts'
import type { MaintenanceWatch } from '../state/maintenance.ts'
import type { Action, ActionContext, Actions } from './action.ts'
import type { Gate } from './gate.ts'
import type { Journal } from './journal.ts'

/**
 * Maximum number of steps running at once. Each holds a connection and some memory. Sixteen covers a homelab of a dozen
 * machines in one batch.
 */
const MAX_PARALLEL = 16
/** Attempts per step and run. A step that still fails waits for the user or the next run. */
const MAX_ATTEMPTS = 4
/**
 * Attempts while the target is unreachable. They span about five minutes, enough to ride out a reboot or a network
 * outage.
 */
const MAX_UNREACHABLE_ATTEMPTS = 20
const UNREACHABLE_CODES: ReadonlySet<string> = new Set([
  'ssh.unreachable',
  'kube.unreachable',
  'host.server-silent',
  'source.unreachable',
  'runner.app-unreachable',
  'store.unavailable',
])
/** Delays between attempts. A hypervisor's storage locks clear within about ten seconds. */
const BACKOFF_MS = [1_000, 5_000, 15_000] as const
/** How many steps may use a resource at once, by the prefix before its colon. Other resources have no limit. */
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
  readonly gate?: Gate<Lan> | undefined
  readonly journal: Journal
  readonly clock: Clock
  readonly emit: (event: RunEventBody) => void
  /** Aborted on a cancellation, a lost lease or an emergency stop. No step starts afterwards, and waits end. */
  readonly signal: AbortSignal
  /** No step starts once maintenance has begun, but running steps go on. */
  readonly maintenance?: Pick<MaintenanceWatch, 'begun' | 'hasBegun'>
  /** Names of machines that may be offline without stopping the run. */
  readonly optional?: ReadonlySet<string>
  /** The optional machines that are offline when the run starts. */
  readonly away?: ReadonlySet<string>
}

/** Problem codes that indicate an offline machine rather than a faulty one. */
const OFFLINE_CODES: ReadonlySet<string> = new Set(['ssh.unreachable', 'ssh.lost', 'host.unreachable'])

export type RunOutcome =
  | { readonly outcome: 'succeeded' }
  | { readonly outcome: 'cancelled' }
  | { readonly outcome: 'stopped'; readonly failed: readonly { readonly step: StepId; readonly problem: Problem }[] }

/**
 * Runs a plan. Each step starts when its dependencies are done, in parallel within the resource limits. After a failure
 * no step starts, but running steps finish, because a half-applied step is worse than a late one. The steps of an
 * offline optional machine are skipped, and their dependents continue.
 */
export async function runPlan<Lan>(input: RunInput<Lan>): Promise<RunOutcome> {
  const waiting = new Map<StepId, PlannedStep>(input.plan.steps.map((planned) => [planned.id, planned]))
  const running = new Map<StepId, Promise<void>>()
  const done = new Set<StepId>()
  const inUse = new Map<string, number>()
  const away = new Set(input.away)
  const failed: { readonly step: StepId; readonly problem: Problem }[] = []
  /** A bug or a journal failure. Nothing can be guaranteed after it, so the run ends with this error. */
  let fatal: { readonly error: unknown } | undefined

  const isEnding = (): boolean => input.signal.aborted || input.maintenance?.hasBegun() === true
  const start = (planned: PlannedStep): void => {
    waiting.delete(planned.id)
    for (const resource of planned.uses) inUse.set(resource, (inUse.get(resource) ?? 0) + 1)
    const work = performStep(planned, input)
      .then((problem) => {
        if (problem === 'away' && planned.machine !== undefined) {
          away.add(planned.machine)
          input.gate?.skip(planned.machine)
        }
        if (problem === undefined || problem === 'away') done.add(planned.id)
        else failed.push({ step: planned.id, problem })
      })
      .catch((error: unknown) => {
        fatal ??= { error }
      })
      .finally(() => {
        for (const resource of planned.uses) inUse.set(resource, (inUse.get(resource) ?? 1) - 1)
        running.delete(planned.id)
      })
    running.set(planned.id, work)
  }

  for (;;) {
    if (failed.length === 0 && fatal === undefined && !isEnding()) {
      for (const planned of waiting.values()) {
        if (running.size >= MAX_PARALLEL) break
        // A skipped step waits too, because its dependents may name only it, and rely on what comes before it.
        if (!planned.after.every((id) => done.has(id))) continue
        if (planned.machine !== undefined && away.has(planned.machine)) {
          waiting.delete(planned.id)
          done.add(planned.id)
          input.emit({ kind: 'step-done', step: planned.id, outcome: 'away', tookMs: 0 })
        } else if (planned.uses.every((name) => (inUse.get(name) ?? 0) < limitOf(name))) start(planned)
      }
    }
    if (running.size === 0) break
    await Promise.race(running.values())
  }
  if (fatal !== undefined) throw fatal.error
  if (failed.length > 0) return { outcome: 'stopped', failed }
  if (isEnding() && waiting.size > 0) return { outcome: 'cancelled' }
  if (waiting.size > 0)
    throw new Error(`the plan has unmet dependencies: ${[...waiting.keys()].join(', ')} can never start`)
  return { outcome: 'succeeded' }
}

function limitOf(resource: string): number {
  return RESOURCE_LIMITS[resource.split(':', 1)[0] ?? ''] ?? Number.POSITIVE_INFINITY
}

/**
 * Runs a step with retries. Returns `undefined` on success, `away` if its optional machine is offline, or the problem.
 */
async function performStep<Lan>(planned: PlannedStep, input: RunInput<Lan>): Promise<Problem | 'away' | undefined> {
  const { clock, emit, journal, job } = input
  const started = monotonicNow(clock)
  const took = (): number => monotonicNow(clock) - started
  const record = (kind: 'intent' | 'done' | 'failed'): Promise<void> =>
    journal.record({
      at: new Date(clock.now()).toISOString(),
      job,
      cluster: input.plan.cluster,
      step: planned.id,
      kind,
    })
  const optional = planned.machine !== undefined && input.optional?.has(planned.machine) === true
  let lastProgress = ''
  const progress = (text: string): void => {
    const now = redactStart(text, 500)
    if (now !== lastProgress) emit({ kind: 'step-progress', step: planned.id, text: now })
    lastProgress = now
  }
  emit({ kind: 'step-started', step: planned.id })
  let applied = false
  let problem: Problem | undefined
  let countedAttempts = 0
  for (let attempt = 1; attempt <= MAX_UNREACHABLE_ATTEMPTS; attempt++) {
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
    if (optional || !UNREACHABLE_CODES.has(problem.code)) countedAttempts += 1
    const last = countedAttempts === MAX_ATTEMPTS || attempt === MAX_UNREACHABLE_ATTEMPTS
    if (problem.retry !== 'now' || last || input.signal.aborted) break
    progress(`trying again: ${problem.what}`)
    await clock.sleep(BACKOFF_MS[attempt - 1] ?? 15_000, input.signal).catch(() => undefined)
  }
  const final =
    problem ??
    new Problem({ code: 'engine.stopped', what: `${planned.id} was stopped before it began`, retry: 'later' })
  await record('failed')
  if (OFFLINE_CODES.has(final.code) && optional) {
    emit({ kind: 'step-done', step: planned.id, outcome: 'away', tookMs: took() })
    return 'away'
  }
  emit({ kind: 'step-failed', step: planned.id, problem: final.toJSON(), tookMs: took() })
  return final
}

/**
 * Checks, applies and checks again. An error that is not a Problem, such as a lost connection, leaves the result
 * unknown. The next attempt starts with a check, so nothing is repeated blindly.
 */
async function attemptStep<Lan>(
  planned: PlannedStep,
  input: RunInput<Lan>,
  progress: ActionContext['progress'],
  beforeApply: () => Promise<void>,
): Promise<'done' | Problem> {
  const action = actionFor(planned.step.kind, input.actions)
  const timeout = new AbortController()
  const gateContext = { signal: input.signal, progress }
  let timer: ReturnType<typeof setTimeout> | undefined
  const warn = (text: string): void =>
    input.emit({ kind: 'step-progress', step: planned.id, text: redactStart(text, 500), warning: true })
  const startTimer = (): ActionContext => {
    timer = setTimeout(() => timeout.abort(), action.timeoutMs)
    const signal = AbortSignal.any([input.signal, timeout.signal])
    return { signal, deadline: monotonicNow(input.clock) + action.timeoutMs, progress, warn }
  }
  const finish = async (): Promise<'done'> => {
    clearTimeout(timer)
    await input.gate?.after(planned, input.lan, gateContext)
    return 'done'
  }
  let context = startTimer()
  // A journal failure must end the whole run, so it is tracked separately from the step's errors.
  let journalError: { readonly error: unknown } | undefined
  try {
    if ((await action.check(planned.step, input.lan, context)) === 'done') return await finish()
    if (input.gate !== undefined && !input.signal.aborted) {
      clearTimeout(timer)
      await input.gate.before(planned, input.lan, gateContext)
      context = startTimer()
    }
    if (input.signal.aborted) return stopped(planned)
    await beforeApply().catch((error: unknown) => {
      journalError = { error }
      throw error
    })
    await action.apply(planned.step, input.lan, context)
    if ((await action.check(planned.step, input.lan, context)) === 'done') return await finish()
    // Retryable: a node or the GitOps engine may have become busy again just before the check.
    return new Problem({
      code: 'engine.not-done',
      what: `${planned.id} ran without an error, but the check afterwards did not find its result`,
      remedy: 'Check the run output and fix the cause.',
      next: 'apply',
      retry: 'now',
    })
  } catch (error) {
    if (journalError !== undefined) throw journalError.error
    if (timeout.signal.aborted && !input.signal.aborted) {
      return new Problem(
        {
          code: 'engine.timeout',
          what: `${planned.id} took longer than ${Math.round(action.timeoutMs / 1000)} s`,
          remedy: 'Check its progress in the run output.',
          next: 'apply',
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
        what: `${planned.id}: ${redact(messageOf(error))}`,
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
      remedy: 'A resumed run checks the state of this step first.',
      next: 'apply',
      retry: 'later',
    },
    { cause },
  )
}

/** `Actions` pairs each kind with its own action. The lookup loses that type, so it is widened here, once. */
function actionFor<K extends StepKind, Lan>(kind: K, actions: Actions<Lan>): Action<K, Lan> {
  return actions[kind]
}
