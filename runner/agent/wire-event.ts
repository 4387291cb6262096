import type { ProblemFields } from '../../src/core/base/problem.ts'
import { inComment, type Surface, withContinuation } from '../../src/core/report/continuation.ts'
import { shorten } from '../../src/core/report/escape.ts'
import type { RunEventBody } from '../../src/core/model/run-event.ts'
import { FactsJson, WIRE_LIMITS } from '../../src/core/protocol/wire.ts'
import { redact } from '../../src/secrets/redact.ts'

/**
 * Redacts an event and truncates it to the wire limits before it leaves the LAN. If the app rejected an event, the end
 * of the run would be lost with it, and the run would restart.
 */
export function wireEvent(event: RunEventBody): RunEventBody {
  switch (event.kind) {
    case 'started':
    case 'step-started':
      return event
    case 'step-progress':
      return { kind: event.kind, step: event.step, text: clean(event.text, WIRE_LIMITS.progress) }
    case 'step-done':
      return { ...event, tookMs: Math.round(event.tookMs) }
    case 'step-failed':
      return { ...event, problem: stoppedProblem(event.problem), tookMs: Math.round(event.tookMs) }
    case 'refused':
      return { ...event, problem: stoppedProblem(event.problem) }
    case 'finished': {
      const { facts, ...rest } = event
      const notes = event.notes.slice(0, WIRE_LIMITS.notes).map((note) => clean(note, WIRE_LIMITS.text))
      // Facts come from the machines, which may report anything.
      return { ...rest, notes, ...(facts !== undefined && FactsJson.safeParse(facts).success ? { facts } : {}) }
    }
    default:
      return event satisfies never
  }
}

/** The app says how to resume a stopped run, whatever stopped it. Only another way to continue goes into the remedy. */
function stoppedProblem(problem: ProblemFields): ProblemFields {
  const resumes = problem.next === 'apply' || problem.next === 'apply-or-ignore'
  return wireProblem(resumes ? { ...problem, next: undefined } : problem)
}

/** Says how to continue, and redacts and truncates a problem like {@link wireEvent}. */
export function wireProblem(problem: ProblemFields, surface: Surface = inComment()): ProblemFields {
  const { code, what, where, remedy, retry } = withContinuation(problem, surface)
  return {
    code: shorten(code, WIRE_LIMITS.code),
    what: clean(what, WIRE_LIMITS.text),
    ...(where === undefined ? {} : { where: clean(where, WIRE_LIMITS.text) }),
    ...(remedy === undefined ? {} : { remedy: clean(remedy, WIRE_LIMITS.text) }),
    retry,
  }
}

function clean(text: string, limit: number): string {
  return shorten(redact(text), limit)
}
