import type { Plan } from '../../core/model/plan.ts'
import { eventWithContinuation, inLocalRun, type Surface } from '../../core/report/continuation.ts'
import type { Call } from '../call.ts'
import { type Progress, progress } from './progress.ts'

/** Displays a run as progress lines or, with `--json`, as one document per event. */
export function runView(
  plan: Plan,
  { terminal, globals, invocation, print, json }: Call<unknown>,
  surface: Surface = inLocalRun(invocation, plan.cluster),
): Progress {
  const lines = progress(plan, {
    interactive: terminal.interactive && !globals.json,
    columns: terminal.columns,
    write: print,
    now: () => performance.now(),
  })
  return {
    ...lines,
    event(reported) {
      const event = eventWithContinuation(reported, surface)
      lines.event(event)
      json({ ...event })
    },
  }
}
