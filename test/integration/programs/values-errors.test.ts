// Compares what the review and a preview say of a file of values with what real helm and kustomize do.
import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { withRendered } from '../../../src/core/gitops/rendered-review.ts'
import { releasesOf } from '../../../src/review/releases.ts'
import { reviewManifests } from '../../../src/review/review-manifests.ts'
import { type Files, object, REPOSITORY_URL } from '../../support/manifests.ts'
import { ALL } from '../../support/wide-run.ts'
import { homeSpec } from '../../unit/app/harness.ts'
import { resolve } from '../../unit/review/compare.ts'
import { previewer } from './previewer.ts'
import { program } from './program.ts'

const { preview } = previewer()
const helm = program('helm')

const FILE = 'web/home.yaml'
const VALUES = `server:
  host: "web.example" # public
  port: 8080
labels: &labels
  app: web
podLabels: *labels
persistence:
  enabled: true
args: ['-a', b]
env:
  - name: TZ
    value: UTC
motd: |
  hello
`
const chartIn = (directory: string, template: string): Files => ({
  [`${directory}/Chart.yaml`]: 'apiVersion: v2\nname: web\nversion: 1.0.0\n',
  [`${directory}/values.yaml`]: 'default: 1\n',
  [`${directory}/templates/map.yaml`]: `${object('ConfigMap', 'web')}data:\n${template}`,
})
const REPOSITORY: Files = {
  'clusters/home/cluster.yaml': homeSpec().replace('engine: flux', 'engine: argocd'),
  'clusters/home/apps/web.yaml': object(
    'argoproj.io/v1alpha1 Application',
    'web',
    `{ source: { repoURL: '${REPOSITORY_URL}', path: web, helm: { valueFiles: [home.yaml] } } }`,
  ),
  ...chartIn(
    'web',
    `  host: {{ required "no host" .Values.server.host | quote }}
  app: {{ .Values.podLabels.app | upper | quote }}
  env: "{{ range .Values.env }}{{ .name | b64enc }}{{ end }}"
`,
  ),
  [FILE]: VALUES,
}

/** The output of a program that runs in a copy of some files, or `undefined` if it refuses them. */
function run(files: Files, binary: string, ...args: readonly string[]): string | undefined {
  using root = mkdtempDisposableSync(join(tmpdir(), 'slipway-values-'))
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(join(root.path, dirname(path)), { recursive: true })
    writeFileSync(join(root.path, path), text)
  }
  const env = { HOME: root.path, KUBECONFIG: '/dev/null' }
  const { status, stdout, error } = spawnSync(binary, args, { cwd: root.path, env, encoding: 'utf8' })
  if (error !== undefined) throw error
  return status === 0 ? stdout : undefined
}

const isAccepted = (values: string): boolean =>
  run({ ...REPOSITORY, [FILE]: values }, helm, 'template', 'web', './web', '--values', FILE) !== undefined

async function judge(values: string) {
  const { result, guesses, change } = await preview(REPOSITORY, { [FILE]: values })
  const [guessed = { cluster: 'home', losses: [], objects: [], notes: [] }] = await reviewManifests(change)
  const { problems = [], losses } = withRendered(guessed, guesses, result.releases).review
  const isNoted = result.releases.some(({ problem, notes }) => problem !== undefined || notes.length > 0)
  return { places: problems.map(({ file, line }) => `${file}:${line}`), losses, isNoted }
}

type Edit = readonly [from: string, to: string]

const REFUSED: readonly (readonly [string, Edit, string])[] = [
  ['invalid YAML', ['port: 8080', 'port: 80: 80'], `${FILE}:3`],
  ['a template action without quotes', ['8080', '{{ .Values.port }}'], `${FILE}:3`],
  ['a tab', ['  enabled', '\tenabled'], `${FILE}:8`],
  ['a broken anchor', ['&labels', '&label'], `${FILE}:6`],
  ['a list in place of a mapping', [VALUES, '# values\n- a\n'], `${FILE}:2`],
  ['a misspelt key that a template requires', ['host:', 'hots:'], 'clusters/home/apps/web.yaml:1'],
]

test.each(REFUSED)('%s fails the check as helm does, and is no deletion', async (_title, [from, to], place) => {
  const values = VALUES.replace(from, to)
  expect(isAccepted(values)).toBe(false)
  expect(await judge(values)).toMatchObject({ places: [place], losses: [] })
})

