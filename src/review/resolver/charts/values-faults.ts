// Finds what helm refuses in a text of values. A false error blocks a merge, so whatever an engine may read differently
// is only doubtful. test/integration/programs/values-errors.test.ts compares this with the real program.
import { isRecord } from '../../../core/base/records.ts'
import type { ParsedFile } from '../../../core/gitops/documents.ts'
import type { ValuesFault } from '../model.ts'

const DOUBTFUL: ValuesFault = { reason: 'doubtful', text: '' }

/** In values as JSON: what was a null, a list or a mapping in place of a key, or a number that JSON cannot hold. */
const NOT_JSON = /[{,]"(?:|[[{][ \]}](?:[^"\\]|\\.){0,1000})":|[:,[]"(?:-?Infinity|NaN)"/
/** A tag that its value may not fit, or a merge key with a scalar. */
const UNUSUAL = /(?:^|\s)!!(?!str\b)|<< {0,9}: {1,9}[^\s*&{[#]/
/** A template action without quotes, which YAML reads as a mapping whose key is a mapping. */
const ACTION_AS_KEY = /\{"\{ ([\w. -]{1,200}) \}":null\}/

/** @param placeOf - Absent if the text is part of an object, whose engine may evaluate templates in it. */
export function faultIn(
  text: string,
  { documents, invalidLine = Infinity, isMalformed }: ParsedFile,
  placeOf: ((line: number) => ValuesFault['place']) | undefined,
): ValuesFault | undefined {
  const [first] = documents
  const at = (reason: ValuesFault['reason'], line: number, placeholder = /\$\{|\{\{/): ValuesFault => {
    const lines = text.split('\n')
    // Flux and Helm 3 read only the first document.
    const isFirst = lines.slice(0, line).filter((one) => /^(?:---|\.\.\.)/.test(one)).length <= 1
    // A variable or a template may become anything, and git-crypt's files are binary.
    const isFinal = !placeholder.test(lines.slice(Math.max(0, line - 2), line + 1).join()) && !text.includes('\0')
    return isFirst && isFinal ? { reason, text: lines[line - 1]?.trim() ?? '', place: placeOf?.(line) } : DOUBTFUL
  }
  if (first === undefined || invalidLine <= first.line) return isMalformed ? at('syntax', invalidLine) : undefined
  if (!isRecord(first.value)) return at('shape', first.line)
  const action = placeOf && text.includes('{{') ? ACTION_AS_KEY.exec(JSON.stringify(first.value))?.[1] : undefined
  if (action !== undefined) {
    const index = text.split('\n').findIndex((line) => /[:-] +\{\{/.test(line) && line.includes(action))
    if (index >= 0) return at('syntax', index + 1, /\$\{/)
  }
  const isDoubtful = ({ value }: (typeof documents)[number]): boolean =>
    !isRecord(value) || NOT_JSON.test(JSON.stringify(value))
  return UNUSUAL.test(text) || documents.some(isDoubtful) ? DOUBTFUL : undefined
}
