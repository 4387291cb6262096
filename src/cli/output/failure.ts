import { FileProblems, Problem, type ProblemFields } from '../../core/model/problem.ts'
import { visible } from '../../core/report/escape.ts'
import type { GivenGlobals } from '../call.ts'
import { coloured } from './color.ts'
import type { Terminal } from './terminal.ts'
import { redact } from '../../secrets/redact.ts'

/** What went wrong, as a person reads it: what, where, and what to do. */
export function problemText(problem: ProblemFields): string {
  return [
    `✖ ${visible(problem.what)} (${problem.code})`,
    ...(problem.where === undefined ? [] : [`  at ${visible(problem.where)}`]),
    ...(problem.remedy === undefined ? [] : [`  → ${visible(problem.remedy)}`]),
    '',
  ].join('\n')
}

/** What to do where the app would ask again by itself, and a command does not. */
const ONCE: Readonly<Record<string, string>> = {
  'forge.unavailable': 'See that this machine reaches it, then run this again.',
  'forge.rate-limited': 'Run this again in a few minutes.',
}

/** Any error as a Problem; what neither it nor the system has named is our own defect. Stacks are shown with `--debug` only. */
export function asProblem(error: unknown): ProblemFields {
  if (error instanceof Problem) {
    const fields = error.toJSON()
    const remedy = ONCE[fields.code] ?? fields.remedy
    return withoutSecrets({ ...fields, what: `${fields.what}${reasonOf(error)}`, ...(remedy && { remedy }) })
  }
  const refused = refusedBySystem(error)
  if (refused !== undefined) return withoutSecrets(refused)
  return {
    code: 'cli.unexpected',
    what: redact(error instanceof Error ? error.message : String(error)),
    remedy: 'This is a defect in slipway. Run it again with --debug and report what it shows.',
    retry: 'never',
  }
}

/** Rights, names and room of files are whoever's machine it is. */
function refusedBySystem(error: unknown): ProblemFields | undefined {
  if (!(error instanceof Error) || !('code' in error)) return undefined
  const path = 'path' in error ? String(error.path) : undefined
  const about = (what: string, remedy: string): ProblemFields => ({ code: 'cli.file', what, remedy, retry: 'never' })
  if (error.code === 'ENOSPC')
    return about(
      `there is no room left${path === undefined ? '' : ` for ${path}`}`,
      'Make room on that disk, then run this again.',
    )
  if (path === undefined) return undefined
  const user = process.getuid?.() ?? 'USER'
  switch (error.code) {
    case 'EACCES':
    case 'EPERM':
      return 'syscall' in error && error.syscall === 'mkdir'
        ? about(
            `user ${user} may not make the folder ${path}`,
            `Make it for that user: sudo install -d -m 700 -o ${user} ${path}`,
          )
        : about(
            `user ${user} has no right to ${path}`,
            'Give it, or the folder that it is in, to the user that runs this.',
          )
    case 'ENOENT':
      return about(`there is no ${path}`, 'Make it, or correct its name where it is written.')
    default:
      return undefined
  }
}

export function withoutSecrets<P extends ProblemFields>(problem: P): P {
  const { what, where, remedy } = problem
  return {
    ...problem,
    what: redact(what),
    ...(where === undefined ? {} : { where: redact(where) }),
    ...(remedy === undefined ? {} : { remedy: redact(remedy) }),
  }
}

/** Why a file cannot be read, where a problem names no more than the file. */
function reasonOf({ what, cause }: Problem): string {
  if (!(cause instanceof Error) || !('path' in cause) || !('code' in cause)) return ''
  if (!what.endsWith(String(cause.path))) return ''
  return cause.code === 'ENOENT' ? ': there is no such file' : ` (${String(cause.code)})`
}

/** The stack of an error and of its causes, without secrets. */
export function stackText(error: unknown): string {
  const stacks: string[] = []
  let at = error
  while (at instanceof Error && stacks.length < MAX_CAUSES) {
    stacks.push(at.stack ?? at.message)
    at = at.cause
  }
  return `${redact(stacks.join('\ncaused by: '))}\n`
}

/** Causes that are followed; longer chains go in circles. */
const MAX_CAUSES = 5

/** Says what ended a command, in the form that was asked for. @returns the exit status */
export function reportFailure(error: unknown, { json, debug, color }: GivenGlobals, terminal: Terminal): number {
  const problems = error instanceof FileProblems ? error.problems.map(withoutSecrets) : [asProblem(error)]
  if (json === true) terminal.out(`${JSON.stringify({ problems })}\n`)
  else {
    const text = problems.map(problemText).join('')
    terminal.err(color && terminal.colour ? coloured(text) : text)
  }
  if (debug === true) terminal.err(stackText(error))
  return 1
}
