import { clusterOfFile, POLICY_FILE } from '../layout.ts'
import type { FileProblem, ProblemFields } from '../model/problem.ts'
import { yamlDocuments } from '../yaml-documents.ts'
import { syntaxProblems } from './syntax-problem.ts'
import { type Path, plainValue } from './yaml-value.ts'

/** A hand-written file is a few KiB; this is far beyond and still parsed in milliseconds. */
export const MAX_FILE_BYTES = 256 * 1024
/** YAML syntax errors shown: with more, the file is something else. */
const MAX_SYNTAX_PROBLEMS = 10

export type { Path } from './yaml-value.ts'

/** A parsed YAML file that still knows where everything stood. */
export interface SourceText {
  /** Plain data. Fractions stay text (`1.30` is a version, not 1.3). */
  readonly value: unknown
  /** Mistakes of its YAML that leave it readable, such as a field that stands twice; whoever reads it reports them too. */
  readonly problems: readonly FileProblem[]
  /** A problem at the value of `path`, at its key with `at: 'key'`, or at the nearest parent that exists. */
  problemAt(path: Path, fields: Omit<ProblemFields, 'where'>, at?: 'key' | 'value'): FileProblem
}

/** @returns Either the file's value or why it has none; never throws. */
export function readSource(
  text: string,
  file: string,
): { readonly source: SourceText } | { readonly problems: readonly FileProblem[] } {
  const position = positionsIn(text)
  const problem = (offset: number, fields: Omit<ProblemFields, 'where'>): FileProblem => {
    const at = position(offset)
    const what = printable(fields.what)
    const remedy = fields.remedy === undefined ? {} : { remedy: printable(fields.remedy) }
    return { ...fields, what, ...remedy, where: `${file}:${at.line}:${at.column}`, file, ...at }
  }
  if (new TextEncoder().encode(text).length > MAX_FILE_BYTES)
    return {
      problems: [
        problem(0, {
          code: 'spec.file-too-large',
          what: `the file is larger than ${MAX_FILE_BYTES / 1024} KiB`,
          remedy: 'Split what does not belong to the cluster itself into manifests under apps/.',
          retry: 'never',
        }),
      ],
    }
  // Every second byte of UTF-16, which some editors and shells on Windows write.
  if (text.includes('\0'))
    return {
      problems: [
        problem(0, {
          code: 'spec.not-utf8',
          what: 'the file is not text in UTF-8',
          remedy: 'Save it again with the encoding UTF-8.',
          retry: 'never',
        }),
      ],
    }
  const [document, second] = yamlDocuments(text)
  if (document === undefined || (document.contents === null && document.errors.length === 0))
    return {
      problems: [
        problem(0, {
          code: 'spec.empty-file',
          what: 'the file is empty',
          remedy: fillingRemedy(file),
          retry: 'never',
        }),
      ],
    }
  const syntax = syntaxProblems(document, text, (offset) => position(offset).line)
    .slice(0, MAX_SYNTAX_PROBLEMS)
    .map(({ offset, fields }) => problem(offset, fields))
  if (!syntax.every(leavesReadable)) return { problems: syntax }
  if (second !== undefined)
    return {
      problems: [
        ...syntax,
        problem(second.range[0], {
          code: 'spec.several-documents',
          what: 'a second YAML document begins here',
          remedy: 'Keep one document in a file; each cluster has its own folder under clusters/.',
          retry: 'never',
        }),
      ],
    }

  const converted = plainValue(document.contents, problem)
  const problems = [...syntax, ...converted.problems]
  if (!problems.every(leavesReadable)) return { problems }
  const { value, root } = converted
  return {
    source: {
      value,
      problems,
      problemAt(path, fields, at = 'value') {
        let place = root
        for (const part of path) {
          const next = place.inner.get(part)
          if (next === undefined) return problem(place.key, fields)
          place = next
        }
        return problem(at === 'key' ? place.key : place.value, fields)
      },
    },
  }
}

function leavesReadable({ code }: FileProblem): boolean {
  return code === 'spec.duplicate-field' || code === 'spec.ambiguous-number'
}

/** What puts something into an empty file: `slipway init` keeps every file that is there. */
function fillingRemedy(file: string): string {
  const cluster = clusterOfFile(file)
  if (cluster !== undefined) return `Delete it, then run: slipway init ${cluster}`
  return file === POLICY_FILE
    ? 'Delete it: without the file every rule has its default.'
    : 'Copy runner.example.yaml over it, which `slipway init` writes.'
}

/** Longest text of a problem, in characters: the list of known components is the longest of ours. */
const MAX_TEXT = 600

/** What the file says may stand in a message, so nothing there may steer a terminal, turn text around or be endless. */
function printable(text: string): string {
  const plain = text.replaceAll(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\p{Cs}]/gu, '\ufffd')
  return plain.length <= MAX_TEXT ? plain : `${plain.slice(0, MAX_TEXT).replace(/[\ud800-\udbff]$/, '')}…`
}

/** Line and column, from 1, of an offset. Counted here: the library's own counter misses lines in broken flow collections. */
function positionsIn(text: string): (offset: number) => { readonly line: number; readonly column: number } {
  const starts = [0]
  for (let i = text.indexOf('\n'); i >= 0; i = text.indexOf('\n', i + 1)) starts.push(i + 1)
  return (offset) => {
    const within = Math.max(0, Math.min(offset, text.length))
    let low = 0
    let high = starts.length - 1
    while (low < high) {
      const middle = Math.ceil((low + high) / 2)
      if ((starts[middle] ?? 0) <= within) low = middle
      else high = middle - 1
    }
    return { line: low + 1, column: within - (starts[low] ?? 0) + 1 }
  }
}
