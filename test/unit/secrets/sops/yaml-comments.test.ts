import { describe, expect, test } from 'vitest'
import { newAgeKey } from '../../../../src/secrets/age.ts'
import { encryptFile } from '../../../../src/secrets/sops/index.ts'

const { recipient } = await newAgeKey()

/** The output for a file in which nothing is encrypted, without the metadata. */
async function sealed(given: string): Promise<string> {
  const content = await encryptFile(given, {
    file: 'x.yaml',
    format: 'yaml',
    keyGroups: [[recipient]],
    selection: { rule: 'encrypted_regex', value: '^$' },
    now: new Date(),
  })
  const text = new TextDecoder().decode(content)
  return text.slice(0, text.indexOf('\nsops:') + 1)
}

/** The expected output is what sops 3.13.3 prints with `encrypt --encrypted-regex '^$'`. */
describe('places comments as sops does', () => {
  test.each([
    ['k:\n  -\n    a: 1\n  -\n    # c\n    - b\n', 'k:\n    - a: 1\n    # c\n    - - b\n'],
    ['k:\n  -\n    - a\n  -\n    # c\n    b: 1\n', 'k:\n    - - a\n    # c\n    - b: 1\n'],
  ])('after the dash of an item that follows a multi-line item: %j', async (given, expected) => {
    expect(await sealed(given)).toBe(expected)
  })

  test.each([
    ['k: # c\nl: 2\n', '# c\nk: null\nl: 2\n'],
    ['k:\n  - a: # c\n    b: 1\n', 'k:\n    # c\n    - a: null\n      b: 1\n'],
    ['k:\n  - # c\n    # d\n  - a\n', 'k:\n    - null\n    # c\n    # d\n    - a\n'],
    ['k:\n  - # c\n', 'k:\n    - null\n# c\n'],
  ])('after a key or dash without a value: %j', async (given, expected) => {
    expect(await sealed(given)).toBe(expected)
  })

  test.each([
    ['k:\n  - a: 1\n  # c\nl: 1\n', 'k:\n    - a: 1\n      # c\nl: 1\n'],
    ['k:\n  - a:\n      b: 1\n  # c\nl: 1\n', 'k:\n    - a:\n        b: 1\n        # c\nl: 1\n'],
    ['k:\n  - a: 1\n  # c\n# d\nl: 1\n', 'k:\n    - a: 1\n      # c\n# d\nl: 1\n'],
    ['k:\n  - - a\n  # c\nl: 1\n', 'k:\n    - - a\n      # c\nl: 1\n'],
  ])('dedented below a list of mappings: %j', async (given, expected) => {
    expect(await sealed(given)).toBe(expected)
  })

  test.each([
    ['a:\n        b: 1\n    # c\nd: 1\n', 'a:\n    b: 1\n    # c\nd: 1\n'],
    ['k:\n- a:\n      b: null\n  # c\n- {}\n', 'k:\n    - a:\n        b: null\n        # c\n    - {}\n'],
  ])('below a block, between its column and the column of its parent: %j', async (given, expected) => {
    expect(await sealed(given)).toBe(expected)
  })

  test.each([
    ['k:\n  - a: 1\n  # c\n', 'k:\n    - a: 1\n# c\n'],
    ['k:\n- a: 1\n# c\n', 'k:\n    - a: 1\n# c\n'],
    ['k:\n  - a: 1\n  # c\n\nl: 1\n', 'k:\n    - a: 1\n# c\nl: 1\n'],
    ['k:\n- a\n\n# c\n', 'k:\n    - a\n# c\n'],
  ])('below a list of mappings, at the end or before a blank line: %j', async (given, expected) => {
    expect(await sealed(given)).toBe(expected)
  })

  test.each([
    ['a:\n    b:\n        # c\n', 'a:\n    b: null\n# c\n'],
    ['k:\n  -\n    # c\n', 'k:\n    - null\n# c\n'],
    ['k:\n  -\n  # c\nl: 1\n', 'k:\n    - null\n# c\nl: 1\n'],
    ['k:\n  l:\n  # c\n\nm: 1\n', 'k:\n    l: null\n    # c\nm: 1\n'],
  ])('below a key or dash without a value, at the end: %j', async (given, expected) => {
    expect(await sealed(given)).toBe(expected)
  })

  test.each([
    ['a:\n  b:\n    c: 1\n    # x\n  # y\n# z\n', 'a:\n    b:\n        c: 1\n        # x\n    # y\n# z\n'],
    ['a:\n  b:\n    c: 1\n    # x\n\n  # y\nd: 1\n', 'a:\n    b:\n        c: 1\n        # x\n    # y\nd: 1\n'],
    ['j:\n  k:\n    - a: 1\n    # c\n', 'j:\n    k:\n        - a: 1\n    # c\n'],
    ['j:\n  k:\n    - a: 1\n    # c\n\nl: 1\n', 'j:\n    k:\n        - a: 1\n    # c\nl: 1\n'],
    [
      'a:\n  b:\n    - c\n    # x\n  # y\n  # z\nd: 1\n',
      'a:\n    b:\n        - c\n        # x\n    # y\n    # z\nd: 1\n',
    ],
    ['a:\n  b:\n    c: 1\n\n  # x\n', 'a:\n    b:\n        c: 1\n# x\n'],
  ])('below several closing blocks, each aligned with its block: %j', async (given, expected) => {
    expect(await sealed(given)).toBe(expected)
  })
})
