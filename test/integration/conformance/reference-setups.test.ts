import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { upstream } from '../upstream.ts'

const rowIds = (text: string): readonly string[] => text.match(/(?<=^\| )[A-D][0-9]{2}(?= \|)/gm) ?? []

test('docs/reference-setups.md has a row for every capability of the reference setups', () => {
  // Section E lists pitfalls and repeats row ids.
  const [setups = ''] = readFileSync(upstream('reference-setups.md'), 'utf8').split(/^## E\./m)
  expect(rowIds(setups)).not.toEqual([])
  expect(rowIds(readFileSync('docs/reference-setups.md', 'utf8'))).toEqual(rowIds(setups))
})
