import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, test } from 'vitest'
import { digestSpec } from '../../../../src/core/model/plan.ts'
import { slipway, temporaryRepository } from '../../cli/console.ts'
import { FILE, home, parse } from './home.ts'

const withValues = (values: string) =>
  `${home()}  charts:\n    wiki:\n      repository: https://c.example\n      version: 1.0.0\n      values: ${values}\n`

test('a file mode in values is octal, also through an anchor', () => {
  const anchored = `x-volume: &volume { defaultMode: 0755 }\n${withValues('*volume')}`
  for (const text of [withValues('{ defaultMode: 0755 }'), anchored]) {
    const { spec } = parse(text)
    expect(spec?.charts?.['wiki']?.values).toEqual({ defaultMode: 493 })
    expect(spec).not.toHaveProperty('valuesWarnings')
  }
})

test('a leading zero that reaches a setting through an anchor is still rejected', () => {
  const { problems } = parse(`x-cores: &cores 010\n${home(['cores: 2', 'cores: *cores'])}`)
  expect(problems).toMatchObject([{ code: 'spec.ambiguous-number', line: 1 }])
})

test('a warning changes neither the value nor the digest', () => {
  const [plain, quoted] = ['{ enabled: no }', '{ enabled: "no" }'].map((values) => parse(withValues(values)).spec!)
  expect(plain).toMatchObject({ charts: { wiki: { values: { enabled: 'no' } } }, valuesWarnings: [{}] })
  expect(quoted).not.toHaveProperty('valuesWarnings')
  expect(digestSpec(plain!)).toBe(digestSpec(quoted!))
})

test('validate passes, with one warning for all lines that have the same text', async () => {
  using repository = temporaryRepository()
  const text = withValues('\n        a: no\n        b: no')
  const line = text.split('\n').indexOf('        a: no') + 1
  mkdirSync(dirname(join(repository.folder, FILE)), { recursive: true })
  writeFileSync(join(repository.folder, FILE), text)
  const { status, err } = await slipway(repository.folder, ['validate'])
  expect(status).toBe(0)
  expect(err).toContain(`lines ${line}, ${line + 1}: \`no\` is a string here, but false in a Helm values file`)
})
