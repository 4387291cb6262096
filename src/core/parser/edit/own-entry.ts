import { valueAt } from '../../base/records.ts'
import { expandName } from '../../spec/expansion.ts'
import { itemNames, keySegments } from './key-path.ts'
import { MACHINES, narrow } from './machine-ranges.ts'

/**
 * If a key selects one machine of a range such as `w-{1..3}`, returns the data with that machine as an entry of its
 * own, at the range's index. Otherwise `undefined`.
 */
export function withOwnEntry(data: unknown, key: string): unknown {
  const [first, second, name = ''] = keySegments(key)
  const entries = valueAt(data, ...MACHINES)
  if (first !== MACHINES[0] || second !== MACHINES[1] || !Array.isArray(entries)) return undefined
  const written = itemNames(entries)
  const index = written.includes(name) ? -1 : written.findIndex((one) => expandName(one)?.includes(name))
  if (index === -1) return undefined
  const position = expandName(written[index] ?? '')?.indexOf(name) ?? 0
  const fields = Object.entries(valueAt(entries, index) ?? {}).map(([field, value]) => [
    field,
    field === 'name' ? name : narrow(field, value, [position]),
  ])
  return { spec: { machines: entries.with(index, Object.fromEntries(fields)) } }
}
