// Rewrites flow collections in block style. Their items keep their text, so `1.30` keeps its zero.
import { isCollection, isMap, isNode, isPair, isSeq, type YAMLMap, type YAMLSeq } from 'yaml'
import { canonical } from '../../base/canonical.ts'
import { isRecord, valueAt } from '../../base/records.ts'
import type { Path } from '../../spec/yaml-value.ts'
import { endOfLine, indentOf, newlineOf, parseYaml, setValue } from './splice.ts'

/** The column after which a flow collection is hard to read in a diff. */
const MAX_COLUMNS = 100
const INDENT = '  '

/**
 * Like {@link setValue}, but new maps are written in block style, and so is a flow collection that the edit makes too
 * long. Replacing a scalar with another changes no layout.
 */
export function setValueInBlocks(text: string, path: Path, written: string): string {
  const before = parseYaml(text)?.data
  let edited = setValue(text, path, written)
  const isPlain = (value: unknown): boolean => value !== undefined && (typeof value !== 'object' || value === null)
  const after = parseYaml(edited)?.data
  if (edited === text || [before, after].every((data) => isPlain(valueAt(data, ...path)))) return edited
  const isNew = (at: Path): boolean => at.length < path.length && Object.keys(valueAt(before, ...at) ?? {}).length === 0
  const visit = (at: Path): void => {
    edited = unfold(edited, at, isNew(at)) ?? edited
    const value = valueAt(after, ...at)
    const below = at.length < path.length ? path.slice(at.length, at.length + 1) : collectionKeys(value)
    for (const key of below) visit([...at, key])
  }
  visit([])
  return canonical(parseYaml(edited)?.data ?? null) === canonical(after) ? edited : setValue(text, path, written)
}

/** The keys of a map whose values are collections, and so may be too long themselves. */
function collectionKeys(value: unknown): readonly string[] {
  return isRecord(value) ? Object.keys(value).filter((key) => typeof value[key] === 'object') : []
}

/** Puts each item of the collection at `path` on its own line, if it is a one-line value in a block map. */
function unfold(text: string, path: Path, evenIfShort: boolean): string | undefined {
  const root = parseYaml(text)?.root
  const parent: unknown = isCollection(root) ? root.getIn(path.slice(0, -1), true) : undefined
  if (!isMap(parent) || parent.flow === true) return undefined
  const node: unknown = parent.get(path.at(-1), true)
  if (!(isMap(node) || isSeq(node)) || node.flow !== true || node.items.length === 0) return undefined
  const [start = 0, end = 0] = node.range ?? []
  const isLong = end - (text.lastIndexOf('\n', start) + 1) > MAX_COLUMNS
  if (!(evenIfShort || isLong) || text.slice(start, end).includes('\n')) return undefined
  const lead = `${newlineOf(text)}${indentOf(text, parent)}${INDENT}`
  const lines = itemTexts(text, node).map((item) => `${lead}${item}`)
  // A comment after the collection stays on the line of its key.
  const lineEnd = endOfLine(text, end)
  return `${text.slice(0, start).trimEnd()}${text.slice(end, lineEnd)}${lines.join('')}${text.slice(lineEnd)}`
}

function itemTexts(text: string, collection: YAMLMap | YAMLSeq): readonly string[] {
  const source = (node: unknown): string => (isNode(node) ? text.slice(node.range?.[0], node.range?.[1]) : '')
  return collection.items.map((item: unknown) =>
    isPair(item) ? `${source(item.key)}: ${source(item.value)}`.trimEnd() : `- ${source(item)}`,
  )
}