/** Edits that look like mistakes, or that helm reads in its own way. */
const TRICKY: readonly Edit[] = [
  ['port: 8080', 'port: 8080\n  port: 80'],
  ['port: 8080', 'port: .inf'],
  ['port: 8080', '~: 8080'],
  ['port: 8080', "port: '{{ port }}'"],
  ['port: 8080', 'port: !!int a'],
  ['app: web', 'app: no'],
  ['app: web', 'app: 0755'],
  ["['-a', b]", "['-a',\nb]"],
  ['podLabels: *labels', 'podLabels: { <<: *labels }'],
  ['podLabels: *labels', 'podLabels: { <<: a, app: b }'],
  ['labels:', '---\nlabels:'],
  ['server:', '---\nserver:'],
  ['hello\n', 'hello\n---\n'],
  ['hello\n', 'hello\n---\n- a\n'],
]

const mutation: fc.Arbitrary<(text: string) => string> = fc.oneof(
  fc.constantFrom(...TRICKY).map(
    ([from, to]) =>
      (text: string) =>
        text.replace(from, to),
  ),
  {
    weight: 3,
    arbitrary: fc
      .tuple(
        fc.noBias(fc.nat(VALUES.length)),
        fc.nat(2),
        fc.constantFrom('', '\n', ': ', '- ', ' #', ...' \t:-"\'[]{},&*!|>?%@\\'.split('')),
      )
      .map(
        ([at, removed, inserted]) =>
          (text: string) =>
            text.slice(0, at) + inserted + text.slice(at + removed),
      ),
  },
)

test('what helm accepts is never refused, and what it refuses is refused or noted', { timeout: 900_000 }, async () => {
  expect(isAccepted(VALUES)).toBe(true)
  const mutated = fc
    .array(mutation, { minLength: 1, maxLength: 2 })
    .map((mutations) => mutations.reduce((text, mutate) => mutate(text), VALUES))
  const property = fc.asyncProperty(mutated, async (values) => {
    const { places, isNoted } = await judge(values)
    const verdict = places.length > 0 ? 'refused' : isNoted ? 'noted' : 'passed'
    expect(verdict).not.toBe(isAccepted(values) ? 'refused' : 'passed')
  })
  await fc.assert(property, { seed: 1, numRuns: ALL ? 600 : 10 })
})

test.each<[string, string, boolean]>([
  [
    'valuesFile: v.yaml, valuesInline: { a: { c: 3 }, list: [{ name: y }] }',
    'a: { b: 1, c: 2 }\nlist: [{ name: x }]',
    true,
  ],
  ['valuesFile: v.yaml, valuesInline: { a: 2, b: 2 }, valuesMerge: merge', 'a: 1', true],
  ['valuesFile: v.yaml, valuesInline: { b: 2 }, valuesMerge: replace', 'a: 1', true],
  ['additionalValuesFiles: [v.yaml], valuesInline: { a: 2 }', 'a: no', true],
  ['valuesFile: v.yaml, valuesInline: { b: 2 }', 'a: no', false],
  ['valuesInline: { default: 2 }, valuesMerge: merge', '', false],
  ['valuesFile: v.yaml, valuesInline: { default: null }', 'default: 2', false],
])('helmCharts with %s is exact only if kustomize gives helm the same values', async (fields, values, isExact) => {
  const files = {
    ...chartIn('apps/charts/web', '  values: {{ toJson .Values | b64enc }}\n'),
    'apps/kustomization.yaml': `helmCharts: [{ name: web, releaseName: web, namespace: www, ${fields} }]`,
    'apps/v.yaml': values,
  }
  const [release] = releasesOf(await resolve(files, 'argocd'))
  expect(release).toMatchObject({ source: { path: 'apps/charts/web' }, skipped: isExact ? [] : ['valuesInline'] })
  const outputs = [
    run(files, program('kustomize'), 'build', '--enable-helm', `--helm-command=${helm}`, 'apps'),
    run(
      { ...files, 'v.json': JSON.stringify(release!.values) },
      helm,
      'template',
      'apps/charts/web',
      '--values=v.json',
    ),
  ]
  const [theirs, ours] = outputs.map((text): unknown => JSON.parse(atob(/values: (.*)/.exec(text!)![1]!)))
  expect(isDeepStrictEqual(theirs, ours)).toBe(isExact)
})
