import { type Document, visit, type YAMLError } from 'yaml'
import type { ProblemFields } from '../model/problem.ts'

/** Lines within which a mistake makes what follows it look wrong as well. */
const ECHO_LINES = 2

interface Words {
  /** Without it the library's own words are clear enough. */
  readonly what?: string
  readonly remedy: string
}

/** What is said about a mistake, for somebody who wrote a file and does not know the grammar of YAML. */
const WORDS: { readonly [C in YAMLError['code']]?: Words } = {
  TAB_AS_INDENT: { what: 'this line is indented with a tab', remedy: 'Indent with spaces only.' },
  BAD_INDENT: {
    what: 'this line stands further in or out than those it belongs with, or a bracket before it is not closed',
    remedy: 'Indent it with as many spaces as its neighbours, and close each { and [.',
  },
  MULTILINE_IMPLICIT_KEY: {
    what: 'this line is no "name: value"',
    remedy: 'Write a colon and a space behind the name.',
  },
  BLOCK_AS_IMPLICIT_KEY: {
    what: 'another "name: value" begins within this value',
    remedy: 'Quote a text that has ": " in it; or indent the next line like this one.',
  },
  BAD_SCALAR_START: { remedy: 'Put the text in quotes.' },
  BAD_DQ_ESCAPE: { remedy: 'Take single quotes: in double ones a backslash has a meaning.' },
}
const OTHERWISE: Words = { remedy: 'Correct the YAML around here: its quotes, brackets and indentation.' }

type Found = { readonly offset: number; readonly fields: Omit<ProblemFields, 'where'> }

/** The mistakes that keep a file from being read, each once and with where it is in the text. */
export function syntaxProblems(
  document: Document.Parsed,
  text: string,
  lineOf: (offset: number) => number,
): readonly Found[] {
  // Fields that come twice are only looked for in what could be read.
  const broken = document.errors.filter(({ code }) => code !== 'DUPLICATE_KEY')
  if (broken.length === 0) return document.errors.map(({ pos: [at] }) => twice(at, text))
  let last = -Infinity
  return broken.flatMap(({ code, message, pos: [at] }) => {
    const line = lineOf(at)
    // What is out of line after a mistake is so because of it.
    const isEcho = line - last <= ECHO_LINES || (code === 'BAD_INDENT' && last > 0)
    last = line
    if (isEcho) return []
    // The library has the same code for a quote that is not closed.
    const isNoField = message.startsWith('Implicit map keys need to be followed by map values')
    const { what = message, remedy } = WORDS[isNoField ? 'MULTILINE_IMPLICIT_KEY' : code] ?? OTHERWISE
    // A text whose closing quote is missing goes on to the end of the file; where it begins says more.
    const offset = code === 'MISSING_CHAR' && text.slice(at).trim() === '' ? lastValue(document) : at
    return [{ offset, fields: { code: 'spec.yaml-syntax', what, remedy, retry: 'never' } }]
  })
}

function twice(offset: number, text: string): Found {
  const name = /^["']?([^\s:"']+)/.exec(text.slice(offset))?.[1]
  return {
    offset,
    fields: {
      code: 'spec.duplicate-field',
      what: `the field "${name}" stands here twice`,
      remedy: 'Keep one of the two; YAML readers disagree on which one counts.',
      retry: 'never',
    },
  }
}

/** Where the last value of a file begins. */
function lastValue(document: Document.Parsed): number {
  let offset = 0
  visit(document, { Scalar: (_, node) => void (offset = node.range?.[0] ?? offset) })
  return offset
}
