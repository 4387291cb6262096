import { expect, test } from 'vitest'
import { parse } from 'yaml'
import type { Fields } from '../../../src/core/base/records.ts'
import { asOutdated, withRendered } from '../../../src/core/gitops/rendered-review.ts'
import type { ChartRelease } from '../../../src/core/model/previews/chart-release.ts'
import { PREVIEW_LIMITS, type PreviewedRelease } from '../../../src/core/model/previews/preview.ts'
import type { EngineName } from '../../../src/core/spec/cluster-spec.ts'
import { previewScope } from '../../../src/review/preview-scope.ts'
import { compareRendered, notRendered } from '../../../src/review/rendered-release.ts'
import { localChart, localHelmRelease } from '../../support/local-chart.ts'
import {
  claim,
  deployment,
  type Files,
  importedSpec,
  kustomization,
  object,
  REPOSITORY_URL,
  repositoryOf,
} from '../../support/manifests.ts'
import { homeSpec } from '../app/harness.ts'
import { compare as compareFiles } from './compare.ts'

const APPS = 'clusters/home/apps'
const SPEC = 'clusters/home/cluster.yaml'

async function scopeOf(files: Files, edits: Files) {
  const before = { [SPEC]: homeSpec(), ...files }
  const repository = { sshUrl: REPOSITORY_URL, branch: 'main', knownHosts: [] }
  const change = { before: repositoryOf(before), after: repositoryOf({ ...before, ...edits }), repository }
  return (await previewScope(change, 'home'))!
}

const { releases } = await scopeOf(
  { [`${APPS}/photos.yaml`]: localHelmRelease('chart'), ...localChart('chart') },
  localChart('chart', { image: 'v2' }),
)

function compare(
  before: readonly string[],
  after: readonly string[],
  { engine = 'flux', ...fields }: Partial<ChartRelease> & { readonly engine?: EngineName } = {},
) {
  const scoped = releases[0]!
  const installedByHelm = engine !== 'argocd'
  const objects = (texts: readonly string[]) => texts.map((text) => parse(text) as Fields)
  return compareRendered(
    engine,
    {
      ...scoped,
      before: { ...scoped.before!, installedByHelm },
      after: { ...scoped.after, installedByHelm, ...fields },
    },
    { before: objects(before), after: objects(after), versions: {}, unstable: new Set() },
  )
}

const KEEP = 'annotations: { helm.sh/resource-policy: keep }'
const statefulSet = (name: string, template: string, more = ''): string =>
  object('apps/v1 StatefulSet', name, `{ volumeClaimTemplates: [{ metadata: { name: ${template} } }], ${more} }`)
const prometheus = (spec: string): string => object('monitoring.coreos.com/v1 Prometheus', 'main', spec)
const DELETES = 'persistentVolumeClaimRetentionPolicy: { whenDeleted: Delete }'

test.each<[string, string[], string[], string[], EngineName?]>([
  ['a renamed claim', [claim('a')], [claim('b')], ['a']],
  ['a resized claim', [claim('a')], [claim('a', '', '1Ti')], []],
  ['a removed Deployment', [deployment()], [], []],
  ['a removed CRD', [object('apiextensions.k8s.io/v1 CustomResourceDefinition', 'a')], [], ['a']],
  ["a hook's claim", [claim('a', 'annotations: { helm.sh/hook: pre-install }')], [], []],
  ['a claim that Helm keeps', [claim('a', KEEP)], [], []],
  ['a claim that only its successor marks', [claim('a')], [claim('b', KEEP)], ['a']],
  ["a claim with Helm's mark under Argo CD", [claim('a', KEEP)], [], ['a'], 'argocd'],
  [
    "a claim with Argo CD's mark",
    [claim('a', 'annotations: { argocd.argoproj.io/sync-options: Prune=false }')],
    [],
    [],
    'argocd',
  ],
  ['a renamed claim template', [statefulSet('db', 'data')], [statefulSet('db', 'disk')], ['maybe db']],
  ['a renamed StatefulSet', [statefulSet('db', 'data')], [statefulSet('pg', 'data')], ['maybe db']],
  ['a StatefulSet that deletes its claims', [statefulSet('db', 'data', DELETES)], [], ['db']],
  ['a StatefulSet that stops deleting them', [statefulSet('db', 'data', DELETES)], [statefulSet('db', 'data')], []],
  ["an operator's storage", [prometheus('{ storage: { size: 1Gi } }')], [prometheus('{}')], ['maybe main']],
])('judges %s', (_, before, after, expected, engine = 'flux') => {
  const { losses } = compare(before, after, { engine }).release
  expect(losses.map(({ certain, name }) => `${certain ? '' : 'maybe '}${name}`)).toEqual(expected)
})

