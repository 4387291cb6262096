import {
  Composer,
  type Document,
  type DocumentOptions,
  isAlias,
  isCollection,
  isMap,
  isNode,
  isPair,
  isScalar,
  parse,
  type SchemaOptions,
  YAMLParseError,
} from 'yaml'
import { type ExceededLimit, formatCount, scanYaml, withoutStackTraces } from './input-limits.ts'

/** What aliases and merge keys may add to one file. This stops alias bombs ("billion laughs"). */
const MAX_ALIASED_VALUES = 200_000
const MAX_ALIASED_CHARACTERS = 8 * 1024 * 1024

/**
 * Parses untrusted YAML or JSON. Errors are returned in each document, never thrown. A text that exceeds an input limit
 * gives one empty document with that error; {@link boundedDocuments} returns the limit itself.
 */
export function yamlDocuments(text: string): readonly Document.Parsed[] {
  const read = boundedDocuments(text)
  if ('documents' in read) return read.documents
  const { offset, what } = read.exceeded
  const refused = yamlDocuments('---')
  for (const { errors } of refused) errors.push(new YAMLParseError([offset, offset], 'RESOURCE_EXHAUSTION', what))
  return refused
}

/** The YAML version and schema. */
type Dialect = Pick<DocumentOptions & SchemaOptions, 'version' | 'schema' | 'merge'>
const YAML_1_2: Dialect = { version: '1.2', schema: 'core', merge: false }

type BoundedDocuments =
  | { readonly documents: readonly Document.Parsed[]; readonly tokens: number }
  | { readonly exceeded: ExceededLimit }

/** Parses untrusted YAML or JSON within the limits on size, tokens, nesting and alias expansion. */
export function boundedDocuments(text: string, maxBytes?: number, dialect = YAML_1_2): BoundedDocuments {
  const read = withoutStackTraces(() => parseDocuments(text, maxBytes, dialect))
  if ('exceeded' in read) return read
  const offset = text.includes('*') ? excessiveAlias(read.documents) : undefined
  if (offset === undefined) return read
  const what = `aliases expand to more than ${formatCount(MAX_ALIASED_VALUES)} values or ${MAX_ALIASED_CHARACTERS / 1024 / 1024} MiB`
  const remedy = 'Use fewer aliases, and check for an alias that refers to itself.'
  return { exceeded: { limit: 'aliases', offset, what, remedy } }
}

/** Duplicate keys are detected here, because the library's own check takes a minute for a mapping with 60,000 keys. */
function parseDocuments(text: string, maxBytes: number | undefined, dialect: Dialect): BoundedDocuments {
  const composer = new Composer({ ...dialect, uniqueKeys: false, prettyErrors: false, logLevel: 'silent' })
  const documents: Document.Parsed[] = []
  const scanned = scanYaml(text, maxBytes, (token) => documents.push(...composer.next(token)))
  if ('exceeded' in scanned) return scanned
  documents.push(...composer.end())
  for (const document of documents) if (document.errors.length === 0) document.errors = duplicateKeys(document)
  return { documents, tokens: scanned.tokens }
}

interface Size {
  readonly values: number
  readonly characters: number
}

/** The offset of the alias at which expansion exceeds its limit. Sizes are added up; nothing is expanded. */
function excessiveAlias(documents: readonly Document.Parsed[]): number | undefined {
  const sum = (a: Size, b: Size): Size => ({ values: a.values + b.values, characters: a.characters + b.characters })
  const anchors = new Map<string, Size>()
  let aliased: Size = { values: 0, characters: 0 }
  let offset: number | undefined
  const sizeOf = (node: unknown): Size => {
    let size: Size = { values: 1, characters: isScalar(node) ? (node.source?.length ?? 0) : 0 }
    if (isPair(node)) return sum(sizeOf(node.key), sizeOf(node.value))
    if (!isNode(node)) return size
    if (isAlias(node)) {
      size = anchors.get(node.source) ?? size
      aliased = sum(aliased, size)
      if (aliased.values > MAX_ALIASED_VALUES || aliased.characters > MAX_ALIASED_CHARACTERS) offset ??= node.range?.[0]
      return size
    }
    // An alias inside its own anchor expands without end.
    const endless: Size = { values: Infinity, characters: 0 }
    if (node.anchor !== undefined) anchors.set(node.anchor, endless)
    if (isCollection(node)) for (const item of node.items) size = sum(size, sizeOf(item))
    if (node.anchor !== undefined && anchors.get(node.anchor) === endless) anchors.set(node.anchor, size)
    return size
  }
  for (const { contents } of documents) sizeOf(contents)
  return offset
}

/**
 * Parses generated YAML, which has no duplicate keys or aliases. Checking for either takes quadratic time.
 * @returns `undefined` if the text is invalid.
 */
export function tryYaml(text: string): unknown {
  try {
    // With the level `silent`, the library would ignore syntax errors and return a guess.
    return parse(text, { uniqueKeys: false, maxAliasCount: 0, prettyErrors: false, logLevel: 'error' })
  } catch {
    return undefined
  }
}

function duplicateKeys(document: Document.Parsed): YAMLParseError[] {
  const errors: YAMLParseError[] = []
  // The library's `visit` copies the path for every node.
  const check = (node: unknown): void => {
    if (isPair(node)) [node.key, node.value].forEach(check)
    if (!isCollection(node)) return
    const seen = new Set<unknown>()
    for (const { key } of isMap(node) ? node.items : []) {
      if (!isScalar(key)) continue
      const [start = 0, end = start] = key.range ?? []
      if (seen.has(key.value)) errors.push(new YAMLParseError([start, end], 'DUPLICATE_KEY', 'duplicate key'))
      seen.add(key.value)
    }
    node.items.forEach(check)
  }
  check(document.contents)
  return errors.sort((a, b) => a.pos[0] - b.pos[0])
}
