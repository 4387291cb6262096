import type { Plan } from '../../core/model/plan.ts'
import type { Call } from '../call.ts'
import { withLocalRemedy } from './local-remedy.ts'
import { type Progress, progress } from './progress.ts'

/** Displays a run as progress lines or, with `--json`, as one document per event. */
export function runView(plan: Plan, { terminal, globals, invocation, print, json }: Call<unknown>): Progress {
  const lines = progress(plan, {
    interactive: terminal.interactive && !globals.json,
    columns: terminal.columns,
    write: print,
    now: () => Date.now(),
  })
  return {
    ...lines,
    event(reported) {
      const problem = 'problem' in reported && withLocalRemedy(reported.problem, invocation, plan.cluster)
      const event = problem === false ? reported : { ...reported, problem }
      lines.event(event)
      json({ ...event })
    },
  }
}
