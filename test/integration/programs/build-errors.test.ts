import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { parse, stringify } from 'yaml'
import { buildFailures } from '../../../src/review/compare/build-failures.ts'
import { compareManifests } from '../../../src/review/compare/changes.ts'
import { type Files, object } from '../../support/manifests.ts'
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

/** The same, with the features that a certain error does not cover. */
const RICH: Files = {
  ...FILES,
  [BASE]: `${FILES[BASE]}configMapGenerator:
  - name: env
    literals: [a=b, c=d]
`,
  'extra/kustomization.yaml': `apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
configMapGenerator:
  - name: env
    behavior: merge
    literals: [e=f]
`,
  [K]: `${FILES[K]}components:
  - ../extra
namespace: shop
labels:
  - pairs: { team: a }
images:
  - name: web
    newTag: "1.2"
replicas:
  - name: web
    count: 3
replacements:
  - source: { kind: ConfigMap, name: map, fieldPath: data.b }
    targets:
      - select: { kind: Deployment }
        fieldPaths: [spec.template.spec.containers.0.name]
`,
}

/** Argo CD runs kustomize with its default options, as `isAccepted` does. */
async function verdict(files: Files): Promise<'refused' | 'noted' | 'silent'> {
  const [before, after] = [await resolve(RICH, 'argocd'), await resolve(files, 'argocd')]
  if (buildFailures([{ before, after }]).problems.length > 0) return 'refused'
  return compareManifests(before, after).notes.length > 0 ? 'noted' : 'silent'
}

const TWINS = ['a', 'b'].map((namespace) => object('Service', 'twin', '{}', `namespace: ${namespace}`)).join('---\n')

const DOUBTFUL: readonly (readonly [string, Edit])[] = [
  ['a tag that is a number', [K, '"1.2"', '1.2']],
  ['a misspelt nested field', [K, 'newTag', 'newTog']],
  ['a mapping in place of a list', [K, '  - pairs', '    pairs']],
  ['an object without a name', [MAP, '  name: map', '  nome: map']],
  ['a component of another kind', ['extra/kustomization.yaml', 'v1alpha1\nkind: Component', 'v1beta1']],
  ['a component among the resources', [K, '  - map.yaml\n', '  - map.yaml\n  - ../extra\n']],
  ['a merge into nothing', [BASE, 'name: env', 'name: other']],
  ['a generator for an object that exists', [K, 'name: conf', 'name: map']],
  ['a literal without a value', [BASE, 'a=b', 'a']],
  ['a literal twice', [BASE, 'c=d', 'a=d']],
  ['replicas of an unknown workload', [K, 'name: web\n    count', 'name: wab\n    count']],
  ['a replacement without its source', [K, 'name: map, ', 'name: mop, ']],
  ['a replacement without its target field', [K, 'containers.0.name', 'containers.0.nome']],
  ['a missing transformer', [K, 'namespace: shop', 'transformers: [none.yaml]']],
  ['an unknown JSON patch operation', [K, '"replace"', '"change"']],
  ['a failing JSON patch test', [K, '"replace"', '"test"']],
  ['a patch in another namespace', ['apps/size.yaml', 'name: web', 'name: web\n  namespace: other']],
  ['a duplicate key in a patched object', [WEB, 'name: web # the server', 'name: web\n          a: b\n          a: c']],
  ['a duplicate key in a patch', ['apps/size.yaml', 'metadata:', 'metadata:\nmetadata:']],
  ['labels that are no mapping', [MAP, 'name: map', 'name: map\n  labels: a']],
  ['a replacement with an empty source', [MAP, 'b: c', 'b: {}']],
  ['a file outside the directory', [K, '[a.conf]', '[../base/web.yaml]']],
  ['two objects that a namespace unites', [MAP, 'b: c\n', `b: c\n---\n${TWINS}`]],
]

test.each(DOUBTFUL)('%s is at least noted, and kustomize refuses it', async (_title, edit) => {
  const files = edited(RICH, edit)
  expect([isAccepted(files), await verdict(files)]).toEqual([false, expect.stringMatching(/refused|noted/)])
})

