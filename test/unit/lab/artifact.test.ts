import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { ALL_SUPPLIES, LEAST_SUPPLIES } from '../../../lab/artifacts/catalog.ts'
import { ensureSupplies, inOrder, leftOver, supplyId, supplyStates, type Supply } from '../../../lab/artifacts/artifact.ts'

let kept: string
beforeEach(() => {
  kept = mkdtempSync(join(tmpdir(), 'lab-supplies-'))
})
afterEach(() => rmSync(kept, { recursive: true, force: true }))

/** Writes its own name, and counts how often. */
function supply(name: string, more: Partial<Supply> = {}): Supply & { readonly builds: () => number } {
  let builds = 0
  return {
    name,
    version: '1.0.0',
    build: async (folder) => {
      builds += 1
      await new Promise((resolve) => setTimeout(resolve, 20))
      writeFileSync(join(folder, name), `${builds}`)
    },
    ...more,
    builds: () => builds,
  }
}
const states = (supplies: readonly Supply[]) =>
  supplyStates(kept, supplies).map(({ supply: one, state }) => `${one.name} ${state}`)

describe.skipIf(process.platform !== 'linux')('supplies', () => {
  test('each is built once, behind what it needs, and then kept', async () => {
    const library = supply('library')
    const program = supply('program', {
      needs: [library],
      build: async (folder, folderOf) =>
        writeFileSync(join(folder, 'program'), `with ${readFileSync(join(folderOf(library), 'library'), 'utf8')}`),
    })
    expect(states([program, library])).toEqual(['program missing', 'library missing'])
    await ensureSupplies(kept, [program, library])
    await ensureSupplies(kept, [program, library])
    expect(states([program, library])).toEqual(['program there', 'library there'])
    expect(library.builds()).toBe(1)
    expect(readFileSync(join(kept, 'supplies/program-1.0.0/program'), 'utf8')).toBe('with 1')
  })

  test('two at once build it once', async () => {
    const one = supply('one')
    await Promise.all([ensureSupplies(kept, [one]), ensureSupplies(kept, [one])])
    expect(one.builds()).toBe(1)
  })

  test('a build that fails leaves nothing, says why, and is tried again', async () => {
    let broken = true
    const one = supply('one', {
      build: async (folder) => {
        writeFileSync(join(folder, 'half'), '')
        if (broken) throw new Error('no space left on device')
      },
    })
    await expect(ensureSupplies(kept, [one])).rejects.toThrow('one-1.0.0: no space left on device')
    expect(readdirSync(join(kept, 'supplies'))).toEqual(['one-1.0.0.lock'])
    broken = false
    await ensureSupplies(kept, [one])
    expect(states([one])).toEqual(['one there'])
  })

  test('what was left by a killed build is thrown away', async () => {
    const one = supply('one')
    await ensureSupplies(kept, [])
    const half = join(kept, 'supplies/one-1.0.0.making')
    mkdirSync(half, { recursive: true })
    writeFileSync(join(half, 'half'), '')
    expect(states([one])).toEqual(['one missing'])
    await ensureSupplies(kept, [one])
    expect(readdirSync(join(kept, 'supplies/one-1.0.0'))).toEqual(['one'])
  })

  test('what a registry refuses is remembered by name, and so is what needs it; the others are built', async () => {
    const refused = supply('refused', {
      build: () =>
        Promise.reject(
          new Error('m@v1: reading https://proxy/m: 403 Forbidden: This module version is not available.'),
        ),
    })
    const above = supply('above', { needs: [refused] })
    const other = supply('other')
    const lines: string[] = []
    const all = await ensureSupplies(kept, [above, other], (line) => lines.push(line))
    expect(all.map(({ supply: one, state }) => `${one.name} ${state}`)).toEqual(['above refused', 'other there'])
    expect(all[0]?.why).toContain('refused-1.0.0')
    expect(states([refused])).toEqual(['refused refused'])
    expect(lines.filter((line) => line.includes('refused: ')).length).toBe(2)
    expect(above.builds()).toBe(0)
  })

  test('another revision of our own source is another build; the earlier one is left over', async () => {
    await ensureSupplies(kept, [supply('one', { revision: 'a' })])
    await ensureSupplies(kept, [supply('one', { revision: 'b' })])
    expect(existsSync(join(kept, 'supplies/one-1.0.0-a'))).toBe(true)
    expect(leftOver(kept, [supply('one', { revision: 'b' })])).toEqual(['one-1.0.0-a', 'one-1.0.0-a.lock'])
  })

  test('the catalogue names each once, and the least of it is part of all', () => {
    const all = inOrder(ALL_SUPPLIES).map(supplyId)
    expect(new Set(all).size).toBe(all.length)
    expect(all).toEqual(expect.arrayContaining(inOrder(LEAST_SUPPLIES).map(supplyId)))
  })
})
