// Converts a file as people type it to the canonical form of its schema. Scalars that the schema accepts are not
// changed, and what cannot be converted is left as written, for the schema to report.
import * as z from 'zod'
import { didYouMean } from '../../base/edit-distance.ts'
import { getOwn, isRecord } from '../../base/records.ts'
import type { Path, Place } from '../yaml-value.ts'
import { spellingOf } from './spelling.ts'
import { booleanOf, choiceOf, EXTENSION_KEY, fieldOf, INTEGER } from './words.ts'

type Schema = z.core.$ZodType
type Definition = z.core.$ZodTypes['_zod']['def']

/** A value and where it is in the text. */
export interface Located {
  readonly value: unknown
  readonly place: Place
}

export function normalize(wrapped: Schema, written: Located): Located {
  const schema = unwrap(wrapped)
  const definition = definitionOf(schema)
  if (definition.type === 'object') return fields(schema, definition, written)
  if (definition.type === 'record') return entries(definition.valueType, written)
  if (definition.type === 'array') return list(definition.element, written)
  if (definition.type === 'union') return alternative(schema, definition, written)
  // Anything else is free-form data, such as Helm values.
  return SCALARS.has(definition.type) ? { ...written, value: scalar(schema, written) } : written
}

const SCALARS: ReadonlySet<string> = new Set(['string', 'number', 'boolean', 'enum', 'literal'])

const definitionOf = (schema: Schema): Definition => (schema as z.core.$ZodTypes)._zod.def
const accepts = (schema: Schema, value: unknown): boolean => z.safeParse(schema, value).success

/** The schema of the input, without `optional`, `default` and `transform`. */
function unwrap(schema: Schema): Schema {
  const definition = definitionOf(schema)
  if (definition.type === 'pipe')
    return unwrap(definitionOf(definition.in).type === 'transform' ? definition.out : definition.in)
  return 'innerType' in definition ? unwrap(definition.innerType) : schema
}

/** A part of a value. One that has no text of its own, such as an entry of `a, b`, is placed at the value. */
function partOf({ place }: Located, key: string | number, value: unknown): Located {
  return { value, place: place.inner.get(key) ?? { key: place.value, value: place.value, inner: new Map() } }
}

function mapOf({ place }: Located, parts: readonly (readonly [string, Located])[]): Located {
  return {
    value: Object.fromEntries(parts.map(([name, { value }]) => [name, value])),
    place: { ...place, inner: new Map(parts.map(([name, part]) => [name, part.place])) },
  }
}

const partsOf = (map: Located): readonly (readonly [string, Located])[] =>
  Object.entries(map.value as object).map(([key, value]) => [key, partOf(map, key, value)])

function scalar(schema: Schema, { value, place }: Located): unknown {
  const spelling = spellingOf(schema)
  if (value === null || (spelling?.always !== true && accepts(schema, value))) return value
  if (typeof value === 'object') return spelling?.read(value) ?? value
  const text = (typeof value === 'string' ? value : (place.text ?? JSON.stringify(value))).trim()
  const { type } = definitionOf(schema)
  if (type === 'boolean') return booleanOf(value) ?? value
  if (type === 'number') return INTEGER.test(text) || isDecimal(schema, text) ? Number(text) : value
  if (type !== 'string') return choiceOf(text, choicesOf(schema)) ?? value
  return spelling?.read(text) ?? (accepts(schema, text) ? text : value)
}

const isDecimal = (schema: Schema, text: string): boolean =>
  /^[0-9]+\.[0-9]+$/.test(text) && accepts(schema, Number(text)) && !Number.isInteger(Number(text))

function choicesOf(schema: Schema | undefined): readonly string[] {
  return [...(schema?._zod.values ?? [])].filter((value) => typeof value === 'string')
}

function fields(schema: Schema, { shape, catchall }: z.core.$ZodObjectDef, written: Located): Located {
  const names = Object.keys(shape)
  const isOpen = catchall !== undefined && definitionOf(catchall).type !== 'never'
  const renamed = isRecord(written.value) && !isOpen ? withFieldNames(written, names) : written
  const map = respelled(schema, renamed)
  if (!isRecord(map.value)) return written
  return mapOf(
    map,
    partsOf(map).flatMap(([name, part]) => {
      const field = getOwn(shape, name)
      const read = field === undefined ? part : fieldValue(field, part)
      return read === undefined ? [] : [[name, read] as const]
    }),
  )
}

/** Drops `x-` keys and corrects the case of the others. A second spelling of one field stays, and is reported. */
function withFieldNames(map: Located, names: readonly string[]): Located {
  const taken = new Set(Object.keys(map.value as object))
  const parts = partsOf(map).flatMap(([key, part]) => {
    const name = fieldOf(key, names)
    if (name === undefined) return EXTENSION_KEY.test(key) ? [] : [[key, part] as const]
    const isFree = !taken.has(name)
    taken.add(name)
    return [[isFree ? name : key, part] as const]
  })
  return mapOf(map, parts)
}

