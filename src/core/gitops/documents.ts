import { type Document, isAlias, type Scalar, visit } from 'yaml'
import { type Fields, getOwn, isRecord, listAt, text as textOf, textAt, valueAt } from '../base/records.ts'
import { boundedDocuments } from '../base/yaml-documents.ts'
import { toStrictYaml } from './lenient-yaml.ts'
import { goInteger, yaml11Boolean } from './scalars.ts'

interface ParsedDocument {
  /** As kustomize reads it. */
  readonly value: unknown
  /** Set if YAML 1.1 reads it differently. Use {@link asYaml11}. */
  readonly yaml11?: unknown
  readonly line: number
  /** Of the first key that a mapping has twice. */
  readonly duplicateKeyLine?: number | undefined
}

/** A document as Helm, Argo CD and Fleet read it, for which an unquoted `no` or `off` is false. */
export const asYaml11 = (document: ParsedDocument | undefined): unknown => document?.yaml11 ?? document?.value

export interface ParsedFile {
  /** The valid documents, with the items of lists in place of the lists. */
  readonly documents: readonly ParsedDocument[]
  /** The line of the first document that cannot be parsed. */
  readonly invalidLine?: number
  /** Go's YAML libraries are certain to refuse that document too. */
  readonly isMalformed?: true | undefined
  /** The file exceeds an input limit and was not parsed. */
  readonly oversized?: true
  /** The size of the documents with their aliases expanded: roughly how many values, and their length as JSON. */
  readonly values: number
  readonly characters: number
  /** The YAML tokens of the text. Absent if it is oversized. */
  readonly tokens?: number | undefined
}

export const OVERSIZED: ParsedFile = { documents: [], invalidLine: 1, oversized: true, values: 0, characters: 0 }

/** Deeper than any CRD schema. Aliases can nest values further than the text does. */
const MAX_DEPTH = 200

/**
 * Parses a YAML or JSON manifest as the engines do, which accept more than YAML 1.2. Parser messages are dropped, because
 * they may quote a secret.
 */
export function parseManifest(text: string): ParsedFile {
  const parsed = parseStrictly(text)
  if (parsed.invalidLine === undefined || parsed.oversized) return parsed
  const strict = toStrictYaml(text)
  const repaired = strict === text ? parsed : parseStrictly(strict)
  return repaired.oversized ? { ...parsed, isMalformed: undefined } : { ...repaired, tokens: parsed.tokens }
}

/** The parser's other errors include some for text that Go's libraries accept. */
const CERTAIN_ERRORS: ReadonlySet<string> = new Set([
  'BAD_DQ_ESCAPE',
  'BAD_INDENT',
  'BAD_SCALAR_START',
  'BLOCK_AS_IMPLICIT_KEY',
  'MISSING_CHAR',
  'MULTILINE_IMPLICIT_KEY',
  'TAB_AS_INDENT',
  'UNEXPECTED_TOKEN',
])

/** The position of the first alias that has no anchor before it. */
function danglingAlias(document: Document): number | undefined {
  const anchors = new Set<string | undefined>()
  let position: number | undefined
  visit(document, {
    Node(_key, node) {
      if (!isAlias(node)) anchors.add(node.anchor)
      else if (!anchors.has(node.source)) position ??= node.range?.[0]
    },
  })
  return position
}

