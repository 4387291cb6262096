import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { readdirSync } from 'node:fs'
import { expect, onTestFinished, test } from 'vitest'
import { systemClock } from '../../../runner/clients/system-clock.ts'
import { withRendered } from '../../../src/core/gitops/rendered-review.ts'
import { PREVIEW_LIMITS } from '../../../src/core/model/previews/preview.ts'
import { terminalPreview } from '../../../src/core/report/previews/preview.ts'
import { reviewManifests } from '../../../src/review/review-manifests.ts'
import { e2eEnvironment, FILE, REPOSITORY } from '../../e2e/environment.ts'
import { chartArchive, chartServer, digestOf } from '../../support/chart-server.ts'
import { localChart, localHelmRelease } from '../../support/local-chart.ts'
import { type Files, importedSpec, object, REPOSITORY_URL } from '../../support/manifests.ts'
import { homeSpec } from '../../unit/app/harness.ts'
import { previewer } from './previewer.ts'
import { program } from './program.ts'

const { preview, state } = previewer()

const APPS = 'clusters/home/apps'
const RENAMED = { claim: 'data', image: 'v2' }

const application = (path: string): string =>
  object(
    'argoproj.io/v1alpha1 Application',
    'photos',
    `{ source: { repoURL: '${REPOSITORY_URL}', path: ${path} }, destination: { namespace: default } }`,
    'namespace: argocd',
  )

const LAYOUTS = {
  flux: { chart: 'charts/photos', files: { [`${APPS}/photos.yaml`]: localHelmRelease('charts/photos') } },
  argocd: { chart: 'charts/photos', files: { [`${APPS}/photos.yaml`]: application('charts/photos') } },
  fleet: {
    chart: 'charts/photos',
    files: {
      [`${APPS}/photos.yaml`]: object(
        'fleet.cattle.io/v1alpha1 GitRepo',
        'photos',
        `{ repo: '${REPOSITORY_URL}', paths: [charts/photos] }`,
        'namespace: fleet-local',
      ),
      'charts/photos/fleet.yaml': 'defaultNamespace: default\nhelm: { releaseName: photos }\n',
    },
  },
}

test.each(
  (['flux', 'argocd', 'fleet'] as const).flatMap((engine) => [
    [engine, 'built'] as const,
    [engine, 'imported'] as const,
  ]),
)('names a renamed claim once, and no generated password (%s, %s)', async (engine, origin) => {
  const { chart, files } = LAYOUTS[engine]
  const spec =
    origin === 'built'
      ? homeSpec().replace('engine: flux', `engine: ${engine}`)
      : importedSpec(engine, `paths: [${APPS}]`)
  const { result, guesses, change } = await preview(
    { [FILE]: spec, ...files, ...localChart(chart) },
    localChart(chart, RENAMED),
  )
  expect(result.releases).toMatchObject([{ name: 'default/photos', versions: { before: '1.0.0', after: '2.0.0' } }])
  expect(result.changes.objects.map((one) => `${one.change} ${one.name}`)).toEqual([
    'deleted photos-library',
    'added photos-data',
    'changed photos-server',
  ])
  const [guessed] = await reviewManifests(change)
  const { review } = withRendered(guessed!, guesses, result.releases)
  expect(review.losses).toMatchObject([{ name: 'default/photos-library', size: '500Gi', certain: true }])
  expect(review.notes).toEqual([])
  expect(terminalPreview(result)).toContain('Rendered default/photos 1.0.0 → 2.0.0')
})

const remoteRelease = (name: string, url: string, version = '1.0.0'): Files => ({
  [`${APPS}/${name}.yaml`]: [
    object('source.toolkit.fluxcd.io/v1 HelmRepository', name, `{ url: '${url}' }`, 'namespace: default'),
    object(
      'helm.toolkit.fluxcd.io/v2 HelmRelease',
      name,
      `{ chart: { spec: { chart: ${name}, version: ${version}, sourceRef: { kind: HelmRepository, name: ${name} } } } }`,
      'namespace: default',
    ),
  ].join('---\n'),
})

