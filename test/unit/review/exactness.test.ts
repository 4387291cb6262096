import { expect, test } from 'vitest'
import { previewScope } from '../../../src/review/preview-scope.ts'
import { compareRendered } from '../../../src/review/rendered-release.ts'
import { localChart } from '../../support/local-chart.ts'
import {
  type Files,
  fluxSync,
  importedSpec,
  kustomization,
  object,
  REPOSITORY_URL,
  repositoryOf,
} from '../../support/manifests.ts'

const SPEC = 'clusters/home/cluster.yaml'
const K = 'apps/kustomization.yaml'

function scopeOf(engine: string, files: Files, edits: Files) {
  const before = { [SPEC]: importedSpec(engine, 'paths: [apps]'), ...files }
  const repository = { sshUrl: REPOSITORY_URL, branch: 'main', knownHosts: [] }
  const change = { before: repositoryOf(before), after: repositoryOf({ ...before, ...edits }), repository }
  return previewScope(change, 'home')
}

test.each(['argocd', 'fleet'])('the chart of the only %s root, which is not in Git, is not exact', async (engine) => {
  const scope = await scopeOf(engine, localChart('apps'), localChart('apps', { image: 'v2' }))
  expect(scope?.releases).toMatchObject([{ after: { skipped: ['application'] } }])
})

const ROOT = object(
  'argoproj.io/v1alpha1 Application',
  'flux-system',
  `{ source: { repoURL: '${REPOSITORY_URL}', path: apps } }`,
  'namespace: flux-system',
)

test.each<[string, Files, string, boolean]>([
  ['a plain file with a namespace', {}, 'namespace: a', false],
  ['a plain file without one', {}, '', true],
  ['a kustomization', { [K]: kustomization(['web.yaml']) }, 'namespace: a', true],
  [
    'a kustomization with the root',
    { [K]: kustomization(['web.yaml', 'root.yaml']), 'apps/root.yaml': ROOT },
    '',
    false,
  ],
])('below an Argo CD root, the dry run of %s', async (_, files, metadata, approximate) => {
  const web = (replicas: number): Files => ({
    'apps/web.yaml': object('apps/v1 Deployment', 'web', `{ replicas: ${replicas} }`, metadata),
  })
  expect((await scopeOf('argocd', { ...files, ...web(1) }, web(2)))?.objects).toMatchObject([{ approximate }])
})

const replacing = (kind: string): string =>
  `replacements: [{ source: { kind: Service }, targets: [{ select: { kind: ${kind} }, fieldPaths: [spec.a] }] }]`
const release = (version: string, more = ''): string =>
  object(
    'helm.toolkit.fluxcd.io/v2 HelmRelease',
    'db',
    `{ chart: { spec: { chart: db, version: ${version}, sourceRef: { kind: HelmRepository, name: charts } } }, ${more} }`,
  )

test.each([
  [replacing('HelmRelease'), false, true],
  [replacing('ConfigMap'), false, false],
  [replacing('HelmRepository'), false, false],
  ['replacements: [{ path: unread.yaml }]', false, true],
  ['configurations: [fields.yaml]', false, true],
  [replacing('Ingress'), true, false],
  ['configurations: [references.yaml]', true, false],
])('with %s, a render is exact: %s, and a dry run approximate: %s', async (fields, isExact, approximate) => {
  const bumped = (version: string): Files => ({
    'apps/db.yaml': release(version, 'valuesFrom: [{ kind: ConfigMap, name: values }]'),
  })
  const files = {
    [K]: kustomization(['db.yaml', 'map.yaml', 'source.yaml'], fields),
    'apps/map.yaml': `${object('ConfigMap', 'values')}data: { values.yaml: 'a: b' }`,
    'apps/source.yaml': object('source.toolkit.fluxcd.io/v1 HelmRepository', 'charts'),
    'apps/references.yaml': 'nameReference: []',
    'apps/fields.yaml': 'images: []',
  }
  const scope = await scopeOf('flux', { ...files, ...bumped('1.0.0') }, bumped('2.0.0'))
  const renders = { before: [], after: [], versions: {}, unstable: new Set<string>() }
  expect(scope?.releases.map((one) => compareRendered('flux', one, renders).release.isExact)).toEqual([isExact])
  expect(scope?.objects).toMatchObject([{ approximate }])
})

test.each(['Kustomization', 'ConfigMap'])('a replacement in a %s reaches what uses its variables', async (kind) => {
  const bumped = (version: string): Files => ({ 'db/db.yaml': release(version, "values: { on: '${ON}' }") })
  const files = {
    [K]: kustomization(['map.yaml', 'db.yaml'], replacing(kind)),
    'apps/map.yaml': `${object('ConfigMap', 'vars', '{}', 'namespace: flux-system')}data: { ON: 'true' }`,
    'apps/db.yaml': fluxSync('db', 'db', 'postBuild: { substituteFrom: [{ kind: ConfigMap, name: vars }] }'),
  }
  const scope = await scopeOf('flux', { ...files, ...bumped('1.0.0') }, bumped('2.0.0'))
  expect(scope?.releases).toMatchObject([{ after: { skipped: ['transformers'] } }])
})
