import { describe, expect, it } from 'vitest'
import type { ManifestChanges } from '../../../src/core/gitops/manifest-review.ts'
import { manifestsHeadline, reportManifestsOnly } from '../../../src/core/report/manifests.ts'
import type { EngineName } from '../../../src/core/spec/cluster-spec.ts'
import { compareInDetail } from '../../../src/review/compare/manifest-fields.ts'
import { ReviewParser } from '../../../src/review/resolver/cache.ts'
import {
  claim,
  type Files,
  fluxSync,
  kustomization,
  object,
  REPOSITORY_URL,
  repositoryOf,
} from '../../support/manifests.ts'
import { resolve } from './compare.ts'

/** Compares a repository with `1` in place of each `#` with one that has `2` there. */
async function bump(template: Files, engine: EngineName = 'flux', edits: Files = {}): Promise<ManifestChanges> {
  const at = (digit: string): Files =>
    Object.fromEntries(Object.entries(template).map(([path, text]) => [path, text.replaceAll('#', digit)]))
  const [old, now] = [at('1'), { ...at('2'), ...edits }]
  const change = { before: repositoryOf(old), after: repositoryOf(now), changed: [], parser: new ReviewParser() }
  return compareInDetail(change, await resolve(old, engine), await resolve(now, engine))
}

const fieldsOf = ({ objects }: ManifestChanges): readonly string[] =>
  objects.flatMap(({ kind, fields = [] }) =>
    fields.map(({ path, before, after, diff }) => `${kind} ${path}: ${diff ?? `${before} ${after}`}`),
  )

const web = (image = 'nginx:1.0'): string =>
  object(
    'apps/v1 Deployment',
    'web',
    `{ template: { spec: { containers: [{ name: app, image: '${image}', args: [a] }] } } }`,
  )
const release = (more: string, version = '1.0.0'): string =>
  object(
    'helm.toolkit.fluxcd.io/v2 HelmRelease',
    'immich',
    `{ chart: { spec: { chart: immich, version: ${version} } }, ${more} }`,
  )
const application = (source: string): string =>
  object('argoproj.io/v1alpha1 Application', 'immich', `{ destination: { namespace: photos }, ${source} }`)
const OWN = `repoURL: '${REPOSITORY_URL}'`
const REMOTE = "repoURL: 'https://charts.example.org', chart: immich"

describe('a new version', () => {
  it.each<[string, EngineName, Files, string]>([
    ['an image', 'flux', { 'apps/web.yaml': web('nginx:#.0') }, 'web 1.0 → 2.0'],
    [
      "a kustomization's images",
      'flux',
      {
        'apps/web.yaml': web(),
        'apps/kustomization.yaml': kustomization(['web.yaml'], 'images: [{ name: nginx, newTag: v# }]'),
      },
      'web v1 → v2',
    ],
    [
      "an Application's images",
      'argocd',
      {
        'apps/app.yaml': application(`source: { ${OWN}, path: web, kustomize: { images: ['nginx:v#'] } }`),
        'web/kustomization.yaml': kustomization(['web.yaml']),
        'web/web.yaml': web(),
      },
      'web v1 → v2',
    ],
    ['a HelmRelease', 'flux', { 'apps/a.yaml': release('', '#.0.0') }, 'immich 1.0.0 → 2.0.0'],
    ['an image in its values', 'flux', { 'apps/a.yaml': release('values: { image: { tag: v# } }') }, 'immich v1 → v2'],
    [
      'an OCIRepository',
      'flux',
      { 'apps/a.yaml': object('source.toolkit.fluxcd.io/v1 OCIRepository', 'immich', '{ ref: { tag: #.0.0 } }') },
      'immich 1.0.0 → 2.0.0',
    ],
    [
      'an Application',
      'argocd',
      { 'apps/a.yaml': application(`source: { ${REMOTE}, targetRevision: #.0.0 }`) },
      'immich 1.0.0 → 2.0.0',
    ],
    [
      "a local chart's dependency",
      'argocd',
      {
        'apps/a.yaml': application(`source: { ${OWN}, path: chart }`),
        'chart/Chart.yaml':
          "name: a\ndependencies: [{ name: immich, version: #.0.0, repository: 'https://example.org' }]",
      },
      'immich 1.0.0 → 2.0.0',
    ],
    [
      'helmCharts',
      'argocd',
      { 'apps/kustomization.yaml': "helmCharts: [{ name: immich, version: #.0.0, repo: 'https://example.org' }]" },
      'immich 1.0.0 → 2.0.0',
    ],
    [
      'a fleet.yaml',
      'fleet',
      {
        'apps/repo.yaml': object(
          'fleet.cattle.io/v1alpha1 GitRepo',
          'a',
          `{ repo: '${REPOSITORY_URL}', paths: [more] }`,
        ),
        'more/immich/fleet.yaml': "helm: { repo: 'https://example.org', chart: immich, version: #.0.0 }",
      },
      'immich 1.0.0 → 2.0.0',
    ],
  ])('is named for %s', async (_, engine, files, headline) => {
    expect(manifestsHeadline(await bump(files, engine))).toBe(headline)
  })
})