function parseStrictly(text: string): ParsedFile {
  const read = boundedDocuments(text)
  if ('exceeded' in read) return OVERSIZED
  const documents: ParsedDocument[] = []
  let invalidLine: number | undefined
  let isMalformed = false
  let [offset, line] = [0, 1]
  const lineAt = (position: number): number => {
    for (; offset < position; offset += 1) if (text[offset] === '\n') line += 1
    return line
  }
  // Most files have neither, and visiting every node is slow.
  const mayHaveGoIntegers = /[\s[{,+-](?:0[\dbox]|\d+_)/i.test(text)
  const mayHaveBooleans = /(?<![\w./-])(?:y|n|yes|no|on|off)(?![\w./-])/i.test(text)
  const hasMergeKeys = text.includes('<<')
  for (const document of read.documents) {
    // The last of two equal keys wins in a kustomization, in Helm values, and in Argo CD's plain directories.
    const error = document.errors.find(({ code }) => code !== 'DUPLICATE_KEY')
    const start = lineAt(error?.pos[0] ?? document.contents?.range[0] ?? 0)
    try {
      if (error !== undefined) throw error
      const items = (): readonly unknown[] => itemsOf(toJson(document.toJS({ maxAliasCount: -1 }), 0))
      if (mayHaveGoIntegers) retype(document, goInteger)
      const values = items()
      const others = mayHaveBooleans && retype(document, yaml11Boolean) ? items() : []
      // Kustomize rewrites a mapping with merge keys, and the items of a list share one document.
      const duplicate = values.length === 1 && !hasMergeKeys ? document.errors[0]?.pos[0] : undefined
      const duplicateKeyLine = duplicate === undefined ? undefined : lineAt(duplicate)
      for (const [at, value] of values.entries())
        documents.push({ value, yaml11: others[at], line: start, duplicateKeyLine })
    } catch {
      if (invalidLine !== undefined) continue
      const alias = error === undefined ? danglingAlias(document) : undefined
      invalidLine = alias === undefined ? start : lineAt(alias)
      // Go stops reading where a document that starts indented, or in brackets, ends.
      const isPlain = /[\w"'-]/.test(text.charAt(text.lastIndexOf('\n', document.contents?.range[0]) + 1))
      isMalformed = alias !== undefined || (isPlain && CERTAIN_ERRORS.has(error?.code ?? ''))
    }
  }
  // The YAML library builds quoted strings by concatenation, at 32 bytes a character. A copy through JSON is compact.
  const json = JSON.stringify(documents)
  let values = 0
  for (const separators = /[,[{]/g; separators.test(json);) values += 1
  return {
    documents: JSON.parse(json) as ParsedFile['documents'],
    ...(invalidLine !== undefined && { invalidLine }),
    ...(isMalformed && { isMalformed }),
    values,
    characters: json.length,
    tokens: read.tokens,
  }
}

/** Sets the unquoted scalars for which `read` has a value. Returns whether there were any. */
function retype(document: Document, read: (source: string) => unknown): boolean {
  let isChanged = false
  visit(document, {
    Scalar(_key, node: Scalar) {
      const value = node.type === 'PLAIN' && node.tag === undefined ? read(node.source ?? '') : undefined
      if (value === undefined) return
      node.value = value
      isChanged = true
    },
  })
  return isChanged
}

/** Resolves merge keys, as the engines do. */
function toJson(value: unknown, depth: number): unknown {
  if (depth > MAX_DEPTH) throw new RangeError('nested too deeply')
  if (typeof value === 'number' && !Number.isFinite(value)) return String(value)
  if (Array.isArray(value)) return value.map((item) => toJson(item, depth + 1))
  if (!isRecord(value)) return value
  const own = Object.entries(value).map(([key, field]) => [key, toJson(field, depth + 1)] as const)
  const merged = own.filter(([key]) => key === '<<').flatMap(([, sources]) => [sources].flat().filter(isRecord))
  return Object.fromEntries([...merged.toReversed().flatMap(Object.entries), ...own.filter(([key]) => key !== '<<')])
}

function itemsOf(value: unknown): readonly unknown[] {
  if (value === null || value === undefined) return []
  const items = valueAt(value, 'items')
  return textAt(value, 'kind').endsWith('List') && (Array.isArray(items) || items === null)
    ? listAt(value, 'items').flatMap(itemsOf)
    : [value]
}

/** The API group of an object; empty for the core group. */
export function groupOf(object: unknown): string {
  const apiVersion = isRecord(object) ? textOf(object['apiVersion']) : ''
  return apiVersion.slice(0, Math.max(0, apiVersion.indexOf('/')))
}

/** `Kind.group`, as kubectl writes it. */
export function groupKind(object: unknown): string {
  const [kind, group] = [textAt(object, 'kind'), groupOf(object)]
  return kind === '' || group === '' ? kind + group : `${kind}.${group}`
}

/** Applies a JSON merge patch (RFC 7386). The result shares the values that the patch leaves alone. */
export function mergePatch(target: unknown, patch: Fields): Fields {
  const result: Record<string, unknown> = isRecord(target) ? { ...target } : {}
  for (const key of Object.keys(patch)) {
    const value = patch[key]
    const merged = isRecord(value) ? mergePatch(valueAt(result, key), value) : value
    if (merged === null) delete result[key]
    // An assignment to this key would set the prototype.
    else if (key === '__proto__')
      Object.defineProperty(result, key, { value: merged, enumerable: true, writable: true, configurable: true })
    else result[key] = merged
  }
  return result
}

/** True if two values have the same canonical JSON. Values that they share are not visited. */
export function isSameJson(one: unknown, other: unknown): boolean {
  if (one === other) return true
  if (Array.isArray(one) && Array.isArray(other))
    return one.length === other.length && one.every((item, index) => isSameJson(item ?? null, other[index] ?? null))
  if (!isRecord(one) || !isRecord(other)) return false
  return (
    Object.keys(one).every((key) => isSameJson(one[key], getOwn(other, key))) &&
    Object.keys(other).every((key) => other[key] === undefined || Object.hasOwn(one, key))
  )
}
