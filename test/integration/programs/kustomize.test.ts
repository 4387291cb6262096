import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, test } from 'vitest'
import { parseAllDocuments } from 'yaml'
import { blueprint } from '../../../src/blueprint/blueprint.ts'
import { CLUSTERS } from '../../unit/renderers/sample.ts'
import { program } from './program.ts'

const kustomize = program('kustomize')
const CASES = (['flux', 'argocd'] as const).flatMap((engine) => CLUSTERS.map((cluster) => ({ engine, ...cluster })))

test.each(CASES)('kustomize builds the local kustomizations of $engine with $cluster', ({ engine, specFor }) => {
  const { bundle } = blueprint(specFor(engine))
  using root = mkdtempDisposableSync(join(tmpdir(), 'slipway-kustomize-'))
  for (const [path, text] of bundle) {
    mkdirSync(join(root.path, dirname(path)), { recursive: true })
    writeFileSync(join(root.path, path), text)
  }
  // Kustomizations that name a URL are left out, because kustomize would download it.
  const local = [...bundle].filter(([path, text]) => path.endsWith('/kustomization.yaml') && !text.includes('://'))
  expect(local).not.toEqual([])
  for (const [path] of local) {
    const built = execFileSync(kustomize, ['build', join(root.path, dirname(path))], { encoding: 'utf8' })
    expect(parseAllDocuments(built), `objects built from ${path}`).not.toHaveLength(0)
  }
})
