import { Problem } from '../../base/problem.ts'
import { valueAt } from '../../base/records.ts'
import { providers } from '../../providers/index.ts'
import { expandName, NAME_RANGE, nthAddress, nthId } from '../../spec/expansion.ts'
import { fieldOf } from '../../spec/normalize/words.ts'
import { itemNames, writtenPath } from './key-path.ts'
import { flowText, parseYaml, removeKey, repeatItem, setValue } from './splice.ts'

export const MACHINES = ['spec', 'machines'] as const

/** Fields whose list has one value for each machine of a range, or is cycled through. */
const PER_MACHINE = Object.values(providers).flatMap(({ spec }) => [
  ...spec.perMachineFields,
  ...(spec.cycledFields ?? []),
])

/**
 * Removes a machine from a cluster file. A range such as `w-{1..5}` is shortened or split, and its other machines keep
 * their ids and addresses.
 * @throws Problem `cli.machine`, `cli.edit`
 */
export function removeMachine(text: string, name: string): string {
  return splitEntry(text, name, [])
}

/**
 * Gives a machine of a range an entry of its own. No machine changes.
 * @throws Problem `cli.machine`, `cli.edit`
 */
export function separateMachine(text: string, name: string): string {
  return splitEntry(text, name, [name])
}

/**
 * Changes fields of one machine, and removes those that are `undefined`. A machine of a range gets an entry of its own.
 * @throws Problem `cli.machine`, `cli.edit`
 */
export function setMachineFields(text: string, name: string, fields: Readonly<Record<string, unknown>>): string {
  let edited = separateMachine(text, name)
  const data = parseYaml(edited)?.data
  const entries = valueAt(data, ...writtenPath(data, MACHINES))
  const index = itemNames(Array.isArray(entries) ? entries : []).findIndex((one) => one.toLowerCase() === name)
  for (const [field, value] of Object.entries(fields)) {
    const path = writtenPath(data, [...MACHINES, index, field])
    if (value === undefined) edited = removeKey(edited, path)
    else if (value !== valueAt(data, ...path)) edited = setValue(edited, path, flowText(value))
  }
  return edited
}

/** Replaces a machine's entry with up to three: the machines before it, those in `middle`, and those after it. */
function splitEntry(text: string, name: string, middle: readonly string[]): string {
  const data = parseYaml(text)?.data
  const list = writtenPath(data, MACHINES)
  const entries = valueAt(data, ...list)
  const written = itemNames(Array.isArray(entries) ? entries : [])
  const expanded = written.map((one) => expandName(one.toLowerCase()) ?? [])
  const index = expanded.findIndex((names) => names.includes(name))
  const names = expanded[index]
  if (names === undefined)
    throw new Problem({
      code: 'cli.machine',
      what: `the cluster has no machine "${name}"`,
      remedy: `Its machines are ${expanded.flat().join(', ')}.`,
      retry: 'never',
    })
  const position = names.indexOf(name)
  const parts = [names.slice(0, position), middle, names.slice(position + 1)].filter((part) => part.length > 0)
  let edited = parts.length === 1 ? text : repeatItem(text, list, index, parts.length)
  const entry = Object.entries(valueAt(entries, index) ?? {})
  for (const [offset, part] of parts.entries()) {
    const positions = part.map((one) => names.indexOf(one))
    for (const [field, value] of entry) {
      const next =
        fieldOf(field, ['name']) === 'name'
          ? rangeName(written[index]?.toLowerCase() ?? '', part)
          : narrow(field, value, positions)
      if (flowText(next) !== flowText(value))
        edited = setValue(edited, [...list, index + offset, field], flowText(next))
    }
  }
  return edited
}

function rangeName(range: string, names: readonly string[]): string | undefined {
  if (names.length === 1) return names[0]
  const [, before = '', , , after = ''] = NAME_RANGE.exec(range) ?? []
  const numberOf = (name = ''): string => name.slice(before.length, name.length - after.length)
  return `${before}{${numberOf(names[0])}..${numberOf(names.at(-1))}}${after}`
}

/** A field's value for only the machines at these consecutive positions of its range. */
export function narrow(field: string, value: unknown, positions: readonly number[]): unknown {
  if (fieldOf(field, PER_MACHINE) === undefined) return value
  const [first = 0] = positions
  const single = positions.length === 1
  if (Array.isArray(value)) {
    const values = positions.map((at): unknown => value[at % value.length])
    return single ? values[0] : values
  }
  if (typeof value !== 'string' || !value.includes('..')) return value
  if (/^\d+\.\.$/.test(value)) return single ? nthId(value, first) : `${nthId(value, first)}..`
  const address = nthAddress(value, first) ?? value
  return single ? address : address.replace(/\/|$/, '..$&')
}
