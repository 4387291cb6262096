import { expect, test } from 'vitest'
import { buildFailures } from '../../../src/review/compare/build-failures.ts'
import { compareManifests } from '../../../src/review/compare/changes.ts'
import { type Files, kustomization, object, REPOSITORY_URL } from '../../support/manifests.ts'
import { resolve } from './compare.ts'

const GOOD = 'persistence:\n  enabled: true\n'
const BAD = 'persistence:\n  enabled: true: a\n'
const [K, A, V] = ['apps/kustomization.yaml', 'apps/a.yaml', 'values/v.yaml']

const release = object(
  'helm.toolkit.fluxcd.io/v2 HelmRelease',
  'web',
  '{ chart: { spec: { chart: web } }, valuesFrom: [{ kind: ConfigMap, name: v }] }',
)
const indented = (text: string): string => text.replaceAll(/^/gm, '      ')
const application = (helm: string, more = ''): string =>
  object(
    'argoproj.io/v1alpha1 Application',
    'web',
    `\n  sources:\n  - { repoURL: '${REPOSITORY_URL}', ref: own, ${more} }\n  - repoURL: https://charts.test\n    chart: web\n    helm:\n     ${helm}`,
  )

async function review(before: Files, after: Files) {
  const sides = { before: await resolve(before, 'argocd'), after: await resolve(after, 'argocd') }
  const { problems, warnings } = buildFailures([sides])
  const { losses } = compareManifests(sides.before, sides.after)
  return {
    places: problems.map(({ file, line }) => `${file}:${line}`),
    warnings: warnings.length,
    losses: losses.length,
  }
}

test.each<[string, (values: string) => Files, string]>([
  [
    'a generated ConfigMap',
    (values) => ({
      [K]: kustomization(['a.yaml'], 'configMapGenerator: [{ name: v, files: [values.yaml=v.yaml] }]'),
      [A]: release,
      'apps/v.yaml': values,
    }),
    'apps/v.yaml:2',
  ],
  [
    'a ConfigMap',
    (values) => ({
      [A]: release,
      'apps/v.yaml': `${object('ConfigMap', 'v')}data:\n  values.yaml: |\n${indented(values)}`,
    }),
    'apps/v.yaml:8',
  ],
  ['an Application', (values) => ({ [A]: application(`values: |\n${indented(values)}`) }), `${A}:12`],
  ['a referenced source', (values) => ({ [A]: application(`valueFiles: [$own/${V}]`), [V]: values }), `${V}:2`],
  ['helmCharts', (values) => ({ [K]: `helmCharts: [{ name: web, valuesFile: ../${V} }]`, [V]: values }), `${V}:2`],
])('invalid values in %s fail on their line, and are no deletion', async (_title, files, place) => {
  expect(await review(files(GOOD), files(BAD))).toEqual({ places: [place], warnings: 0, losses: 0 })
  expect((await review(files(BAD), files(`a: b\n${BAD}`))).places).toEqual([])
  for (const uncertain of [`${GOOD}\${MORE}\na: b\n`, `\0GITCRYPT\n${BAD}`, `${GOOD}---\n${BAD}`])
    expect((await review(files(GOOD), files(uncertain))).places).toEqual([])
})

test.each<[string, Files, readonly string[]]>([
  ['a referenced source', { [A]: application('valueFiles: [$own/values/w.yaml]') }, [`${A}:10`]],
  ['helmCharts', { [K]: 'helmCharts:\n- name: web\n  valuesFile: w.yaml' }, [`${K}:3`]],
  ['an optional file', { [A]: application('{ valueFiles: [$own/w.yaml], ignoreMissingValueFiles: true }') }, []],
  ['another branch', { [A]: application('valueFiles: [$own/w.yaml]', 'targetRevision: next') }, []],
  ['a plugin', { [A]: application('valueFiles: [$own/w.yaml]', 'plugin: {}') }, []],
  ['a pattern', { [A]: application("valueFiles: ['$own/values/*.yaml']") }, []],
  ["the chart's own repository", { [A]: application('valueFiles: [/w.yaml, w.yaml]') }, []],
  ['a chart that kustomize downloads', { [K]: 'helmCharts: [{ name: web, valuesFile: charts/web/w.yaml }]' }, []],
])('a missing file of values fails the check only if that is certain: %s', async (_title, files, places) => {
  expect((await review({ [V]: GOOD }, { [V]: GOOD, ...files })).places).toEqual(places)
})

const SOURCE = 'sourceRef: { kind: GitRepository, name: own }'
const flux = (kind: string, spec: string, source = ''): Files => ({
  [A]: object(kind, 'web', `{ ${spec} }`),
  'apps/source.yaml': object(
    'source.toolkit.fluxcd.io/v1 GitRepository',
    'own',
    `{ url: '${REPOSITORY_URL}', ${source} }`,
  ),
})
const sync = (more = '', source = ''): Files =>
  flux('kustomize.toolkit.fluxcd.io/v1 Kustomization', `path: ./web, ${SOURCE}, ${more}`, source)
const argo = (more = ''): Files => ({
  [A]: object(
    'argoproj.io/v1alpha1 Application',
    'web',
    `{ source: { repoURL: '${REPOSITORY_URL}', path: web, ${more} } }`,
  ),
})

test.each<[string, Files, number]>([
  ['a Kustomization', sync('', 'ref: { branch: main }'), 1],
  ['a HelmRelease', flux('helm.toolkit.fluxcd.io/v2 HelmRelease', `chart: { spec: { chart: ./web, ${SOURCE} } }`), 1],
  ['an Application', argo(), 1],
  ['a suspended Kustomization', sync('suspend: true'), 0],
  ['a tag', sync('', 'ref: { tag: v1 }'), 0],
  ['an included repository', sync('', 'include: [{ repository: { name: web } }]'), 0],
  ['another branch', argo('targetRevision: next'), 0],
])('a renamed directory fails the check only if that is certain: %s', async (_title, files, count) => {
  const chart = 'name: web'
  const { places } = await review({ ...files, 'web/Chart.yaml': chart }, { ...files, 'site/Chart.yaml': chart })
  expect(places.map((place) => place.split(':')[0])).toEqual(Array.from({ length: count }, () => A))
})

test('a misspelt field of helmCharts gets a note', async () => {
  const [before, after] = ['valuesFile', 'valueFile'].map((key) => ({
    [V]: GOOD,
    [K]: `helmCharts: [{ name: web, ${key}: ../${V} }]`,
  }))
  const { notes } = compareManifests(await resolve(before!), await resolve(after!))
  expect(notes).toContainEqual(expect.stringContaining('has no field `valueFile`'))
})
