import type { Finding } from '../../core/health/finding.ts'
import { count } from '../../core/base/count.ts'
import { FileProblems } from '../../core/base/problem.ts'
import { visible } from '../../core/report/escape.ts'
import { asProblem, withoutSecrets } from '../output/failure.ts'

/** Runs a check. Anything that it throws becomes a finding. */
export async function runCheck(about: string, check: () => Promise<readonly Finding[]>): Promise<readonly Finding[]> {
  try {
    return await check()
  } catch (error) {
    const problems =
      error instanceof FileProblems
        ? error.problems.map((one) => withoutSecrets({ ...one, what: `${one.line}:${one.column} ${one.what}` }))
        : [asProblem(error)]
    return problems.map(({ what, remedy }) => ({
      about,
      state: 'problem',
      what,
      ...(remedy === undefined ? {} : { remedy }),
    }))
  }
}

const SIGNS = { fine: '✔', warning: '!', problem: '✖', 'not-looked-at': '·' } as const

/** Formats a finding for the terminal, with its remedy on the next line. */
export function findingText({ about, state, what, remedy }: Finding): string {
  return `${SIGNS[state]} ${about}: ${visible(what)}\n${remedy === undefined ? '' : `  → ${visible(remedy)}\n`}`
}

/** The last line of a report. */
export function summaryText(findings: readonly Finding[]): string {
  const problems = findings.filter(({ state }) => state === 'problem').length
  const warnings = findings.filter(({ state }) => state === 'warning').length
  if (problems > 0) return `${SIGNS.problem} ${count(problems, 'problem')} found.\n`
  return warnings > 0 ? `${SIGNS.warning} ${count(warnings, 'warning')} found.\n` : `${SIGNS.fine} No problems found.\n`
}
