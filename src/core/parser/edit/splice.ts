// Edits YAML by replacing only the text of the affected node, so that comments, quoting and layout stay as they are.
import { isCollection, isMap, isNode, isScalar, isSeq, type Node, stringify, type YAMLSeq } from 'yaml'
import { canonical } from '../../base/canonical.ts'
import { Problem } from '../../base/problem.ts'
import { valueAt } from '../../base/records.ts'
import { boundedDocuments } from '../../base/yaml-documents.ts'
import type { Path } from '../../spec/yaml-value.ts'

/** The first document of a file that has content: its nodes, and its data with aliases and merge keys resolved. */
export interface ParsedYaml {
  readonly root: Node | undefined
  readonly data: unknown
}

/** Returns `undefined` if the text is not valid YAML, or exceeds an input limit. */
export function parseYaml(text: string): ParsedYaml | undefined {
  const read = boundedDocuments(text, undefined, { merge: true })
  const documents = 'documents' in read ? read.documents : []
  const document = documents.find(({ contents }) => isCollection(contents)) ?? documents[0]
  if (document === undefined || documents.some(({ errors }) => errors.length > 0)) return undefined
  try {
    // The round trip gives every alias its own copy.
    return { root: document.contents ?? undefined, data: JSON.parse(JSON.stringify(document.toJS())) as unknown }
  } catch {
    return undefined
  }
}

/** The text of the value at `path`, unless it is absent or comes from an alias. */
export function textAt(text: string, path: Path): string | undefined {
  const { node, rest } = descend(parsed(text).root, path)
  return rest.length === 0 && isScalar(node) ? (node.source ?? '') : undefined
}

/** One line of YAML for a value. */
export function flowText(value: unknown): string {
  const line = stringify([value], { collectionStyle: 'flow', lineWidth: 0, singleQuote: true, blockQuote: false })
  return line.trim().slice(2, -2)
}

/**
 * Sets the value at `path`, adding the keys that are missing.
 * @param written - YAML on one line. It is inserted as written where possible, so that `1.30` keeps its zero.
 * @throws Problem `cli.edit`
 */
export function setValue(text: string, path: Path, written: string): string {
  const { root, data } = parsed(text)
  const typed = parseYaml(`value: ${written}`)
  // Text that is not one YAML value, or that would lose a comment, is a string.
  const isLiteral = typed === undefined || /(?:^|\s)#|\n/.test(written) || written.trim() === ''
  const value = isLiteral ? written : valueAt(typed.data, 'value')
  const { node, rest } = descend(root, path)
  const candidates = [...(isLiteral ? [] : [written.trim()]), flowText(value), JSON.stringify(value)].map((inner) => {
    const nested = (keys: Path): string =>
      keys.reduceRight((body: string, key) => `{ ${flowText(key)}: ${body} }`, inner)
    const [key] = rest
    if (key === undefined || !isMap(node)) return node && replaceNode(text, node, nested(rest))
    return appendItem(text, node, `${flowText(key)}: ${nested(rest.slice(1))}`)
  })
  return firstWithData(candidates, withValue(data, path, value), path)
}

/** Removes a key from its map, with the comment on its line. @throws Problem `cli.edit` */
export function removeKey(text: string, path: Path): string {
  const { root, data } = parsed(text)
  if (valueAt(data, ...path) === undefined) return text
  const [parent, name] = [path.slice(0, -1), path.at(-1)]
  const { node: map } = descend(root, parent)
  const pair = isMap(map) ? map.items.find(({ key }) => isScalar(key) && key.value === name) : undefined
  if (!isNode(pair?.key) || !isNode(pair.value)) throw cannotEdit(path)
  const [before, end] = [text.slice(0, spanOf(text, pair.key)[0]), spanOf(text, pair.value)[1]]
  const [after, nextLines] = [text.slice(end), text.slice(endOfLine(text, end))]
  const candidates =
    isMap(map) && map.flow === true
      ? [before.replace(/,\s*$/, '') + after, before + after.replace(/^\s*,\s*/, '')]
      : // The first key of a list item shares its line with the dash.
        [before.replace(/\r?\n *$/, '') + nextLines, before + nextLines.trimStart()]
  const others = Object.entries(valueAt(data, ...parent) ?? {}).filter(([key]) => key !== name)
  return firstWithData(candidates, withValue(data, parent, Object.fromEntries(others)), path)
}

/** Appends a map to the list at `path`, in the style of the list's last item. @throws Problem `cli.edit` */
export function appendToList(text: string, path: Path, item: Readonly<Record<string, unknown>>): string {
  const { list, items, data } = listAt(text, path)
  const last = list.items.at(-1)
  const lines = Object.entries(item).map(([key, value]) => `${key}: ${flowText(value)}`)
  let written = flowText(item)
  if (list.flow !== true) {
    const isBlock = isMap(last) && last.flow !== true
    written = `- ${isBlock ? lines.join(`${newlineOf(text)}${indentOf(text, list)}  `) : written}`
  }
  return firstWithData([appendItem(text, list, written)], withValue(data, path, [...items, item]), path)
}

/**
 * Removes an item of the list at `path`, or repeats it. Comments on the item's own lines go with it.
 * @throws Problem `cli.edit`
 */
