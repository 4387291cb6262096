import { formatStopwatch } from '../../core/base/duration.ts'
import type { Plan } from '../../core/model/plan.ts'
import type { ProblemFields } from '../../core/base/problem.ts'
import { shorten, visible } from '../../core/report/escape.ts'
import { stepLabels } from '../../core/report/step-labels.ts'
import type { RunEvent } from '../../core/model/run-event.ts'
import type { PlannedStep, StepId } from '../../core/model/step.ts'

/** How often the live lines are redrawn to update their timers. */
const REDRAW_MS = 1_000
/** Wider lines are harder to read. */
const MAX_COLUMNS = 110

export interface Progress {
  event(event: RunEvent): void
  /** Prints a message above the live lines. */
  print(text: string): void
  /** Clears the live lines. Finished lines stay. */
  end(): void
}

/** Without a terminal, a step that runs this long is reported, and again at the same interval. */
const REPORT_AFTER_MS = 60_000

/** The output target. If it is not interactive, only finished and long-running steps are printed. */
export interface Screen {
  readonly interactive: boolean
  readonly columns: number
  readonly write: (text: string) => void
  /** Milliseconds since the epoch. */
  readonly now: () => number
}

/**
 * Displays a run's progress. Finished steps scroll up, and running steps stay at the bottom. The columns are fixed:
 * symbol, step count, machine, description and duration.
 */
export function progress(plan: Pick<Plan, 'cluster' | 'steps'>, screen: Screen): Progress {
  const steps = new Map<StepId, PlannedStep>(plan.steps.map((step) => [step.id, step]))
  const running = new Map<StepId, { readonly since: number; readonly text?: string }>()
  const digits = String(plan.steps.length).length
  const nameWidth = Math.max(7, ...plan.steps.map(({ machine }) => machine?.length ?? 0))
  const width = Math.min(screen.columns, MAX_COLUMNS)
  let ended = 0
  let drawn = 0

  const line = (sign: string, place: string, id: StepId, words: string, time: string): string => {
    const { target } = stepLabels(id)
    const machine = steps.get(id)?.machine
    const output = visible(machine === undefined && target !== plan.cluster ? `${target} ${words}` : words).replaceAll(
      '\n',
      ' ',
    )
    const left = `${sign} ${place.padStart(2 * digits + 1)}  ${(machine ?? 'cluster').padEnd(nameWidth)}  `
    const room = Math.max(10, width - left.length - time.length - 2)
    return `${left}${shorten(output, room).padEnd(room)}  ${time}`.trimEnd()
  }
  /** Lines for the steps that have been running for at least `ms`. */
  const live = (ms = 0): readonly string[] =>
    [...running].flatMap(([id, { since, text }]) => {
      if (screen.now() - since < ms) return []
      const { doing } = stepLabels(id)
      return line('◐', '', id, text === undefined ? doing : `${doing}: ${text}`, formatStopwatch(screen.now() - since))
    })
  const draw = (finished: readonly string[]): void => {
    if (!screen.interactive) {
      for (const text of finished) screen.write(`${text}\n`)
      return
    }
    // Move the cursor to the first live line and redraw from there.
    const up = drawn === 0 ? '' : `\u001B[${drawn}A\u001B[J`
    const lines = live()
    drawn = lines.length
    screen.write(`${up}${[...finished, ...lines].map((text) => `${text}\n`).join('')}`)
  }
  const reportLongRunning = (): void => {
    for (const text of live(REPORT_AFTER_MS)) screen.write(`${text}\n`)
  }
  const timer = screen.interactive
    ? setInterval(() => draw([]), REDRAW_MS)
    : setInterval(reportLongRunning, REPORT_AFTER_MS)
  timer.unref()

  return {
    print: (text) => draw([text.replace(/\n$/, '')]),
    event(event) {
      switch (event.kind) {
        case 'step-started':
          running.set(event.step, { since: Date.parse(event.at) })
          return draw([])
        case 'step-progress': {
          if (event.warning) return draw([`⚠ ${event.step}: ${visible(event.text)}`])
          const since = running.get(event.step)?.since ?? Date.parse(event.at)
          running.set(event.step, { since, text: event.text })
          return draw([])
        }
        case 'step-done': {
          running.delete(event.step)
          ended += 1
          const { done } = stepLabels(event.step)
          if (event.outcome === 'away')
            return draw([line('○', `${ended}/${plan.steps.length}`, event.step, 'skipped: the machine is offline', '')])
          const words = event.outcome === 'already' ? `${done} (unchanged)` : done
          return draw([line('✔', `${ended}/${plan.steps.length}`, event.step, words, formatStopwatch(event.tookMs, 1))])
        }
        case 'step-failed': {
          running.delete(event.step)
          return draw([
            line('✖', '', event.step, `${event.step} failed`, formatStopwatch(event.tookMs, 1)),
            ...problemLines(event.problem),
          ])
        }
        case 'refused':
          return draw(['✖ stopped by this machine', ...problemLines(event.problem)])
        case 'started':
        case 'finished':
          return undefined
        default:
          return event satisfies never
      }
    },
    end() {
      clearInterval(timer)
      running.clear()
      draw([])
    },
  }
}

function problemLines({ what, code, remedy }: ProblemFields): readonly string[] {
  return [`    ${visible(what)} (${code})`, ...(remedy === undefined ? [] : [`    → ${visible(remedy)}`])]
}
