import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { factsArchive } from '../../../runner/state/facts-archive.ts'
import { fileKeystore } from '../../../runner/state/keystore.ts'
import { noFacts } from '../../../src/core/model/facts.ts'

test('returns facts only for the cluster that they were saved for', () => {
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

test('a corrupt index does not block polling and is rebuilt by the next save', () => {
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
