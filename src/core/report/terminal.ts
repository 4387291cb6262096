import { count } from '../base/count.ts'
import { estimate, formatEstimate } from '../planner/estimate.ts'
import type { FileProblem, ProblemFields } from '../base/problem.ts'
import { visible } from './escape.ts'
import { afterMoves, bypassedBudgets, MOVE_COLUMNS, moveRows } from './moves.ts'
import { type BeyondPlan, clusterChange, headline, impactLabel, describeLoss, type PlanView } from './plan-summary.ts'

/** Renders a plan as aligned plain text, one line per machine. With `steps`, it also lists every step. */
export function terminalPlan(plan: PlanView, options: { readonly steps: boolean } & BeyondPlan): string {
  const lines = [`${plan.cluster}: ${headline(plan, options)}`]
  for (const loss of plan.destroys)
    lines.push(
      '',
      `  ! ${loss.kind === 'retention' ? 'weakens volume retention' : `destroys ${visible(loss.name)}${afterMoves(loss, plan, visible)}`}: ${visible(describeLoss(loss))}`,
    )
  const { moves = [] } = plan
  if (moves.length > 0) lines.push('', ...columns([MOVE_COLUMNS, ...moveRows(moves, visible)]))
  for (const sentence of bypassedBudgets(moves, visible)) lines.push('', `  ! ${sentence}`)
  for (const note of plan.notes ?? []) lines.push('', `  · ${visible(note)}.`)
  if (plan.steps.length === 0) return `${lines.join('\n')}\n`
  lines.push('')
  lines.push(
    ...columns(
      plan.machines.map(({ machine, change, impact, summary }) => [
        SIGNS[change],
        machine,
        visible(summary),
        change === 'untouched' ? '' : impactLabel(change, impact),
      ]),
    ),
  )
  const shared = clusterChange(plan)
  if (shared !== undefined) lines.push(`     Cluster: ${visible(shared.summary)}`)
  const { seconds, widest } = estimate(plan)
  if (options.steps) {
    lines.push('')
    lines.push(
      ...columns(
        plan.steps.map(({ id, summary }, at) => {
          const slash = id.indexOf('/')
          return [
            String(at + 1).padStart(String(plan.steps.length).length),
            id.slice(0, slash),
            id.slice(slash + 1),
            visible(summary),
          ]
        }),
      ),
    )
  }
  lines.push(
    '',
    `${count(plan.steps.length, 'step')}, up to ${widest} in parallel, ${formatEstimate(seconds)}. Plan ${plan.digest.slice(0, 8)}.`,
  )
  return `${lines.join('\n')}\n`
}

const SIGNS = { joins: '+', changes: '~', leaves: '-', untouched: ' ' } as const

/** Renders problems grouped by file, each with its location, code and remedy. */
export function terminalProblems(problems: readonly (ProblemFields | FileProblem)[]): string {
  if (problems.length === 0) return 'No problems.\n'
  const byFile = new Map<string, (ProblemFields | FileProblem)[]>()
  for (const problem of problems) {
    const file = 'file' in problem ? problem.file : ''
    byFile.set(file, [...(byFile.get(file) ?? []), problem])
  }
  const lines: string[] = []
  for (const [file, list] of byFile) {
    if (file !== '') lines.push(`✖ ${visible(file)}`)
    const places = list.map((problem) =>
      'file' in problem ? `${problem.line}:${problem.column}` : (problem.where ?? ''),
    )
    const width = Math.max(...places.map((place) => place.length))
    const what = Math.max(...list.map((problem) => problem.what.length))
    const gap = width === 0 ? '' : '  '
    list.forEach((problem, at) => {
      const place = visible(places[at] ?? '').padEnd(width) + gap
      lines.push(
        `${file === '' ? '✖ ' : '  '}${place}${visible(problem.what).padEnd(Math.min(what, WHAT_WIDTH))}  ${problem.code}`,
      )
      if (problem.remedy !== undefined) lines.push(`  ${' '.repeat(width)}${gap}→ ${visible(problem.remedy)}`)
    })
  }
  lines.push(`${count(problems.length, 'problem')}. Nothing was changed.`)
  return `${lines.join('\n')}\n`
}

/** Problem codes are aligned in a column as long as the messages are at most this wide. */
const WHAT_WIDTH = 80

function columns(rows: readonly (readonly string[])[]): readonly string[] {
  const widths = (rows[0] ?? []).map((_, at) => Math.max(...rows.map((row) => row[at]?.length ?? 0)))
  return rows.map((row) => `  ${row.map((cell, at) => cell.padEnd(widths[at] ?? 0)).join('  ')}`.trimEnd())
}