test('Flux may read a file outside the directory', async () => {
  expect((await resolve(edited(RICH, [K, '[a.conf]', '[../base/web.yaml]']))).doubts).toEqual([])
})

type Mutation = (files: Files) => Files

const yamlFile = fc.constantFrom(...Object.keys(RICH).filter((file) => file.endsWith('.yaml')))
const position = fc.noBias(fc.nat(999))

const inFile = <T>(choice: fc.Arbitrary<T>, change: (text: string, at: number, chosen: T) => string) =>
  fc.tuple(yamlFile, position, choice).map(([file, at, chosen]): Mutation => (files) => ({
    ...files,
    [file]: change(files[file] ?? '', at, chosen),
  }))

const knownEdit = fc.constantFrom(...TRICKY, ...[...REFUSED, ...DOUBTFUL].map(([, edit]) => edit)).map(
  (edit): Mutation =>
    (files) =>
      edit[0] in files ? edited(files, edit) : files,
)

const typo = inFile(
  fc.tuple(fc.nat(2), fc.constantFrom('', '\n', ': ', '- ', ' #', ...' \t:-"\'[]{},&*!|>?%@\\x'.split(''))),
  (text, position, [removed, inserted]) => {
    const at = position % (text.length || 1)
    return text.slice(0, at) + inserted + text.slice(at + removed)
  },
)

const lineEdit = inFile(
  fc.constantFrom<(line: string) => readonly string[]>(
    () => [],
    (line) => [line, line],
    (line) => [`  ${line}`],
    (line) => [line.replace(/^ {2}/, '')],
    (line) => ['---', line],
  ),
  (text, position, edit) =>
    text
      .split('\n')
      .flatMap((line, at, all) => (at === position % all.length ? edit(line) : line))
      .join('\n'),
)

/** Replaces one value of a document that is valid YAML. */
const valueEdit = inFile(
  fc.constantFrom<(value: unknown) => unknown>(
    ...[undefined, null, 'other', 7, true, [], {}].map((replacement) => () => replacement),
    (value) => [value],
    (value) => ({ name: value }),
  ),
  (text, position, edit) => {
    const places = (holder: unknown): (readonly [Record<string, unknown>, string])[] =>
      typeof holder === 'object' && holder !== null
        ? Object.entries(holder).flatMap(([key, value]) => [
            [holder as Record<string, unknown>, key] as const,
            ...places(value),
          ])
        : []
    try {
      const document: unknown = parse(text, { logLevel: 'error' })
      const all = places(document)
      const [holder, key] = all[position % all.length]!
      holder[key] = edit(holder[key])
      return stringify(document)
    } catch {
      return text
    }
  },
)

const fileEdit = fc.tuple(fc.constantFrom(...Object.keys(RICH).filter((file) => file !== K)), fc.boolean()).map(
  ([file, isEmptied]): Mutation =>
    (files) =>
      isEmptied
        ? { ...files, [file]: '' }
        : Object.fromEntries(Object.entries(files).filter(([path]) => path !== file)),
)

const mutation = fc.oneof(...[knownEdit, typo, lineEdit, valueEdit].map((arbitrary) => ({ arbitrary, weight: 5 })), {
  arbitrary: fileEdit,
  weight: 1,
})

test(
  'what kustomize accepts is never refused, and what it refuses is at least noted',
  { timeout: 600_000 },
  async () => {
    expect([isAccepted(RICH), await resolve(RICH, 'argocd')]).toMatchObject([true, { errors: [], doubts: [] }])
    const repositories = fc
      .array(mutation, { minLength: 1, maxLength: 2 })
      .map((mutations) => mutations.reduce((files, mutate) => mutate(files), RICH))
    const property = fc.asyncProperty(repositories, async (files) => {
      const found = await verdict(files)
      // A note is right either way, which saves running kustomize.
      expect(found).toBe(found === 'noted' ? found : isAccepted(files) ? 'silent' : 'refused')
    })
    await fc.assert(property, { numRuns: ALL ? 1_500 : 60 })
  },
)
