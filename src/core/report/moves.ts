// The volumes that a plan moves, for the comment and the terminal.
import { listNames } from '../base/name-list.ts'
import { formatBytes } from '../base/quantity.ts'
import type { Destruction, Plan, VolumeMove } from '../model/plan.ts'
import { formatEstimate, moveSeconds } from '../planner/estimate.ts'
import { inlineCode } from './escape.ts'

export const MOVE_COLUMNS = ['Volume', 'Size', 'Moves to', 'Unavailable for'] as const
const MAX_ROWS = 60

/** @param quote - Formats a name. */
export function moveRows(
  moves: readonly VolumeMove[],
  quote: (name: string) => string,
): readonly (readonly string[])[] {
  return moves.map((move) => [
    `${quote(move.claim ?? move.volume)}${move.released ? ' (retained)' : ''}`,
    move.bytes === undefined ? 'unknown' : formatBytes(move.bytes),
    quote(move.to),
    downtime(move, moves),
  ])
}

/** The clause that follows a machine's destruction if its volumes move first. Otherwise empty. */
export function afterMoves(
  { kind, name }: Destruction,
  { moves = [] }: Pick<Plan, 'moves'>,
  quote: (name: string) => string,
): string {
  const nodes = new Set(moves.filter(({ from }) => kind === 'machine' && from === name).map(({ to }) => quote(to)))
  return nodes.size === 0 ? '' : ` after the volumes below are running on ${listNames([...nodes])}`
}

/** A pod starts again only when all of its volumes have moved. */
function downtime({ group }: VolumeMove, moves: readonly VolumeMove[]): string {
  if (group === undefined) return 'not in use'
  const together = moves.filter((move) => move.group === group)
  if (together.some(({ bytes }) => bytes === undefined)) return 'unknown'
  return formatEstimate(together.reduce((sum, { bytes = 0 }) => sum + moveSeconds(bytes), 0))
}

/** One sentence for each PodDisruptionBudget that the moves bypass. */
export function bypassedBudgets(moves: readonly VolumeMove[], quote: (name: string) => string): readonly string[] {
  return [...new Set(moves.flatMap(({ budgets = [] }) => budgets))].map(
    (budget) =>
      `The PodDisruptionBudget ${quote(budget)} can never allow an eviction, so its pod is deleted gracefully instead.`,
  )
}

export function movesSection(moves: readonly VolumeMove[]): string {
  if (moves.length === 0) return ''
  const more = moves.length > MAX_ROWS ? [[`and ${moves.length - MAX_ROWS} more`, '', '', '']] : []
  const [header, ...rows] = [MOVE_COLUMNS, ...moveRows(moves, inlineCode).slice(0, MAX_ROWS), ...more].map(
    (cells) => `| ${cells.join(' | ')} |`,
  )
  const budgets = bypassedBudgets(moves, inlineCode).map((sentence) => `**${sentence}**`)
  return [[header, '|---|---|---|---|', ...rows].join('\n'), ...budgets].join('\n\n')
}