export function repeatItem(text: string, path: Path, index: number, times: number): string {
  const { list, items, data } = listAt(text, path)
  const item = list.items[index]
  const expected = withValue(
    data,
    path,
    items.toSpliced(index, 1, ...Array.from({ length: times }, () => items[index])),
  )
  if (!isNode(item)) throw cannotEdit(path)
  const [start, end] = spanOf(text, item)
  if (list.flow === true) {
    const [before, own, after] = [text.slice(0, start), text.slice(start, end), text.slice(end)]
    const edited =
      times > 0
        ? [`${before}${own}${`, ${own}`.repeat(times - 1)}${after}`]
        : [before + after.replace(/^\s*,\s*/, ''), before.replace(/,\s*$/, '') + after]
    return firstWithData(
      edited.toSorted((a, b) => a.length - b.length),
      expected,
      path,
    )
  }
  const from = text.lastIndexOf('\n', text.lastIndexOf('-', start - 1)) + 1
  const to = endOfLine(text, end)
  const rest = text.slice(to).replace(/^\r?\n/, '')
  const lines = `${text.slice(from, to)}${newlineOf(text)}`
  return firstWithData([text.slice(0, from) + lines.repeat(times) + rest], expected, path)
}

function parsed(text: string): ParsedYaml {
  const result = parseYaml(text)
  if (result === undefined) throw cannotEdit([])
  return result
}

function listAt(text: string, path: Path): { list: YAMLSeq; items: readonly unknown[]; data: unknown } {
  const { root, data } = parsed(text)
  const { node, rest } = descend(root, path)
  const items = valueAt(data, ...path)
  if (rest.length > 0 || !isSeq(node) || !Array.isArray(items)) throw cannotEdit(path)
  return { list: node, items, data }
}

/** The deepest node on `path` that is written out, and the part of the path below it. */
function descend(root: Node | undefined, path: Path): { readonly node: Node | undefined; readonly rest: Path } {
  const [key, ...rest] = path
  const child = key !== undefined && isCollection(root) ? root.get(key, true) : undefined
  return isNode(child) ? descend(child, rest) : { node: root, rest: path }
}

/** A block collection's own range also covers the comments that follow it. */
function spanOf(text: string, node: Node): readonly [start: number, end: number] {
  const [start = 0, end = 0] = node.range ?? []
  const last: unknown = isMap(node) ? node.items.at(-1)?.value : isSeq(node) ? node.items.at(-1) : undefined
  if (isCollection(node) && node.flow !== true && isNode(last)) return [start, spanOf(text, last)[1]]
  return [start, Math.max(start, text.slice(0, end).trimEnd().length)]
}

function replaceNode(text: string, node: Node, written: string): string {
  const [start, end] = spanOf(text, node)
  const before = text.slice(0, start)
  // A block list may start in its key's column, where a value on one line may not.
  const lead = isSeq(node) && node.flow !== true ? '  ' : before.endsWith(':') ? ' ' : ''
  return `${before}${lead}${written}${text[end] === '#' ? ' ' : ''}${text.slice(end)}`
}

function appendItem(text: string, collection: Node & { readonly flow?: boolean }, written: string): string {
  const [, end] = spanOf(text, collection)
  if (collection.flow !== true) {
    const at = endOfLine(text, end)
    return `${text.slice(0, at)}${newlineOf(text)}${indentOf(text, collection)}${written}${text.slice(at)}`
  }
  const before = text.slice(0, end - 1).trimEnd()
  const isEmpty = /[[{]$/.test(before)
  const after = isEmpty ? ` ${text.slice(end - 1)}` : text.slice(before.length)
  return `${before}${isEmpty || before.endsWith(',') ? '' : ','} ${written}${after}`
}

export function indentOf(text: string, node: Node): string {
  const [start] = spanOf(text, node)
  return ' '.repeat(start - text.lastIndexOf('\n', start - 1) - 1)
}

export function endOfLine(text: string, from: number): number {
  return from + (/^[^\r\n]*/.exec(text.slice(from))?.[0].length ?? 0)
}

export function newlineOf(text: string): string {
  return text.includes('\r\n') ? '\r\n' : '\n'
}

function withValue(data: unknown, [key, ...rest]: Path, value: unknown): unknown {
  if (key === undefined) return value
  const inner = withValue(valueAt(data, key), rest, value)
  if (Array.isArray(data) && typeof key === 'number') return data.with(key, inner)
  return { ...(isObject(data) ? data : {}), [key]: inner }
}

/** An edit counts only if it changes nothing else. An anchor, for example, would change its aliases too. */
function firstWithData(candidates: readonly (string | undefined)[], expected: unknown, path: Path): string {
  const isRight = (data: unknown): boolean => canonical(data) === canonical(expected)
  const found = candidates.find((candidate) => candidate !== undefined && isRight(parseYaml(candidate)?.data ?? null))
  if (found === undefined) throw cannotEdit(path)
  return found
}

function isObject(value: unknown): value is Readonly<Record<string | number, unknown>> {
  return typeof value === 'object' && value !== null
}

function cannotEdit(path: Path): Problem {
  return new Problem({
    code: 'cli.edit',
    what:
      path.length === 0
        ? 'cannot edit the cluster file, because it is not plain YAML'
        : `cannot change ${path.join('.')} without changing other values, probably because of a YAML anchor or alias`,
    remedy: 'Make this change in an editor. The file is unchanged.',
    retry: 'never',
  })
}