function respelled(schema: Schema, written: Located): Located {
  const spelling = spellingOf(schema)
  const value = spelling?.read(written.value)
  if (!isRecord(value)) return written
  const source = partOf(written, spelling?.source ?? '', undefined).place
  const place = (name: string): Place => written.place.inner.get(name) ?? source
  return mapOf(
    written,
    Object.entries(value).map(([name, part]) => [name, { value: part, place: place(name) }]),
  )
}

/** The value of a field, or `undefined` if what is written means that the field is not set. */
function fieldValue(field: Schema, written: Located): Located | undefined {
  const schema = unwrap(field)
  const { type } = definitionOf(schema)
  if (type === 'object' && (spellingOf(field) ?? spellingOf(schema))?.isSwitch) return switched(schema, written)
  if (written.value !== null || accepts(field, null)) return normalize(field, written)
  const absent = z.safeParse(field, undefined)
  // An empty list is not an absent one: an empty allow-list allows nothing.
  if (type === 'array' && accepts(field, [])) return { ...written, value: [] }
  const isMap = type === 'record' || type === 'object' || 'discriminator' in definitionOf(schema)
  if (isMap && !absent.success) return { ...written, value: {} }
  // An empty scalar does not select the default, because the value may have been forgotten.
  return absent.success && (isMap || absent.data === undefined) ? undefined : written
}

/** `name:`, `name: true` and `enabled: true` enable a feature. An explicit `null` is ambiguous: Helm reads it as off. */
function switched(schema: Schema, written: Located): Located | undefined {
  const { value, place } = written
  if (isRecord(value)) {
    const known = Object.keys((definitionOf(schema) as z.core.$ZodObjectDef).shape)
    const { enabled, ...settings } = value
    const isEnabled = known.includes('enabled') ? undefined : booleanOf(enabled)
    if (isEnabled === false) return undefined
    return normalize(schema, isEnabled ? { value: settings, place } : written)
  }
  const isEnabled = value === null && !place.text ? true : booleanOf(value)
  if (isEnabled === false) return undefined
  return isEnabled ? { value: {}, place } : written
}

/** A map whose keys are the user's own. Its keys never change. */
function entries(valueSchema: Schema, written: Located): Located {
  const { type } = definitionOf(unwrap(valueSchema))
  const map = type === 'string' || type === 'boolean' ? fromAssignments(written) : written
  if (!isRecord(map.value)) return written
  const empty = type === 'string' ? '' : type === 'object' ? {} : null
  // In `{ zone: a,b }`, `b` is a key without a colon. That is a mistake, not an empty value.
  const filled = (part: Located): Located =>
    part.value === null && part.place.text !== undefined && accepts(valueSchema, empty)
      ? { ...part, value: empty }
      : part
  return mapOf(
    map,
    partsOf(map).map(([key, part]) => [key, normalize(valueSchema, filled(part))]),
  )
}

/** `[a=1, b=2]` and `a=1,b=2`, as kubectl and K3s take them, and a list of one-entry maps. */
function fromAssignments(written: Located): Located {
  const { value } = written
  const items: unknown = typeof value === 'string' ? value.trim().split(/[\s,]+/) : value
  if (!Array.isArray(items)) return written
  const parts: (readonly [string, Located])[] = []
  for (const [i, item] of (items as readonly unknown[]).entries()) {
    const entry = partOf(written, i, item)
    const [, key, text] = (typeof item === 'string' ? /^([^=\s]+)=(.*)$/.exec(item) : null) ?? []
    if (key !== undefined && key !== '__proto__') parts.push([key, { ...entry, value: text }])
    else if (isRecord(item)) parts.push(...partsOf(entry))
    else return written
  }
  return new Set(parts.map(([key]) => key)).size === parts.length ? mapOf(written, parts) : written
}

function list(element: Schema, written: Located): Located {
  const items = itemsOf(element, written)?.map((item) => normalize(element, item))
  if (items === undefined) return written
  return {
    value: items.map(({ value }) => value),
    place: { ...written.place, inner: new Map(items.map(({ place }, i) => [i, place])) },
  }
}

/** Limits the entries that are split from one string. No list in a schema is longer. */
const MAX_SPLIT = 1_000