test('says that the successor of a kept claim starts empty', () => {
  expect(compare([claim('a', KEEP)], [claim('b')]).release.notes).toEqual([
    expect.stringMatching(/`a` is kept.*`b`.*empty/),
  ])
})

test('counts the losses beyond the limit in one more loss', () => {
  const claims = Array.from({ length: PREVIEW_LIMITS.losses + 1 }, (_, index) => claim(`c-${index}`))
  const { losses } = compare(claims, []).release
  expect(losses).toHaveLength(PREVIEW_LIMITS.losses)
  expect(losses.at(-1)).toMatchObject({ kind: 'Helm release', detail: expect.stringContaining('`c-10`') })
})

test.each<[Partial<ChartRelease>, boolean, boolean]>([
  [{}, true, false],
  [{ unknownValues: ['Secret default/values'] }, false, true],
  [{ unknownValues: ['${DOMAIN}'] }, false, true],
  [{ skipped: ['postRenderers'] }, false, true],
  [{ chart: 'other' }, false, false],
])('a release with %j is exact: %s, and approximate for a dry run: %s', (fields, isExact, approximate) => {
  expect(compare([], [deployment()], fields)).toMatchObject({ release: { isExact }, changed: [{ approximate }] })
})

test('masks a value that came from a Secret', () => {
  const map = (value: string): string => object('ConfigMap', 'a', `{ url: ${value} }`)
  const { differences } = compare([map('none')], [map('x-hunter22-x')], { secrets: ['hunter22'] })
  expect(differences).toMatchObject([{ fields: [{ masked: 'secret' }] }])
})

test.each([
  ['', false],
  ['commonLabels: { app: web }', false],
  ['namePrefix: my-', true],
])('the scope has only the changed object, and with "%s" it is approximate: %s', async (fields, approximate) => {
  const files = {
    [`${APPS}/kustomization.yaml`]: kustomization(['web.yaml', 'pvc.yaml'], fields),
    [`${APPS}/web.yaml`]: deployment(),
    [`${APPS}/pvc.yaml`]: claim(),
  }
  const { objects } = await scopeOf(files, { [`${APPS}/web.yaml`]: deployment('web', 2) })
  expect(objects).toMatchObject([{ base: { spec: { replicas: 1 } }, head: { spec: { replicas: 2 } }, approximate }])
})

test('a generated ConfigMap is approximate for a dry run', async () => {
  const files = { [`${APPS}/kustomization.yaml`]: 'configMapGenerator: [{ name: a, files: [a.conf] }]' }
  const { objects } = await scopeOf({ ...files, [`${APPS}/a.conf`]: '1' }, { [`${APPS}/a.conf`]: '2' })
  expect(objects).toMatchObject([{ approximate: true }])
})

const NO_REVIEW = { cluster: 'home', losses: [], objects: [], notes: [] }

test('the approval of one rendered loss does not cover another claim, or another size', () => {
  const fingerprints = [claim('a'), claim('b'), claim('a', '', '1Ti')].map(
    (lost) => withRendered(NO_REVIEW, releases, [compare([lost], []).release]).review.losses[0]?.fingerprint,
  )
  expect(new Set(fingerprints).size).toBe(3)
})

