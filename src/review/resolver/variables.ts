import { type Fields, isRecord, textAt, valueAt } from '../../core/base/records.ts'
import { asYaml11, type ParsedFile } from '../../core/gitops/documents.ts'

/** Flux's `postBuild` variables. A value is `undefined` if it is in a Secret or cannot be read. */
export interface Variables {
  readonly values: ReadonlyMap<string, string | undefined>
  /** False if a source is not in Git, and may define more. */
  readonly complete: boolean
  /** A source is changed by a kustomize transformer or replacement that is not evaluated. */
  readonly isApproximate: boolean
  /** Parses the result of a substitution, within the review's limits. */
  readonly parse: (text: string) => ParsedFile
}

/** Longer than any name or size. Longer values are not substituted, so that an object cannot grow without bound. */
const MAX_VARIABLE_CHARACTERS = 253
/** References inside each other's defaults. */
const MAX_NESTING = 10

/** Parsed objects are shared between passes, and most have no variables. */
const hasReferences = new WeakMap<Fields, boolean>()

/** Flux's variable substitution. A variable whose value is unknown stays as written. */
export function substitute(body: Fields, variables: Variables | undefined): Fields {
  if (variables === undefined) return body
  if (!hasReferences.has(body)) hasReferences.set(body, JSON.stringify(body).includes('${'))
  if (hasReferences.get(body) === false || isExempt(body)) return body
  const inText = (text: string): string => substituteText(text, variables)
  return mapStrings(body, (text) => reparsed(text, inText(text), variables), inText) as Fields
}

/** Strings that kustomize prints in quotes or as a block. It keeps no quotes from the file. */
const QUOTED = /^[\s#,[\]{}&*!|>'"%@`]|^[-?:](?:\s|$)|^(?:---|\.\.\.)|:(?:\s|$)|\s#|\s$|[\n\t]/
/** Text that is certain to stay a string, which saves parsing it: it starts with a letter and is no keyword. */
const ORDINARY = /^[a-z/][\w./@-]{5,}$/i

/** Flux substitutes in kustomize's output and parses it again, so `${ENABLED}` can become a boolean, a number or a list. */
function reparsed(original: string, text: string, { parse }: Variables): unknown {
  if (text === original || text.includes('${') || QUOTED.test(original) || ORDINARY.test(text)) return text
  const value = valueAt(asYaml11(parse(`value: ${text}`).documents[0]), 'value')
  return value === undefined ? text : value
}

export function isExempt(body: Fields): boolean {
  const key = 'kustomize.toolkit.fluxcd.io/substitute'
  return ['labels', 'annotations'].some((field) => textAt(body, 'metadata', field, key) === 'disabled')
}

/** Transforms every string in a value, and every key. */
export function mapStrings(value: unknown, transform: (text: string) => unknown, transformKey = transform): unknown {
  if (typeof value === 'string') return transform(value)
  if (Array.isArray(value)) return value.map((item) => mapStrings(item, transform, transformKey))
  if (!isRecord(value)) return value
  return Object.fromEntries(
    Object.entries(value).map(([key, field]) => [transformKey(key), mapStrings(field, transform, transformKey)]),
  )
}

/** @see fluxcd/pkg, kustomize/kustomize_varsub.go */
export function substituteText(text: string, variables: Variables): string {
  if (!text.includes('${')) return text
  // The text before each open reference, and the text since the innermost one.
  const outer: string[] = []
  let current = ''
  for (const token of text.split(/(\$\$|\$\{|\})/)) {
    if (token === '${' && outer.length < MAX_NESTING) {
      outer.push(current)
      current = ''
    } else if (token === '}' && outer.length > 0) current = `${outer.pop()}${expand(current, variables)}`
    else current += token === '$$' ? '$' : token
  }
  return [...outer, current].join('${')
}

function expand(expression: string, { values, complete }: Variables): string {
  const [, name = '', operation = ''] = /^(\w*)(.*)$/s.exec(expression) ?? []
  const value = values.has(name) ? values.get(name) : ''
  if (name === '' || value === undefined || value.length > MAX_VARIABLE_CHARACTERS) return `\${${name || expression}}`
  const fallback = /^:?[-=](.*)$/s.exec(operation)?.[1]
  if (fallback !== undefined) return value || fallback
  if (!complete && !values.has(name)) return `\${${expression}}`
  if (operation === '') return value
  if (operation === ',,') return value.toLowerCase()
  if (operation === '^^') return value.toUpperCase()
  const [, all, from, to = ''] = /^\/(\/?)([\w.-]+)\/([\w.-]{0,9})$/.exec(operation) ?? []
  if (from !== undefined) return all === '' ? value.replace(from, to) : value.replaceAll(from, to)
  // Other functions are not evaluated, but their result changes with their input.
  return `\${${value}${operation}}`
}
