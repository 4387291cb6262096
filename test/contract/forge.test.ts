import { describe } from 'vitest'
import { forgeContract } from './forge-contract.ts'
import { github, gitlab, READABLE } from './forge-fixtures.ts'
import { forgeReadingContract } from './forge-reading-contract.ts'

describe.each([github, gitlab])('forge: $name', (fixture) => {
  forgeContract(fixture)
})
describe.each(READABLE)('reading from a forge: $name', (fixture) => {
  forgeReadingContract(fixture)
})
