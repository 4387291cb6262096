// Limits on untrusted YAML and JSON. They are checked on the token stream, before a document is built, because the YAML
// library needs about 1 KB and 10 µs per token in the worst case.
import { CST, Lexer, Parser } from 'yaml'
import type { FileProblem } from './problem.ts'

/** The largest file that the app and the runner read from a repository. */
const MAX_INPUT_BYTES = 1024 * 1024
/** Tokens in one file, or in each MiB of a file that may be larger. A megabyte of CustomResourceDefinitions has about 120,000. */
const MAX_TOKENS = 200_000
/** Nesting of maps and lists. Kubernetes objects stay below 20 levels, and their OpenAPI schemas below 60. */
const MAX_NESTING = 128
/** A text of this length is cheap to parse whatever it holds, so a caller may skip the check. */
export const ALWAYS_CHEAP_CHARACTERS = 16 * 1024
/** The parser's stack also holds the document and the current scalar. */
const STACK_OVERHEAD = 2

/** Markers that the lexer emits between tokens. They are not in the text. */
const MARKERS: ReadonlySet<string> = new Set([CST.DOCUMENT, CST.FLOW_END, CST.SCALAR])

export interface ExceededLimit {
  readonly limit: 'size' | 'tokens' | 'nesting' | 'aliases'
  /** Where in the text the limit was reached. */
  readonly offset: number
  readonly what: string
  readonly remedy: string
}

/** The first limit that a YAML or JSON text exceeds. Takes linear time and stops at the limit. */
export function exceededLimit(text: string, maxBytes?: number): ExceededLimit | undefined {
  const scanned = scanYaml(text, maxBytes, () => undefined)
  return 'exceeded' in scanned ? scanned.exceeded : undefined
}

/**
 * Checks the limits, and passes on the syntax tree of each document that is within them, so that a text is read only once.
 * @returns Without an exceeded limit, what {@link countTokens} would.
 */
export function scanYaml(
  text: string,
  maxBytes: number | undefined,
  onSyntax: (token: CST.Token) => void,
): { readonly tokens: number } | { readonly exceeded: ExceededLimit } {
  const bytes = maxBytes ?? MAX_INPUT_BYTES
  // A UTF-16 code unit takes at most three bytes.
  if (text.length > bytes || (3 * text.length > bytes && new TextEncoder().encode(text).length > bytes))
    return {
      exceeded: { limit: 'size', offset: 0, what: `the file is larger than ${bytes / 1024} KiB`, remedy: SPLIT },
    }
  const parser = new Parser()
  let [total, tokens, countedFrom] = [0, 0, 0]
  for (const lexeme of new Lexer().lex(text)) {
    if (parser.offset - countedFrom > MAX_INPUT_BYTES) [tokens, countedFrom] = [0, parser.offset]
    const weight = weightOf(lexeme)
    tokens += weight
    total += weight
    if (tokens > MAX_TOKENS) {
      const what = `the file has more than ${formatCount(MAX_TOKENS)} YAML tokens${text.length > MAX_INPUT_BYTES ? ' in one MiB' : ''}`
      return { exceeded: { limit: 'tokens', offset: parser.offset, what, remedy: SPLIT } }
    }
    for (const token of parser.next(lexeme)) onSyntax(token)
    if (parser.stack.length > MAX_NESTING + STACK_OVERHEAD) {
      const what = `the file is nested more than ${MAX_NESTING} levels deep`
      const remedy = 'Reduce the nesting, and close every { and [.'
      return { exceeded: { limit: 'nesting', offset: parser.offset, what, remedy } }
    }
  }
  for (const token of parser.end()) onSyntax(token)
  return { tokens: Math.min(total, MAX_TOKENS) }
}

const SPLIT = 'Split it into smaller files.'

/** The tokens that parsing the text can cost. Counting stops at {@link MAX_TOKENS}, as parsing does. */
export function countTokens(text: string): number {
  let tokens = 0
  for (const lexeme of new Lexer().lex(text)) {
    tokens += weightOf(lexeme)
    if (tokens >= MAX_TOKENS) return MAX_TOKENS
  }
  return tokens
}

/** Each invalid escape in a double-quoted string becomes an error object, so it counts as a token. */
function weightOf(lexeme: string): number {
  if (MARKERS.has(lexeme)) return 0
  if (!lexeme.startsWith('"')) return 1
  let weight = 1
  for (let at = lexeme.indexOf('\\'); at >= 0; at = lexeme.indexOf('\\', at + 2))
    if (!/["\\/nrt \r\n]|u[0-9a-fA-F]{4}/y.test(lexeme.slice(at + 1, at + 6))) weight += 1
  return weight
}

/** Describes an exceeded limit as a problem in `file`. */
export function limitProblem({ offset, what, remedy }: ExceededLimit, text: string, file: string): FileProblem {
  const line = text.slice(0, offset).split('\n').length
  return { code: 'input.too-large', what, remedy, retry: 'never', where: `${file}:${line}:1`, file, line, column: 1 }
}

/**
 * Runs a parser without stack traces. The YAML library creates an `Error` for every syntax error, and the traces take
 * nine tenths of the time and memory that a malformed file costs.
 */
export function withoutStackTraces<T>(parse: () => T): T {
  const { stackTraceLimit } = Error
  Error.stackTraceLimit = 0
  try {
    return parse()
  } finally {
    Error.stackTraceLimit = stackTraceLimit
  }
}

/** `200000` → `200,000`, in any locale. */
export function formatCount(count: number): string {
  return String(count).replaceAll(/\B(?=(?:[0-9]{3})+$)/g, ',')
}