describe('values', () => {
  it.each([
    `source: { ${REMOTE}, helm: { valuesObject: { a: v# } } }`,
    `source: { ${REMOTE}, helm: { values: "b: 1\\na: v#\\n" } }`,
    `source: { ${REMOTE}, helm: { parameters: [{ name: a, value: v# }] } }`,
    `sources: [{ ${REMOTE}, helm: { valueFiles: [$own/values.yaml] } }, { ${OWN}, ref: own }]`,
  ])('are compared once, wherever an Application has them: %s', async (source) => {
    const changes = await bump({ 'apps/a.yaml': application(source), 'values.yaml': 'a: v#' }, 'argocd')
    expect(fieldsOf(changes)).toEqual(['Application values.a: v1 v2'])
  })

  it('and files are read from a generated ConfigMap', async () => {
    const changes = await bump({
      'apps/kustomization.yaml': kustomization(
        ['a.yaml'],
        'configMapGenerator: [{ name: v, files: [values.yaml], literals: [b=x#] }]',
      ),
      'apps/a.yaml': release('valuesFrom: [{ kind: ConfigMap, name: v }]'),
      'apps/values.yaml': 'c: 0\na: v#\n',
    })
    expect(fieldsOf(changes)).toEqual([
      'HelmRelease values.a: v1 v2',
      'ConfigMap data.b: x1 x2',
      'ConfigMap data["values.yaml"]:  c: 0\n-a: v1\n+a: v2',
    ])
  })

  const secret = (data: string): string => `apiVersion: v1\nkind: Secret\nmetadata: { name: v }\nstringData: ${data}\n`
  const FROM_SECRET = release('valuesFrom: [{ kind: Secret, name: v }]')

  it.each<[string, Files]>([
    ['valuesFrom', { 'apps/a.yaml': FROM_SECRET, 'apps/s.yaml': secret("{ values.yaml: 'image: hunter#' }") }],
    [
      'a targetPath',
      {
        'apps/a.yaml': release("valuesFrom: [{ kind: Secret, name: v, valuesKey: a, targetPath: 'list[0].a' }]"),
        'apps/s.yaml': secret('{ a: hunter# }'),
      },
    ],
    [
      'a secretGenerator',
      {
        'apps/kustomization.yaml': kustomization(
          ['a.yaml'],
          'secretGenerator: [{ name: v, files: [values.yaml], literals: [a=hunter#] }]',
        ),
        'apps/a.yaml': FROM_SECRET,
        'apps/values.yaml': 'a: hunter#',
      },
    ],
    [
      'a chart in the repository',
      {
        'apps/a.yaml': FROM_SECRET.replace(
          'chart: immich',
          'chart: ./chart, sourceRef: { kind: GitRepository, name: flux-system }',
        ),
        'apps/s.yaml': secret("{ values.yaml: 'sub: { a: hunter# }' }"),
        'chart/Chart.yaml': 'name: a\ndependencies: [{ name: sub, version: #.0.0 }]',
      },
    ],
    [
      'a substitution',
      {
        'apps/sync.yaml': fluxSync('more', './more', 'postBuild: { substituteFrom: [{ kind: Secret, name: v }] }'),
        'apps/s.yaml': secret('{ A: hunter# }').replace('name: v', 'name: v, namespace: flux-system'),
        'more/web.yaml': web('a:#-${A}'),
      },
    ],
    [
      'a patch',
      {
        'apps/sync.yaml': fluxSync(
          'more',
          './more',
          "patches: [{ target: { kind: Secret }, patch: '[{ value: hunter# }]' }]",
        ),
      },
    ],
  ])('from a Secret never show: %s', async (_, files) => {
    const changes = await bump(files)
    expect(fieldsOf(changes).join()).toContain('(hidden)')
    expect(JSON.stringify(changes)).not.toContain('hunter')
  })
})

