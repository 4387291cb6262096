import { describe, expect, test } from 'vitest'
import { rekeyConfig } from '../../../src/secrets/rekey-config.ts'

const rule = (text: string) => `creation_rules:\n  - path_regex: a\n    ${text}\n`
const ANCHORED = 'keys:\n  - &ada age1own\n  - &bob age1bob\n'
const group = (...items: string[]) =>
  rule(`key_groups:\n      - age:${items.map((item) => `\n          - ${item}`).join('')}`)

describe('the recipients of a .sops.yaml', () => {
  test.each([
    ['a string', rule('age: age1own # ada'), rule('age: age1own,age1new # ada'), rule('age: age1new # ada')],
    [
      'a quoted string',
      rule('age: "age1bob, age1own"'),
      rule('age: "age1bob, age1own,age1new"'),
      rule('age: "age1bob, age1new"'),
    ],
    [
      'a folded string',
      rule('age: >-\n      age1own,\n      age1bob'),
      rule('age: >-\n      age1own,age1new,\n      age1bob'),
      rule('age: >-\n      age1new,\n      age1bob'),
    ],
    [
      'a flow list',
      rule('age: [age1own, "age1bob"]'),
      rule('age: [age1own, age1new, "age1bob"]'),
      rule('age: ["age1bob", age1new]'),
    ],
    [
      'a block list',
      group('age1own # ada', 'age1bob'),
      group('age1own # ada', 'age1new', 'age1bob'),
      group('age1new', 'age1bob'),
    ],
    [
      'aliases',
      ANCHORED + group('*bob', '*ada'),
      ANCHORED + group('*bob', '*ada', 'age1new'),
      ANCHORED + group('*bob', 'age1new'),
    ],
    [
      'a string that two rules share',
      `${rule('age: &all age1own')}  - age: *all\n`,
      `${rule('age: &all age1own,age1new')}  - age: *all\n`,
      `${rule('age: &all age1new')}  - age: *all\n`,
    ],
    [
      'CRLF without a final line break',
      ...[group('age1own'), group('age1own', 'age1new'), group('age1new')].map((text) =>
        text.trimEnd().replaceAll('\n', '\r\n'),
      ),
    ],
  ])('are changed in place in %s', (_, before, added, replaced) => {
    const change = { held: ['age1own'], retired: [], fresh: 'age1new' }
    expect(rekeyConfig('.sops.yaml', before, change)).toBe(added)
    expect(rekeyConfig('.sops.yaml', added, change)).toBe(added)
    expect(rekeyConfig('.sops.yaml', before, { ...change, retired: ['age1own'] })).toBe(replaced)
  })

  test('lose several retired keys at once', () => {
    const change = { held: ['age1own', 'age1last'], retired: ['age1own', 'age1last'], fresh: 'age1new' }
    expect(rekeyConfig('.sops.yaml', rule('age: age1own,age1bob,age1last'), change)).toBe(rule('age: age1new,age1bob'))
    expect(rekeyConfig('.sops.yaml', group('age1own', 'age1last'), change)).toBe(group('age1new'))
  })

  test.each([rule('age: age1bob'), rule('age: age1own\n    pgp: ABCD'), '# age1own\n'])(
    'stay as they are in %j',
    (text) => {
      expect(rekeyConfig('.sops.yaml', text, { held: ['age1own'], retired: [], fresh: 'age1new' })).toBe(text)
    },
  )

  test('are left to the user if an edit would also drop another recipient', () => {
    const change = { held: ['age1own'], retired: ['age1own'], fresh: 'age1new' }
    expect(() => rekeyConfig('.sops.yaml', group('age1own,age1bob'), change)).toThrow(
      expect.objectContaining({ code: 'rotation.sops-config' }),
    )
  })
})
