import { RE2JS, RE2JSException, RE2JSSyntaxException } from 're2js'
import { sopsError, type Where } from './error.ts'

/** The longest patterns in real use list about a dozen keys. */
const MAX_PATTERN_CHARACTERS = 1_000
/** Size of the compiled program, with repeats expanded. It bounds the work per input character. */
const MAX_PROGRAM_INSTRUCTIONS = 5_000
/** The default budget: a few seconds in the worst case. A repository with 5,000 files and 10 rules uses about half. */
const DEFAULT_BUDGET_STEPS = 20_000_000
/** A search is charged its worst case, program size times input length. One step pays for this much of that product. */
const WORK_PER_STEP = 8
/** Cost of compiling one instruction or parsing one character. */
const COMPILE_STEPS = 10
/** Cost of case-folding one wide range: the parser visits each code point, up to 125,000 of them. */
const FOLD_STEPS = 200_000
/** Cost of one Unicode class such as `\pL`, which expands to hundreds of ranges. */
const UNICODE_CLASS_STEPS = 40_000

/**
 * The work that regular expressions may still do. Each search is linear, but the author of a pull request controls the
 * number of rules, their size and the number of paths, and the product needs a bound too.
 */
export interface WorkBudget {
  stepsLeft: number
}

export function newWorkBudget(steps = DEFAULT_BUDGET_STEPS): WorkBudget {
  return { stepsLeft: steps }
}

/**
 * Compiles a regular expression in the syntax of Go's `regexp` (RE2) to an unanchored, linear-time search.
 * @throws Problem `sops.bad-regex`; `sops.too-large` when compiling or searching exceeds the budget.
 * @see https://github.com/google/re2/wiki/Syntax
 */
export function compilePattern(
  pattern: string,
  where: Where,
  effort: WorkBudget = newWorkBudget(),
): (text: string) => boolean {
  if (pattern.length > MAX_PATTERN_CHARACTERS)
    throw invalidPattern(pattern, `it is longer than ${MAX_PATTERN_CHARACTERS} characters`, where)
  charge(effort, parseSteps(pattern), where)
  const regex = compile(pattern, where)
  const size = regex.programSize()
  charge(effort, size * COMPILE_STEPS, where)
  if (size > MAX_PROGRAM_INSTRUCTIONS) throw invalidPattern(pattern, 'it is too large with its repeats expanded', where)
  return (text) => {
    charge(effort, Math.ceil((size * (text.length + 1)) / WORK_PER_STEP), where)
    return regex.test(text)
  }
}

function compile(pattern: string, where: Where): RE2JS {
  try {
    return RE2JS.compile(pattern)
  } catch (error) {
    if (!(error instanceof RE2JSException)) throw error
    throw invalidPattern(pattern, error instanceof RE2JSSyntaxException ? error.getDescription() : error.message, where)
  }
}

/** Estimates the cost of parsing from the text, so that an expensive pattern is rejected before it is parsed. */
function parseSteps(pattern: string): number {
  const count = (token: RegExp): number => pattern.match(token)?.length ?? 0
  const wideFolds = /\(\?[msU]*i/.test(pattern) ? count(/-(?:\\x\{|[^ -~])/g) : 0
  return pattern.length * COMPILE_STEPS + wideFolds * FOLD_STEPS + count(/\\[pP]/g) * UNICODE_CLASS_STEPS
}

function charge(effort: WorkBudget, steps: number, where: Where): void {
  effort.stepsLeft -= steps
  if (effort.stepsLeft < 0)
    throw sopsError(
      'too-large',
      'matching these regular expressions would take too long',
      where,
      'Use fewer or simpler patterns (avoid nested repeats), or process fewer files at once.',
    )
}

function invalidPattern(pattern: string, reason: string, where: Where): Error {
  const shown = pattern.length > 80 ? `${pattern.slice(0, 80)}…` : pattern
  return sopsError(
    'bad-regex',
    `invalid regular expression "${shown}": ${reason}`,
    where,
    'Use RE2 syntax, which has no lookaround or backreferences: https://github.com/google/re2/wiki/Syntax',
  )
}
