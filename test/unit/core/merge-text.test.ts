import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { mergeText } from '../../../src/core/merge-text.ts'

const text = (...lines: readonly string[]): string => lines.map((line) => `${line}\n`).join('')

describe('two changes of one text', () => {
  const base = text('a', 'b', 'c', 'd', 'e')

  test('in different places are both there', () => {
    expect(mergeText(base, text('a', 'B', 'c', 'd', 'e'), text('a', 'b', 'c', 'e', 'f'))).toBe(
      text('a', 'B', 'c', 'e', 'f'),
    )
  })

  test('of which one is none are the other', () => {
    expect(mergeText(base, base, text('x'))).toBe(text('x'))
    expect(mergeText(base, text('x'), base)).toBe(text('x'))
  })

  test('that are the same are one', () => {
    expect(mergeText(base, text('a', 'B', 'c', 'd', 'e'), text('a', 'B', 'c', 'd', 'E'))).toBe(
      text('a', 'B', 'c', 'd', 'E'),
    )
  })

  test('in the same or in neighbouring lines conflict', () => {
    expect(mergeText(base, text('a', 'B', 'c', 'd', 'e'), text('a', 'x', 'c', 'd', 'e'))).toBeUndefined()
    expect(mergeText(base, text('a', 'B', 'c', 'd', 'e'), text('a', 'b', 'C', 'd', 'e'))).toBeUndefined()
  })

  test('that are too large to be compared line by line count as one each', () => {
    const many = (word: string): string =>
      text('first', ...Array.from({ length: 2_100 }, (_, i) => `${word} ${i}`), 'z')
    expect(mergeText(many('old'), many('new'), many('old').replace('first', '1st'))).toBeUndefined()
    expect(mergeText(many('old'), many('new'), `${many('old')}last\n`)).toBe(`${many('new')}last\n`)
  })
})

describe('beside Git', () => {
  let folder = ''
  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), 'slipway-merge-'))
  })
  afterAll(() => rmSync(folder, { recursive: true, force: true }))

  const byGit = (base: string, one: string, other: string): string | undefined => {
    const files = Object.entries({ one, base, other }).map(([name, content]) => {
      writeFileSync(join(folder, name), content)
      return join(folder, name)
    })
    try {
      return execFileSync('git', ['merge-file', '-p', '-q', ...files], { encoding: 'utf8', stdio: 'pipe' })
    } catch {
      return undefined
    }
  }

  test('lines that are all different merge to the same text', () => {
    const base = Array.from({ length: 12 }, (_, i) => `line ${i}`)
    const edits = fc.array(fc.record({ at: fc.nat(11), to: fc.constantFrom('', 'new', 'new\ntwo') }), { maxLength: 3 })
    const edited = (changes: readonly { readonly at: number; readonly to: string }[]): string => {
      const lines = base.map((line) => `${line}\n`)
      for (const { at, to } of changes) lines[at] = to === '' ? '' : `${to} ${at}\n`
      return lines.join('')
    }
    fc.assert(
      fc.property(edits, edits, (one, other) => {
        const sides = [edited([]), edited(one), edited(other)] as const
        expect(mergeText(...sides)).toBe(byGit(...sides))
      }),
      { numRuns: 60 },
    )
  })
})