test('downloads only from hosts that the default branch uses or runner.yaml lists, and only for changed releases', async () => {
  const requests: string[] = []
  await using server = createServer((request, response) => {
    requests.push(request.url ?? '')
    response.writeHead(404).end()
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`
  const added = remoteRelease('new', `http://${host}/new`)
  const reasonOf = async (...args: Parameters<typeof preview>) =>
    (await preview(...args)).result.releases.map(({ problem }) => problem?.reason)
  const base = { [FILE]: homeSpec() }
  const mirrors = `${homeSpec()}  mirrors: { charts: { 'https://charts.example.org': 'http://${host}/mirror' } }\n`

  expect(await reasonOf(base, added)).toEqual(['host-denied'])
  expect(await reasonOf(base, { ...added, [FILE]: mirrors })).toEqual(['host-denied'])
  expect(requests).toEqual([])
  expect(await reasonOf(base, added, { yaml: { previews: { chartHosts: [host] } } })).toEqual(['not-found'])
  expect(await reasonOf({ ...base, ...remoteRelease('old', `http://${host}/old`) }, added)).toEqual(['not-found'])
  expect(requests).toEqual(['/new/index.yaml', '/new/index.yaml'])
})

test('says which releases the limits on their number and on time leave out', async () => {
  const names = Array.from({ length: PREVIEW_LIMITS.releases + 2 }, (_, index) => `app-${index}`)
  const files = Object.assign({}, ...names.map((name) => remoteRelease(name, 'https://charts.invalid'))) as Files
  let now = 0
  const clock = { ...systemClock, monotonic: () => (now += 2 * 60_000) }
  const { result } = await preview({ [FILE]: homeSpec() }, files, { clock })
  const reasons = result.releases.map(({ problem }) => problem?.reason)
  expect(reasons.slice(0, 3)).toEqual(['host-denied', 'host-denied', 'time-limit'])
  expect([reasons.length, result.omittedReleases]).toEqual([PREVIEW_LIMITS.releases, 2])
})

test('cuts a large result, and keeps the claim and the image', async () => {
  const maps = (text: string): Files => ({
    'charts/photos/templates/maps.yaml': `{{- range $i := until 150 }}\n---\napiVersion: v1\nkind: ConfigMap\nmetadata: { name: map-{{ $i }} }\ndata:\n{{- range $j := until 10 }}\n  key-{{ $j }}: ${text.repeat(200)}\n{{- end }}\n{{- end }}\n`,
  })
  const { chart, files } = LAYOUTS.flux
  const before = { [FILE]: homeSpec(), ...files, ...localChart(chart), ...maps('a') }
  const { result } = await preview(before, { ...localChart(chart, RENAMED), ...maps('b') })
  expect(result.releases[0]?.losses).toHaveLength(1)
  expect(result.changes.objects[2]?.fields).toMatchObject([{ topic: 'image' }])
  expect(result.changes.objects.at(-1)?.omitted).toBe(10)
})

test('starts no dry run on a cluster that runner.yaml denies, or that only the change describes', async () => {
  const edits = { [`${APPS}/map.yaml`]: object('ConfigMap', 'a') }
  const run = async (spec: string, more: Files = {}) =>
    (await preview({ [FILE]: spec }, { ...edits, ...more }, { dryRun: true, yaml: { clusters: ['home'] } })).result
  expect(await run(homeSpec())).toMatchObject({ noDryRun: 'denied' })
  expect(await run('kind: Cluster\n', { [FILE]: homeSpec() })).toMatchObject({ noDryRun: 'spec' })
})

test('a chart bump that renames a claim needs approval, and a changed selector is reported, before the merge', async () => {
  await using site = await e2eEnvironment({ previews: { charts: true, dryRun: true }, helm: program('helm') })
  site.startRunner()
  expect(await site.run(await site.mergedPullRequest({ [FILE]: site.spec }))).toContain(': done')
  const web = (app: string): string =>
    object(
      'apps/v1 Deployment',
      'web',
      `{ selector: { matchLabels: { app: ${app} } }, template: { metadata: { labels: { app: ${app} } }, spec: { containers: [{ name: web, image: nginx }] } } }`,
      'namespace: default',
    )
  await site.forge.commit(REPOSITORY, {
    branch: 'main',
    author: 'ada',
    files: {
      'slipway.policy.yaml':
        'apiVersion: slipway.dev/v1alpha1\nkind: Policy\nspec: { destroy: { approvals: 1, coolingOff: 0s } }\n',
      [`${APPS}/kustomization.yaml`]: 'resources: [photos.yaml, web.yaml]\n',
      [`${APPS}/photos.yaml`]: localHelmRelease('charts/photos', 'suspend: true'),
      [`${APPS}/web.yaml`]: web('web'),
      ...localChart('charts/photos'),
    },
  })
  const selector = () => site.kubectl('get', 'deployment', 'web', '-o', 'jsonpath={.spec.selector.matchLabels.app}')
  await site.until('the Deployment', async () => (await selector()) || undefined)

  const pull = await site.openPullRequest({
    ...localChart('charts/photos', RENAMED),
    [`${APPS}/web.yaml`]: web('other'),
  })
  const checked = (state: string, text: string): Promise<string> =>
    site.until(`a ${state} with "${text}"`, async () => {
      const check = (await site.forge.checks(REPOSITORY, pull.headSha)).findLast(({ name }) => name === 'slipway')
      const comment = check?.state === state ? await site.plan(pull) : ''
      return comment.includes(text) ? comment : undefined
    })
  const comment = await checked('failure', 'Rendered differences')
  expect(comment).toMatch(/deletes PersistentVolumeClaim `default\/photos-library` \(500Gi\).*`default\/photos-data`/)
  expect(comment).toContain('**The cluster would reject** Deployment `default/web`: `spec.selector` is immutable')
  expect(comment).toContain('image `v1` → `v2`')
  expect(comment).not.toMatch(/may delete|not rendered/)
  expect(await selector()).toBe('web')
  expect(await site.kubectl('get', 'pvc', '-o', 'name')).toBe('')

  await site.forge.comment(REPOSITORY, pull.number, 'ada', '/slipway apply')
  await checked('success', 'approved these deletions')
})

const NEEDS_HOST = '# {{ required (print "no host in " .Release.Name) .Values.host }}'
const HELPER = '{{ define "host" }}{{ required "no host" (lookup "v1" "Secret" "a" "b").data }}{{ end }}'

test.each<[string, string, string, Files, boolean]>([
  ['the change breaks it', '', NEEDS_HOST, {}, true],
  ['it was broken before', `${NEEDS_HOST} `, NEEDS_HOST, {}, false],
  ['the cluster decides', '', `{{ if not (.Capabilities.APIVersions.Has "a/v1") }}${NEEDS_HOST}{{ end }}`, {}, false],
  ['a helper reads the cluster', '', '# {{ include "host" . }}', { 'charts/photos/templates/_a.tpl': HELPER }, false],
  [
    'some values are unknown',
    '',
    NEEDS_HOST,
    {
      [`${APPS}/photos.yaml`]: localHelmRelease('charts/photos').replace(
        'spec: {',
        'spec: { valuesFrom: [{ kind: Secret, name: a }],',
      ),
    },
    false,
  ],
])('a release that helm rejects fails the check only if that is certain: %s', async (_title, old, now, more, fails) => {
  const { chart, files } = LAYOUTS.flux
  const file = `${chart}/templates/host.yaml`
  const before = { [FILE]: homeSpec(), ...files, ...localChart(chart), [file]: old, ...more }
  const { result, guesses, logged } = await preview(before, { [file]: now })
  expect(result.releases).toMatchObject([{ problem: { reason: 'template', side: 'head' } }])
  const { review } = withRendered({ cluster: 'home', losses: [], objects: [], notes: [] }, guesses, result.releases)
  expect(review.problems ?? []).toMatchObject(
    fails ? [{ code: 'manifests.unrenderable', file: `${APPS}/photos.yaml` }] : [],
  )
  expect(JSON.stringify([result, review, logged])).not.toContain('no host')
})

test("only a local preview shows helm's message, and an unchecked schema is named", async () => {
  const { chart, files } = LAYOUTS.flux
  const before = { [FILE]: homeSpec(), ...files, ...localChart(chart) }
  const { logged, result } = await preview(before, { [`${chart}/templates/host.yaml`]: NEEDS_HOST }, { isLocal: true })
  expect(logged.join()).toContain('no host in photos')
  expect(JSON.stringify(result)).not.toContain('no host')
  const withSchema = await preview(before, { [`${chart}/values.schema.json`]: '{}' })
  expect(withSchema.result.releases).toMatchObject([{ isExact: true }])
  expect(terminalPreview(withSchema.result)).toContain("not checked against its chart's schema")
})

test('what a chart writes to a Secret is hidden in its values too, and so is a number from a Secret', async () => {
  const values = (n: number): string =>
    `hook: hunter2${n}\npin: 4815162${n}\ncode: ab1${n}\nlong: ${'k'.repeat(400)}-hunter${n}\nconf: |\n  a = b\n  c = hunter3${n}\nzone: Oslo-${n}\n`
  const files = (n: number): Files => ({
    [`${APPS}/values.yaml`]: values(n),
    [`${APPS}/secret.yaml`]: `${object('Secret', 's', '{}', 'namespace: default')}stringData: { values.yaml: 'id: 7355608${n}' }`,
  })
  const before = {
    [FILE]: homeSpec(),
    ...files(1),
    [`${APPS}/kustomization.yaml`]:
      'resources: [photos.yaml, secret.yaml]\nconfigMapGenerator: [{ name: v, namespace: default, files: [values.yaml] }]',
    [`${APPS}/photos.yaml`]: localHelmRelease(
      'c',
      'valuesFrom: [{ kind: ConfigMap, name: v }, { kind: Secret, name: s }]',
    ),
    'c/Chart.yaml': 'apiVersion: v2\nname: photos\nversion: 1.0.0\n',
    'c/templates/a.yaml': `${object('Secret', 'a')}data:
  url: {{ printf "https://a.example/%v/%v?code=%v" .Values.hook .Values.pin .Values.code | b64enc }}
  more: {{ print .Values.long .Values.conf | b64enc }}
---
${object('ConfigMap', 'a')}data: { id: "id-{{ .Values.id }}", zone: {{ .Values.zone }} }`,
  }
  const { result, guesses, change } = await preview(before, files(2))
  const [guessed] = await reviewManifests(change)
  expect(JSON.stringify(guessed)).toContain('hunter22')
  const { review } = withRendered(guessed!, guesses, result.releases)
  expect(JSON.stringify([review, result])).not.toMatch(/hunter|815162|355608|ab1[12]\b|kkk/)
  expect(review.objects.flatMap(({ fields = [] }) => fields)).toContainEqual(
    expect.objectContaining({ path: 'values.zone', after: 'Oslo-2' }),
  )
})

/** Serves the chart `web` at 1.0.0, as a Helm repository and as a registry. */
async function serveChart() {
  const server = await chartServer()
  onTestFinished(() => server.close())
  const archive = await chartArchive({ 'Chart.yaml': 'apiVersion: v2\nname: web\nversion: 1.0.0\n' })
  const digest = `sha256:${digestOf(archive)}`
  server.publish({ '1.0.0': archive })
  server.routes.set('/v2/web/tags/list', '{"tags":["1.0.0"]}')
  server.routes.set('/v2/web/manifests/1.0.0', JSON.stringify({ layers: [{ digest }] }))
  server.routes.set(`/v2/web/blobs/${digest}`, archive)
  return server
}

/** Where the check fails for a release that is not rendered. */
async function failures(before: Files, edits: Files): Promise<readonly string[]> {
  const { result, guesses } = await preview({ [FILE]: homeSpec(), ...before }, edits)
  expect(result.releases.map(({ problem }) => problem?.side)).toEqual(['head'])
  const { review } = withRendered({ cluster: 'home', losses: [], objects: [], notes: [] }, guesses, result.releases)
  return (review.problems ?? []).map(({ file, line }) => `${file}:${line}`)
}

test('a version that the index lacks fails the check on its line, unless the cause is uncertain', async () => {
  const { url, routes } = await serveChart()
  const at = (version: string): Files => remoteRelease('web', url, version)
  const stored = readdirSync(state, { recursive: true })
  expect(await failures(at('1.0.0'), at('1.0.1'))).toEqual([`${APPS}/web.yaml:9`])
  expect(await failures(at('1.0.0'), remoteRelease('wbe', url))).toHaveLength(1)
  // The old version was downloaded, and no checksum was pinned.
  expect(readdirSync(state, { recursive: true })).toEqual(stored)
  expect(await failures(at('0.9.0'), at('1.0.1'))).toEqual([])
  expect(await failures(at('1.0.0'), at("'{{ .version }}'"))).toEqual([])

  const upstream = (version: string): Files => remoteRelease('web', 'https://charts.invalid', version)
  const mirrored = `${homeSpec()}  mirrors: { charts: { 'https://charts.invalid': '${url}' } }\n`
  expect(await failures({ ...upstream('1.0.0'), [FILE]: mirrored }, upstream('1.0.1'))).toEqual([])

  const other = remoteRelease('other', url)
  routes.set('/index.yaml', 'entries: {}')
  expect(await failures(other, at('1.0.1'))).toEqual([])
  for (const status of [404, 503]) {
    routes.set('/index.yaml', (_, response) => response.writeHead(status).end())
    expect(await failures(other, at('1.0.1'))).toEqual([])
  }
})

test('a tag fails the check in its OCIRepository, if the registry lists other tags', async () => {
  const { host, routes } = await serveChart()
  const spec = (ref: string): string => `\n  url: oci://${host}/web\n  insecure: true\n  ref: { ${ref} }`
  const at = (ref: string): Files => ({
    [`${APPS}/source.yaml`]: object('source.toolkit.fluxcd.io/v1 OCIRepository', 'web', spec(ref)),
    [`${APPS}/web.yaml`]: object(
      'helm.toolkit.fluxcd.io/v2 HelmRelease',
      'web',
      '{ chartRef: { kind: OCIRepository, name: web } }',
    ),
  })
  for (const ref of ['tag: 1.0.1', 'semver: 2.x'])
    expect(await failures(at('tag: 1.0.0'), at(ref))).toEqual([`${APPS}/source.yaml:7`])
  routes.delete('/v2/web/tags/list')
  expect(await failures(at('tag: 1.0.0'), at('tag: 1.0.1'))).toEqual([])
})

test("Argo CD's kubeVersion and apiVersions replace the cluster's", async () => {
  const app = (helm: string): Files => ({ [`${APPS}/photos.yaml`]: application(`c, helm: { ${helm} }`) })
  const data = `{ kube: '{{ .Capabilities.KubeVersion }}', has: '{{ .Capabilities.APIVersions.Has "a.example/v1/B" }}' }`
  const before = {
    [FILE]: homeSpec().replace('engine: flux', 'engine: argocd'),
    ...app('kubeVersion: 1.29.0'),
    'c/Chart.yaml': 'apiVersion: v2\nname: photos\nversion: 1.0.0\n',
    'c/templates/a.yaml': `${object('ConfigMap', 'a')}data: ${data}`,
  }
  const { result } = await preview(before, app('kubeVersion: 1.30.0, apiVersions: [a.example/v1/B]'))
  expect(result.changes.objects[0]?.fields).toMatchObject([
    { before: 'v1.29.0', after: 'v1.30.0' },
    { after: '"true"' },
  ])
  const invalid = await preview(before, app('apiVersions: ["a\\0"]'))
  expect(invalid.result.releases).toMatchObject([{ problem: { reason: 'template' } }])
})

test("renders a kustomization's helmCharts, and only an exact render replaces the review's guess", async () => {
  const server = await serveChart()
  const chart = (claim: string) =>
    chartArchive(
      Object.fromEntries(Object.entries(localChart('.', { claim })).map(([path, text]) => [path.slice(2), text])),
    )
  server.publish({ '1.0.0': await chart('library'), '2.0.0': await chart('data') })
  const at = (version: string, more = '', enabled = true): Files => ({
    [`${APPS}/kustomization.yaml`]: `namespace: media\n${more}\nhelmCharts:
  - { name: web, repo: '${server.url}', releaseName: photos, namespace: media, valuesInline: { persistence: { enabled: ${enabled} } },
      version: ${version} }`,
  })
  const base = { [FILE]: homeSpec().replace('engine: flux', 'engine: argocd') }
  const reviewed = async (before: Files, edits: Files) => {
    const { result, guesses, change } = await preview({ ...base, ...before }, edits)
    const [guessed] = await reviewManifests(change)
    return withRendered(guessed!, guesses, result.releases).review
  }
  expect(await reviewed(at('1.0.0'), at('2.0.0'))).toMatchObject({
    losses: [{ name: 'media/photos-library', certain: true }],
    notes: [],
  })
  expect((await reviewed(at('1.0.0'), at('1.0.0', '', false))).losses).toEqual([])
  const prefix = 'namePrefix: my-'
  expect((await reviewed(at('1.0.0', prefix), at('1.0.0', prefix, false))).losses).toMatchObject([{ certain: false }])
  expect(await failures({ ...base, ...at('1.0.0', prefix) }, at('3.0.0', prefix))).toEqual([
    `${APPS}/kustomization.yaml:5`,
  ])
})
