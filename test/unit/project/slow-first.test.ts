import { existsSync } from 'node:fs'
import { expect, test } from 'vitest'
import { SLOW_FILES } from '../../support/slow-first.ts'
import { WIDE_FILES } from '../../support/wide-run.ts'

test('every path in the lists of slow test files exists', () => {
  expect([...SLOW_FILES, ...WIDE_FILES].filter((path) => !existsSync(path))).toEqual([])
})