test.each([true, false])('a render that finds a loss replaces the guess only if it is exact: %s', (isExact) => {
  const guessed = { kind: 'HelmRelease', name: 'photos', certain: false, detail: '', file: '', fingerprint: 'guess' }
  const guess = { ...releases[0]!, losses: [{ fingerprint: 'guess' }] }
  const release = { ...compare([claim('a')], []).release, isExact }
  const { review } = withRendered({ ...NO_REVIEW, losses: [guessed] }, [guess], [release])
  expect(review.losses.map(({ name }) => name)).toEqual(isExact ? ['a'] : ['a', 'photos'])
})

test('releases with storage come first, and need approval if a limit leaves them out', async () => {
  const apps = (version: string, values: Files): Files =>
    Object.fromEntries(
      Object.entries(values).map(([name, own]) => [
        `${APPS}/${name}.yaml`,
        object(
          'helm.toolkit.fluxcd.io/v2 HelmRelease',
          name,
          `{ chart: { spec: { chart: shared, version: ${version} } }, values: ${own} }`,
        ),
      ]),
    )
  const values = { bare: '{ controllers: {} }', maybe: '{}', wiki: '{ persistence: { enabled: true } }' }
  const bump = async (version: string) =>
    (await scopeOf(apps('1.0.0', values), apps(version, { ...values, added: values.wiki }))).releases
  const scoped = await bump('2.0.0')
  expect(scoped.map(({ after }) => after.name)).toEqual(['wiki', 'maybe', 'bare', 'added'])

  const lossesOf = (...args: [typeof scoped, PreviewedRelease[], boolean]) =>
    withRendered(NO_REVIEW, ...args).review.losses
  const wiki = notRendered(scoped[0]!, undefined).release
  expect(lossesOf(scoped, [], false)).toEqual([])
  expect(lossesOf(scoped, [wiki], true)).toMatchObject([{ name: 'default/maybe', certain: false }])
  expect(lossesOf(scoped, [{ ...wiki, problem: { reason: 'time-limit' } }], false)).toMatchObject([
    { name: 'default/wiki' },
  ])
  expect(lossesOf(await bump('3.0.0'), [], true)[0]?.fingerprint).not.toBe(lossesOf(scoped, [], true)[0]?.fingerprint)
})

const upgrade = (spec: string, more: Files = {}) => {
  const files = (version: string): Files => ({
    [`${APPS}/web.yaml`]: object(
      'helm.toolkit.fluxcd.io/v2 HelmRelease',
      'web',
      `{ chart: { spec: { chart: app-template, version: ${version} } }, ${spec} }`,
    ),
  })
  return scopeOf({ ...files('1.0.0'), ...more }, files('2.0.0'))
}

test('values that cannot be read may hold storage', async () => {
  expect((await upgrade('values: {}')).releases).toMatchObject([{ storage: 'none' }])
  expect((await upgrade('valuesFrom: [{ kind: Secret, name: a }]')).releases).toMatchObject([{ storage: 'possible' }])
})

test('a release that a kustomize transformer may change is not rendered exactly', async () => {
  const transformed = {
    [`${APPS}/kustomization.yaml`]: kustomization(['web.yaml'], 'transformers: [t.yaml]'),
    [`${APPS}/t.yaml`]: object('builtin PatchTransformer', 't'),
  }
  expect((await upgrade('values: {}', transformed)).releases).toMatchObject([{ after: { skipped: ['transformers'] } }])
})

test('a chart whose Application is not in Git is not rendered exactly', async () => {
  const files = {
    [SPEC]: importedSpec('argocd', 'paths: [photos, music]'),
    ...localChart('photos'),
    ...localChart('music'),
  }
  const scope = await scopeOf(files, localChart('photos', { image: 'v2' }))
  expect(scope.releases).toMatchObject([{ after: { skipped: ['application'] } }])
})

const rejectedAt = (location: string): PreviewedRelease =>
  notRendered(releases[0]!, { reason: 'template', side: 'head', location, isCertain: true }).release
