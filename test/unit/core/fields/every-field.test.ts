// Every edit of a running cluster's spec must have an effect or a message. The edits are in changes.yaml.
import { readFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { parse } from 'yaml'
import { changesBundle } from '../../../../src/blueprint/blueprint.ts'
import { clusterJsonSchema } from '../../../../src/blueprint/schemas.ts'
import { planWithFacts } from '../../../../src/blueprint/versions.ts'
import { isRecord, valueAt } from '../../../../src/core/base/records.ts'
import type { JsonSchema } from '../../../../src/core/parser/json-schema.ts'
import { builtFrom, parseDocument, specOf } from './running-cluster.ts'

/** Values by their dotted path below `spec`. `null` removes one. */
type Settings = Readonly<Record<string, unknown>>

interface Group {
  readonly on?: readonly string[]
  readonly given?: Settings
  readonly changes: Settings
  /** Changes that make the file invalid. */
  readonly invalid?: Settings
}

const { cluster, groups, exempt } = parse(readFileSync(new URL('changes.yaml', import.meta.url), 'utf8'), {
  merge: true,
}) as {
  readonly cluster: unknown
  readonly groups: Readonly<Record<string, Group>>
  readonly exempt: Readonly<Record<string, readonly string[]>>
}
const PERMANENT = readFileSync(new URL('../../../../docs/reference/permanent-choices.md', import.meta.url), 'utf8')

/** The paths of the fields that have no fields of their own. `*` stands for an index, or a name that the user chooses. */
function fieldsOf(schema: JsonSchema, path: string): readonly string[] {
  const { properties = {}, items, additionalProperties, anyOf = [], oneOf = [] } = schema
  const entries = [items, additionalProperties].filter((one) => typeof one === 'object')
  const below = [
    ...Object.entries(properties).flatMap(([name, field]) => fieldsOf(field, `${path}.${name}`)),
    ...entries.flatMap((entry) => fieldsOf(entry, `${path}.*`).filter((one) => one !== `${path}.*`)),
    ...[...anyOf, ...oneOf].flatMap((variant) => fieldsOf(variant, path).filter((one) => one !== path)),
  ]
  return below.length === 0 ? [path] : below
}

function withSettings(document: unknown, settings: Settings): unknown {
  const set = (at: unknown, [key, ...rest]: readonly string[], value: unknown): unknown => {
    if (key === undefined) return value ?? undefined
    if (Array.isArray(at)) return at.with(Number(key), set(at[Number(key)], rest, value))
    return { ...(isRecord(at) && at), [key]: set(valueAt(at, key), rest, value) }
  }
  return Object.entries(settings).reduce((at, [path, value]) => set(at, ['spec', ...path.split('.')], value), document)
}

test('every field of the schema has a change, or a reason for having none', () => {
  const fields = [...new Set(fieldsOf(clusterJsonSchema().properties!['spec']!, ''))].map((path) => path.slice(1))
  const listed = [
    ...Object.values(groups).flatMap(({ changes, invalid }) => Object.keys({ ...changes, ...invalid })),
    ...Object.values(exempt).flat(),
  ]
  const matches = (field: string, path: string): boolean => new RegExp(`^${field.replaceAll('*', '[^.]+')}$`).test(path)
  expect(fields.filter((field) => !listed.some((path) => matches(field, path)))).toEqual([])
  expect(
    Object.values(exempt)
      .flat()
      .filter((path) => !fields.includes(path)),
  ).toEqual([])
})

const runs = Object.entries(groups).flatMap(([title, group]) =>
  (group.on ?? ['kubeadm', 'k3s']).map((distribution) => ({ ...group, title, distribution })),
)

describe('each change has steps, a changed bundle, a note, or a rejection with a way out', () => {
  test.each(runs)('$title, with $distribution', ({ distribution, given, changes, invalid = {} }) => {
    const document = withSettings(cluster, { 'kubernetes.distribution': distribution, ...given })
    const before = specOf(document)
    const facts = builtFrom(before)
    const settled = planWithFacts(before, facts)
    expect([settled.problems, settled.plan?.steps.map(({ id }) => id)]).toEqual([[], []])

    const faultOf = (path: string, value: unknown): string | undefined => {
      const after = specOf(withSettings(document, { [path]: value }))
      const { plan, problems } = planWithFacts(after, facts)
      if (plan === undefined) {
        if (problems.some(({ remedy }) => remedy === undefined)) return 'is rejected without a remedy'
        const isListed = new RegExp(`[\`.]${path.split('.').at(-1)}[\`:]`).test(PERMANENT)
        return isListed ? undefined : `is rejected (${problems[0]?.what}), but not in permanent-choices.md`
      }
      const hasNote = plan.notes?.some((note) => settled.plan?.notes?.includes(note) !== true) === true
      return plan.steps.length > 0 || hasNote || changesBundle(before, after)
        ? undefined
        : 'has no effect and no message'
    }
    const faults = Object.entries(changes).flatMap(([path, value]) => {
      try {
        const fault = faultOf(path, value)
        return fault === undefined ? [] : `${path} ${fault}`
      } catch (error) {
        return `${path} is not a valid change: ${String(error)}`
      }
    })
    const isRejected = (path: string): boolean => {
      const { problems } = parseDocument(withSettings(document, { [path]: invalid[path] }))
      return problems.length > 0 && problems.every(({ remedy }) => remedy !== undefined)
    }
    expect([...faults, ...Object.keys(invalid).filter((path) => !isRejected(path))]).toEqual([])
  })
})
