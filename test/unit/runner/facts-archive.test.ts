import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { factsArchive } from '../../../runner/state/facts-archive.ts'
import { fileKeystore } from '../../../runner/state/keystore.ts'
import { noFacts } from '../../../src/core/model/facts.ts'

test('facts are given back for the cluster of which they were kept, and for no other', () => {
  const folder = mkdtempSync(join(tmpdir(), 'slipway-facts-'))
  try {
    const archive = factsArchive(fileKeystore(folder))
    const hash = archive.save('77', noFacts('home'))
    expect(archive.byHash('77', 'home', hash)).toEqual(noFacts('home'))
    expect(archive.byHash('77', 'lab', hash)).toBeUndefined()
    expect(archive.byHash('78', 'home', hash)).toBeUndefined()
    expect(archive.byHash('77', 'home', '../../key')).toBeUndefined()
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
})

test('a damaged index keeps nobody from asking for work, and the next look makes it anew', () => {
  const folder = mkdtempSync(join(tmpdir(), 'slipway-facts-'))
  try {
    const keys = fileKeystore(folder)
    const archive = factsArchive(keys)
    for (const damaged of ['', '{"77/home":["a', '[]', '{"77/home":1}']) {
      keys.write('facts/index.json', damaged)
      expect(archive.newest()).toEqual({})
      const hash = archive.save('77', noFacts('home'))
      expect(archive.newest()).toEqual({ '77/home': hash })
    }
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
})