it('stops comparing fields at a limit, and says so', async () => {
  const copies = Array.from({ length: 12 }, (_, at) => `copy-${at}`)
  const changes = await bump({
    ...Object.fromEntries(
      copies.map((name) => [`${name}/kustomization.yaml`, kustomization(['../base'], `namespace: ${name}`)]),
    ),
    'base/kustomization.yaml': kustomization(['big.yaml']),
    'base/big.yaml': object('ConfigMap', 'big', `{ a: ${'x'.repeat(450_000)}# }`),
    'apps/kustomization.yaml': kustomization([...copies.map((name) => `../${name}`), 'web.yaml']),
    'apps/web.yaml': web('a:#'),
  })
  expect(changes.notes).toEqual(['This change is too large to compare the fields of 7 of its objects'])
  expect(manifestsHeadline(changes)).toBe('web 1 → 2')
})

it('words a pull request that changes several apps', async () => {
  const values = `values: { env: { TZ: Zone#, DB_PASSWORD: hunter# }, resources: { limits: { memory: #Gi } },
    controllers: { main: { containers: { main: { image: { tag: 'v1.14#.0@sha256:${'#'.repeat(64)}' } } } } } }`
  const changes = await bump(
    {
      'apps/immich.yaml': release(values, '#.0.1'),
      'apps/web.yaml': web('ghcr.io/ada/web:1.#'),
      'apps/pvc.yaml': claim('photos', '', '#00Gi'),
      'apps/old.yaml': object('Service', 'old'),
      'apps/config.yaml':
        'apiVersion: v1\nkind: ConfigMap\nmetadata: { name: web }\ndata: { nginx.conf: "server {\\n  listen 808#;\\n}\\n" }',
    },
    'flux',
    { 'apps/old.yaml': '', 'apps/new.yaml': web('redis:8').replace("'web'", 'cache') },
  )
  await expect(reportManifestsOnly({ cluster: 'home', ...changes })).toMatchFileSnapshot('../../golden/plan/apps.md')
})

describe('labels for all objects', () => {
  const OWN_LABEL = 'Deployment metadata.labels.team: t1 t2'
  const IN_PODS = 'Deployment spec.template.metadata.labels.team: t1 t2'
  const IN_SELECTOR = 'Deployment spec.selector.matchLabels.team: t1 t2'
  const argo = (more: string): string =>
    application(`source: { ${OWN}, path: web, kustomize: { commonLabels: { team: t# }, ${more} } }`)

  it.each<[string, EngineName, string, readonly string[]]>([
    ["Argo CD's commonLabels", 'argocd', argo(''), [OWN_LABEL, IN_SELECTOR, IN_PODS]],
    ['labelWithoutSelector', 'argocd', argo('labelWithoutSelector: true'), [OWN_LABEL]],
    [
      "Flux's commonMetadata",
      'flux',
      fluxSync('web', './web', 'commonMetadata: { labels: { team: t# } }'),
      [OWN_LABEL],
    ],
  ])('shows where %s puts them', async (_, engine, sync, expected) => {
    const files = { 'apps/a.yaml': sync, 'web/kustomization.yaml': kustomization(['web.yaml']), 'web/web.yaml': web() }
    const fields = fieldsOf(await bump(files, engine)).filter((field) => field.startsWith('Deployment'))
    expect(fields.toSorted()).toEqual(expected)
  })
})

it.each<[string, Files]>([
  [
    'helmCharts',
    { 'apps/kustomization.yaml': 'helmCharts: [{ name: web, repo: https://charts.test, valuesFile: v.yaml }]' },
  ],
  [
    'a ConfigMap',
    {
      'apps/kustomization.yaml': kustomization(
        ['a.yaml'],
        'configMapGenerator: [{ name: v, files: [values.yaml=v.yaml] }]',
      ),
      'apps/a.yaml': release('valuesFrom: [{ kind: ConfigMap, name: v }]'),
    },
  ],
])('hides the values in %s that a change breaks, since no render will tell which are secret', async (_, files) => {
  const values = { 'apps/v.yaml': 'a: b\nhook: hunter22\n' }
  const fields = fieldsOf(await bump({ ...files, ...values }, 'argocd', { 'apps/v.yaml': 'a: b\nhook: hunter22: c\n' }))
  expect(fields.join()).toContain('values.hook')
  expect(fields.join()).not.toContain('hunter')
})
