import type * as z from 'zod'
import { Problem } from '../../base/problem.ts'
import { valueAt } from '../../base/records.ts'
import { fieldsAt } from '../../spec/normalize/normalize.ts'
import { fieldOf } from '../../spec/normalize/words.ts'
import type { Path } from '../../spec/yaml-value.ts'

/** A key in brackets, or up to the next dot outside a name range. */
const SEGMENT = /\[["']?(.+?)["']?\]|((?:\{[^}]*\}|[^.[\]])+)/g

/**
 * Resolves a dotted key such as `machines.w-1.cores` to a path in the cluster file. `spec.` may be left out. A list item
 * is selected by its name or index, and everything after `labels.` is one key.
 * @throws Problem `cli.key` if a list has no such item.
 */
export function resolveKey(data: unknown, key: string, schema: z.ZodType): Path {
  const segments = keySegments(key)
  const path: (string | number)[] = []
  for (const [at, segment] of segments.entries()) {
    if (path.at(-1) === 'labels') return [...path, segments.slice(at).join('.')]
    const parent = valueAt(data, ...path)
    path.push(Array.isArray(parent) ? indexIn(parent, segment, path) : keyIn(parent, segment, fieldsAt(schema, path)))
  }
  return path
}

/** The parts of a dotted key, starting with `spec` or `metadata`. */
export function keySegments(key: string): readonly string[] {
  const segments = [...key.matchAll(SEGMENT)].map(([, quoted, plain]) => quoted ?? plain ?? '')
  return segments[0] === 'spec' || segments[0] === 'metadata' ? segments : ['spec', ...segments]
}

/** A path of the schema's field names, as the file spells them. */
export function writtenPath(data: unknown, [key, ...rest]: Path): Path {
  if (key === undefined) return []
  const written = typeof key === 'string' ? keyIn(data, key, [key]) : key
  return [written, ...writtenPath(valueAt(data, written), rest)]
}

/** The value at a path of the schema's field names, however the file spells them. */
export function writtenValue(data: unknown, ...path: Path): unknown {
  return valueAt(data, ...writtenPath(data, path))
}

/** The names of a list's items, as written. */
export function itemNames(list: readonly unknown[]): readonly string[] {
  return list.map((item) => writtenValue(item, 'name')).map((name) => (typeof name === 'string' ? name : ''))
}

/** A field as the file spells it. The user's own keys, such as those of Helm values, are case-sensitive. */
function keyIn(map: unknown, segment: string, fields: readonly string[]): string {
  const field = fieldOf(segment, fields)
  if (field === undefined) return segment
  return Object.keys(map ?? {}).find((written) => fieldOf(written, fields) === field) ?? field
}

function indexIn(list: readonly unknown[], segment: string, path: Path): number {
  const names = itemNames(list)
  const index = /^\d+$/.test(segment) ? Number(segment) : names.indexOf(segment)
  if (index >= 0 && index < list.length) return index
  throw new Problem({
    code: 'cli.key',
    what: `${path.join('.')} has no item "${segment}"`,
    remedy: `Use one of: ${names.map((name, at) => name || String(at)).join(', ')}.`,
    retry: 'never',
  })
}
