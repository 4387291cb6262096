import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { buildFailures } from '../../../src/review/compare/build-failures.ts'
import type { Files } from '../../support/manifests.ts'
import { ALL } from '../../support/wide-run.ts'
import { resolve } from '../../unit/review/compare.ts'
import { program } from './program.ts'

const kustomize = program('kustomize')

const [K, BASE, WEB, MAP] = ['apps/kustomization.yaml', 'base/kustomization.yaml', 'base/web.yaml', 'apps/map.yaml']
const FILES: Files = {
  [BASE]: 'resources:\n  - web.yaml\nnamePrefix: my-\n',
  [WEB]: `apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  labels: &labels
    app: "web"
spec:
  selector: { matchLabels: *labels }
  template:
    spec:
      containers:
        - name: web # the server
          args: ['-a', b]
`,
  [MAP]: 'apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: map\ndata:\n  a: |\n    text\n  b: c\n',
  'apps/size.yaml': 'apiVersion: apps/v1\nkind: Deployment\nmetadata:\n  name: web\nspec:\n  replicas: 2\n',
  'apps/a.conf': 'a\n',
  [K]: `resources:
  - ../base
  - map.yaml
configMapGenerator:
  - name: conf
    files: [a.conf]
patches:
  - target: { kind: Deployment }
    patch: '[{ "op": "replace", "path": "/spec/template/spec/containers/0/name", "value": "x" }]'
  - path: size.yaml
`,
}

type Edit = readonly [file: string, from: string, to: string]
const edited = (files: Files, [file, from, to]: Edit): Files => ({ ...files, [file]: files[file]!.replace(from, to) })

function isAccepted(files: Files): boolean {
  using root = mkdtempDisposableSync(join(tmpdir(), 'slipway-kustomize-'))
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(join(root.path, dirname(path)), { recursive: true })
    writeFileSync(join(root.path, path), text)
  }
  const { status, error } = spawnSync(kustomize, ['build', join(root.path, 'apps')])
  if (error !== undefined) throw error
  return status === 0
}

async function failures(files: Files, base = FILES) {
  const { problems, warnings } = buildFailures([{ before: await resolve(base), after: await resolve(files) }])
  const places = (found: typeof problems) => found.map(({ file, line }) => `${file}:${line}`)
  return { problems: places(problems), warnings: places(warnings) }
}

const REFUSED: readonly (readonly [string, Edit, string])[] = [
  ['a missing resource', [K, 'map.yaml', 'mop.yaml'], `${K}:3`],
  ['invalid YAML', [MAP, 'b: c', 'b: c: d'], `${MAP}:8`],
  ['a broken anchor', [WEB, '&labels', '&label'], `${WEB}:8`],
  ['a file that is listed twice', [K, '  - map.yaml\n', '  - map.yaml\n  - map.yaml\n'], `${K}:4`],
  ['the same object twice', [MAP, 'b: c\n', `b: c\n---\n${FILES[MAP]}`], `${MAP}:10`],
  ['a bad JSON patch path', [K, 'containers/0', 'containers/1'], `${K}:9`],
  ['a duplicate key', [MAP, 'b: c', 'a: c'], `${MAP}:8`],
  ['a missing generator file', [K, 'a.conf', 'b.conf'], `${K}:6`],
  ['a patch without its object', ['apps/size.yaml', 'web', 'wab'], `${K}:10`],
  ['a JSON patch without a target', [K, 'target: { kind: Deployment }\n    ', ''], `${K}:8`],
  ['a misspelt field', [BASE, 'namePrefix', 'namePrefx'], `${BASE}:3`],
]

test.each(REFUSED)('%s fails on its line, as kustomize does', async (_title, edit, place) => {
  const files = edited(FILES, edit)
  expect(isAccepted(files)).toBe(false)
  expect((await failures(files)).problems).toEqual([place])
})

test('a further error in a broken directory is a warning', async () => {
  const broken = edited(FILES, [K, 'a.conf', 'b.conf'])
  expect(await failures(edited(broken, [MAP, 'b: c', 'a: c']), broken)).toEqual({
    problems: [],
    warnings: [`${MAP}:8`],
  })
})

/** Edits that look like mistakes, or that can make up for one. */
const TRICKY: readonly Edit[] = [
  [BASE, 'namePrefix', 'NAMEPREFIX'],
  [BASE, 'namePrefix: my-', 'namespace: a\nnamespace: b'],
  [BASE, 'resources', 'commonAnnotations: { a: b }\nlabels: [{ pairs: { a: b }, includeTemplates: true }]\nresources'],
  [BASE, 'resources', 'replicas: [{ name: web, count: 3 }]\nresources'],
  [K, 'containers/0/name', 'containers/0/other'],
  [K, 'containers/0', 'containers/-1'],
  [K, '/spec/template/spec/containers/0/name', '/metadata/annotations/a'],
  [K, '/spec/template/spec/containers/0/name', '/spec/template/metadata/a'],
  [K, '/spec/template/spec/containers/0/name', '/spec/replicas'],
  [K, '"replace"', '"remove"'],
  [K, '"replace"', '"add"'],
  [K, 'kind: Deployment', 'kind: Job'],
  [K, '- path: size.yaml', '- { path: size.yaml, target: { name: none } }'],
  [K, '[a.conf]', '[key=./a.conf]'],
  ['apps/size.yaml', 'name: web', 'name: my-web'],
  [WEB, "['-a', b]", "['-a',\n b]"],
  [WEB, 'name: web # the server', 'name: web\n          name: web'],
  [MAP, 'b: c\n', `b: c\n---\n${FILES[MAP]!.replace('name: map', 'name: map\n  namespace: a')}`],
  [MAP, 'b: c', '<<: { b: c }\n  b: d'],
]

type Mutation = (files: Files) => Files

const mutation: fc.Arbitrary<Mutation> = fc.oneof(
  fc.constantFrom(...TRICKY, ...REFUSED.map(([, edit]) => edit)).map(
    (edit): Mutation =>
      (files) =>
        edited(files, edit),
  ),
  fc
    .tuple(
      fc.constantFrom(...Object.keys(FILES).filter((file) => file.endsWith('.yaml'))),
      fc.noBias(fc.nat(999)),
      fc.nat(2),
      fc.constantFrom('', '\n', ': ', '- ', ' #', ...' \t:-"\'[]{},&*!|>?%@\\'.split('')),
    )
    .map(([file, position, removed, inserted]): Mutation => (files) => {
      const [text, at] = [files[file]!, position % files[file]!.length]
      return { ...files, [file]: text.slice(0, at) + inserted + text.slice(at + removed) }
    }),
)

test('what kustomize accepts is never refused', { timeout: 600_000 }, async () => {
  expect([isAccepted(FILES), (await resolve(FILES)).errors]).toEqual([true, []])
  const repositories = fc
    .array(mutation, { minLength: 1, maxLength: 2 })
    .map((mutations) => mutations.reduce((files, mutate) => mutate(files), FILES))
  const property = fc.asyncProperty(repositories, async (files) => {
    const { problems } = await failures(files)
    expect(problems.length > 0 && isAccepted(files) ? problems : []).toEqual([])
  })
  await fc.assert(property, { seed: 1, numRuns: ALL ? 1_500 : 40 })
})
