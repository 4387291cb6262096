import { isAlias, isMap, isScalar, isSeq, type Node } from 'yaml'
import type { FileProblem, ProblemFields } from '../model/problem.ts'

/** Values after aliases are followed: ends alias bombs early. The largest example has about 600. */
const MAX_VALUES = 20_000
/** Nesting of maps and lists; the schema needs 9. */
export const MAX_DEPTH = 32
/** Problems shown of each sort: after the first few the rest are echoes. */
const MAX_PROBLEMS = 10

export type Path = readonly (string | number)[]

/** Offsets in the text of a value and of the name or list entry that it belongs to. */
export interface Place {
  readonly key: number
  readonly value: number
  /** Of the fields or entries inside. */
  readonly inner: ReadonlyMap<string | number, Place>
}

type OpenPlace = { key: number; value: number; inner: Map<string | number, OpenPlace> }

/** Plain data from YAML nodes, with the place of each value; bounded whatever aliases unfold to. */
export function plainValue(
  contents: Node | null,
  problem: (offset: number, fields: Omit<ProblemFields, 'where'>) => FileProblem,
): {
  readonly value: unknown
  readonly root: Place
  readonly problems: readonly FileProblem[]
} {
  const problems: FileProblem[] = []
  // In the order of the text, as YAML has it: an alias means the last anchor of its name before it.
  const anchors = new Map<string, Node>()
  const visited = new Set<Node>()
  const counts = new Map<string, number>()
  let values = 0

  const fail = (offset: number, code: string, what: string, remedy: string): undefined => {
    const most = code.startsWith('spec.too-') ? 1 : MAX_PROBLEMS
    if ((counts.get(code) ?? 0) >= most) return undefined
    counts.set(code, (counts.get(code) ?? 0) + 1)
    problems.push(problem(offset, { code, what, remedy, retry: 'never' }))
    return undefined
  }

  const convert = (node: Node | null, place: OpenPlace, depth: number): unknown => {
    const offset = node?.range?.[0] ?? place.key
    place.value = offset
    values += 1
    if (values > MAX_VALUES)
      return fail(
        offset,
        'spec.too-many-values',
        `more than ${MAX_VALUES} values`,
        'Use ranges such as w-{1..9}, and fewer aliases.',
      )
    if (depth > MAX_DEPTH)
      return fail(
        offset,
        'spec.too-deep',
        `nested more than ${MAX_DEPTH} levels`,
        'Write it flatter; an alias may refer to itself.',
      )
    if (node === null) return null
    if (isAlias(node)) {
      const target = anchors.get(node.source)
      if (target === undefined)
        return fail(offset, 'spec.unknown-alias', `no anchor is named "${node.source}"`, 'Write the value out.')
      return convert(target, place, depth)
    }
    if ((isScalar(node) || isMap(node) || isSeq(node)) && node.anchor !== undefined && !visited.has(node))
      anchors.set(node.anchor, node)
    visited.add(node)
    if (isScalar(node)) return scalar(node.value, node.source, offset)
    if (isSeq(node))
      return node.items.map((item, i) => {
        const entry = item as Node | null
        return convert(entry, inside(place, i, entry?.range?.[0] ?? offset), depth + 1)
      })
    if (!isMap(node))
      return fail(offset, 'spec.yaml-syntax', 'this is neither a value, a list nor a map', 'Rewrite it.')
    const object: Record<string, unknown> = {}
    for (const pair of node.items) {
      const at = (pair.key as Node | null)?.range?.[0] ?? offset
      const name = isScalar(pair.key) ? (pair.key.source ?? pair.key.value) : undefined
      if (typeof name !== 'string' || name === '__proto__') {
        fail(at, 'spec.yaml-syntax', 'this is not the name of a field', 'Use a plain word as the name.')
        continue
      }
      object[name] = convert(pair.value as Node | null, inside(place, name, at), depth + 1)
    }
    return object
  }

  const scalar = (value: unknown, source: string | undefined, offset: number): unknown => {
    if ((typeof value !== 'number' && typeof value !== 'bigint') || source === undefined) return value
    if (/^[-+]?0[0-9]/.test(source))
      fail(
        offset,
        'spec.ambiguous-number',
        `"${source}" is read as ${Number(source)} by some programs and as octal by others`,
        'Leave the leading zeros out, or quote it if it is text.',
      )
    // Fractions stay text: `1.30` is a version, not 1.3.
    return Number.isSafeInteger(value) ? value : source
  }

  const root = placeAt(0)
  const value = convert(contents, root, 0)
  return { value, root, problems }
}

function placeAt(key: number): OpenPlace {
  return { key, value: key, inner: new Map() }
}

function inside(place: OpenPlace, part: string | number, key: number): OpenPlace {
  const inner = placeAt(key)
  place.inner.set(part, inner)
  return inner
}