const problemsOf = (previewed: readonly PreviewedRelease[]) =>
  withRendered(NO_REVIEW, releases, previewed).review.problems

test('a render that failed for earlier inputs does not fail the check', () => {
  const failed = [rejectedAt('templates/a.yaml:1')]
  expect(problemsOf(failed)).toMatchObject([{ code: 'manifests.unrenderable' }])
  const outdated = asOutdated({
    kind: 'objects',
    releases: failed,
    omittedReleases: 0,
    changes: { objects: [], omitted: 0 },
  })
  expect(problemsOf(outdated.releases)).toBeUndefined()
})

test("a failed render's location is shown only if it is a path", () => {
  expect(problemsOf([rejectedAt('templates/a.yaml:1')])?.[0]?.what).toContain('templates/a.yaml:1')
  expect(problemsOf([rejectedAt('a` **bold**')])?.[0]?.what).not.toContain('bold')
})

test('a chart in the cluster file is in the scope', async () => {
  const spec = (version: string): Files => ({
    [SPEC]: `${homeSpec()}  charts: { echo: { repository: 'https://charts.example.org', version: ${version} } }\n`,
  })
  expect(await scopeOf(spec('1.0.0'), spec('2.0.0'))).toMatchObject({
    releases: [{ before: { source: { version: '1.0.0' } }, after: { source: { version: '2.0.0' } } }],
    chartHosts: expect.arrayContaining(['charts.example.org']),
  })
})

test('a volume with the reclaim policy Retain needs approval, and is not said to lose its data', async () => {
  const volume = (policy: string) => object('PersistentVolume', 'nas', `{ persistentVolumeReclaimPolicy: ${policy} }`)
  const bound = object('PersistentVolumeClaim', 'media', '{ volumeName: nas }')
  const certainty = async (before: string[], after: string[]) => {
    const { losses } = await compareFiles({ 'apps/a.yaml': before.join('---\n') }, { 'apps/a.yaml': after.join('') })
    for (const { certain, detail } of losses) expect(detail.includes('with its data')).toBe(certain)
    expect(compare(before, after).release.losses.map(({ certain }) => certain)).toEqual(
      losses.map((one) => one.certain),
    )
    return losses.map(({ certain }) => certain)
  }
  expect(await certainty([volume('Retain'), bound], [])).toEqual([false, false])
  expect(await certainty([volume('Delete'), bound], [])).toEqual([true, true])
  expect(await certainty([volume('Retain'), bound], [volume('Delete')])).toEqual([true])
  expect(await certainty([volume('Delete'), bound], [volume('Retain')])).toEqual([true])
  expect(await certainty([volume('Retain'), claim()], [volume('Retain')])).toEqual([true])
})

test.each([
  ['template', '(hidden)'],
  ['unreachable', '(hidden)'],
  ['unauthorized', 'hunter22'],
] as const)('after a render that fails with %s, a value reads %s', (reason, after) => {
  const fields = [{ path: 'values.hook', label: 'hook', after: 'hunter22' }]
  const objects = [{ change: 'changed', kind: 'HelmRelease', name: 'photos', file: 'a.yaml', fields }] as const
  const guess = { ...releases[0]!, values: [{ hook: 'hunter22' }] }
  const { review } = withRendered({ ...NO_REVIEW, objects }, [guess], [notRendered(guess, { reason }).release])
  expect(review.objects).toMatchObject([{ fields: [{ after }] }])
})

test('a render does not replace the notes on what kustomize may refuse', async () => {
  const files = (more: string): Files => ({
    [`${APPS}/kustomization.yaml`]: `helmCharts: [{ name: web, repo: https://charts.test, ${more} }]`,
  })
  const scope = await scopeOf(files('version: 1.0.0'), files('version: 2.0.0, valueFile: v.yaml'))
  expect(scope.releases).toHaveLength(1)
  expect(scope.releases[0]?.notes.join()).not.toContain('valueFile')
})