/** The entries of a list, of a single value in its place, or of a string with separators. */
function itemsOf(element: Schema, written: Located): readonly Located[] | undefined {
  const { value, place } = written
  if (Array.isArray(value)) return value.map((item: unknown, i) => partOf(written, i, item))
  const fits = (item: Located): boolean => accepts(element, normalize(element, item).value)
  const single = { value, place: { ...place, key: place.value } }
  if (isRecord(value)) return overlap(element, value) > 0 || fits(single) ? [single] : undefined
  if (value === null || typeof value === 'boolean') return undefined
  if (typeof value !== 'string') return fits(single) ? [single] : undefined
  const split = (separator: RegExp): readonly Located[] =>
    value
      .split(separator)
      .map((item) => item.trim())
      .filter((item) => item !== '')
      .map((item) => partOf(written, -1, item))
  const [lines, byComma, byWord] = [split(/\n/), split(/,/), split(/[\s,;]+/)]
  if (lines.length === 0 || byWord.length > MAX_SPLIT) return undefined
  if (lines.length > 1) return lines
  // A comma can also be part of one value, such as a regular expression or the comment of an SSH key.
  if (byComma.length > 1 && byComma.every((item) => /^[\w.@/:*-]+$/.test(String(item.value)))) return byComma
  const readings = [lines, byComma, byWord]
  return readings.find((items) => items.every(fits)) ?? (objectsOf(element).length > 0 ? undefined : lines)
}

/** The maps with fixed fields that a schema allows. */
function objectsOf(wrapped: Schema): readonly Schema[] {
  const schema = unwrap(wrapped)
  const definition = definitionOf(schema)
  if (definition.type === 'union') return definition.options.flatMap(objectsOf)
  return definition.type === 'object' ? [schema] : []
}

const shapeOf = (schema: Schema): z.core.$ZodShape => (definitionOf(schema) as z.core.$ZodObjectDef).shape

/** The fixed fields of the map at a path, in any spelling. A map whose keys are the user's own has none. */
export function fieldsAt(wrapped: Schema, path: Path): readonly string[] {
  const definition = definitionOf(unwrap(wrapped))
  if (definition.type === 'union') return definition.options.flatMap((option) => fieldsAt(option, path))
  const shape = definition.type === 'object' ? definition.shape : {}
  const [key, ...rest] = path
  if (key === undefined) return Object.keys(shape)
  if (definition.type === 'record') return fieldsAt(definition.valueType, rest)
  if (definition.type === 'array') return fieldsAt(definition.element, rest)
  const field = getOwn(shape, fieldOf(String(key), Object.keys(shape)) ?? '')
  return field === undefined ? [] : fieldsAt(field, rest)
}

/** How many keys of the map are fields of the schema. */
function overlap(schema: Schema, map: object): number {
  const names = objectsOf(schema).flatMap((object) => Object.keys(shapeOf(object)))
  return Object.keys(map).filter((key) => fieldOf(key, names) !== undefined).length
}

function alternative(schema: Schema, definition: z.core.$ZodUnionDef, written: Located): Located {
  if ('discriminator' in definition) return discriminated(schema, String(definition.discriminator), written)
  const { value } = written
  const objects = objectsOf(schema)
  if (isRecord(value) && objects.length > 0) {
    const [best = schema] = objects
      .map((object) => ({ object, known: overlap(object, value) }))
      .sort((a, b) => b.known - a.known)
      .map(({ object }) => object)
    return normalize(best, written)
  }
  const accepting = definition.options.find((option) => accepts(option, value))
  if (accepting !== undefined) return normalize(accepting, written)
  const readings = definition.options.map((option) => normalize(option, written))
  // If no reading is valid, prefer one of the same shape, so that the problem is about the value and not its type.
  const isAlike = (reading: Located): boolean =>
    reading.value !== value && Array.isArray(reading.value) === Array.isArray(value)
  return readings.find((reading) => accepts(schema, reading.value)) ?? readings.find(isAlike) ?? written
}

/** A union that one field selects from. That field's value alone, as in `cni: cilium`, stands for the whole map. */
function discriminated(schema: Schema, field: string, written: Located): Located {
  const { value, place } = written
  const map = typeof value === 'string' ? mapOf(written, [[field, { value, place }]]) : written
  if (!isRecord(map.value)) return written
  const options = objectsOf(schema)
  const choices = options.flatMap((option) => choicesOf(shapeOf(option)[field]))
  const text = Object.entries(map.value).find(([key]) => fieldOf(key, [field]) !== undefined)?.[1]
  // A misspelled choice is reported. Its other fields are still converted, so that they are not reported as well.
  const choice = typeof text === 'string' ? (choiceOf(text, choices) ?? didYouMean(text, choices)) : undefined
  const chosen = options.find((option) => choicesOf(shapeOf(option)[field]).includes(choice ?? ''))
  return chosen === undefined ? withFieldNames(map, [field]) : normalize(chosen, map)
}
