import { expect, test } from 'vitest'
import { clusterJsonSchema } from '../../../../src/blueprint/schemas.ts'
import { home, parse } from './home.ts'
import { schemaAt } from './schema-at.ts'

const withEndpoint = (fields: string, ...changes: readonly (readonly [from: string, to: string])[]) =>
  home(['  network:', `  endpoint: { address: 10.4.0.10, ${fields} }\n  network:`], ...changes)

/** Each problem's code and the source text from its position to the end of the line. */
const problemsIn = (text: string) =>
  parse(text).problems.map(({ code, line, column }) => [code, text.split('\n')[line - 1]?.slice(column - 1)])

test.each(['managedBy: external', 'managedBy: external, keptBy: external'])(
  '%s resolves to the same spec as keptBy',
  (fields) => {
    const { spec } = parse(withEndpoint(fields))
    expect(spec?.endpoint?.keptBy).toBe('external')
    expect(JSON.stringify(spec)).toBe(JSON.stringify(parse(withEndpoint('keptBy: external')).spec))
  },
)

test('rejects keptBy if it differs from managedBy', () => {
  expect(problemsIn(withEndpoint('managedBy: external, keptBy: kube-vip'))).toEqual([
    ['spec.alias-conflict', 'keptBy: kube-vip }'],
  ])
})

test.each(['managedBy', 'keptBy'])('reports errors at %s if the file uses it', (key) => {
  const text = withEndpoint(`${key}: control-plane`, ["'w-{1..2}', role: worker", "'w-{1..2}', role: control-plane"])
  expect(problemsIn(text)).toEqual([['spec.endpoint-kept-by-one', 'control-plane }']])
  expect(parse(text).problems[0]?.remedy).toContain(`endpoint.${key}`)
})

test('does not suggest the deprecated name', () => {
  expect(parse(withEndpoint('owner: external')).problems).toMatchObject([
    { remedy: 'Remove it. Valid fields: address, port, managedBy, certSANs.' },
  ])
})

test('the JSON schema has both names and marks keptBy as deprecated', () => {
  const [current, alias] = ['managedBy', 'keptBy'].map((key) => schemaAt(clusterJsonSchema(), `spec.endpoint.${key}`))
  expect(current?.enum).toEqual(['control-plane', 'kube-vip', 'external'])
  expect(current?.deprecated).toBeUndefined()
  expect(alias).toMatchObject({ enum: current?.enum, deprecated: true })
})
