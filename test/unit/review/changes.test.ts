import { describe, expect, test } from 'vitest'
import type { EngineName } from '../../../src/core/spec/cluster-spec.ts'
import { claim, deployment, type Files, kustomization, object, REPOSITORY_URL } from '../../support/manifests.ts'
import { compare, lossesOf, resolve } from './compare.ts'

const K = 'apps/kustomization.yaml'
const PVC = 'apps/pvc.yaml'
const LISTED = { [K]: kustomization(['web.yaml', 'pvc.yaml']), [PVC]: claim() }
const listed = (rest: string): string => kustomization(['web.yaml', 'pvc.yaml'], rest)
const PHOTOS = ['default/photos']
const REMOTE = 'https://github.com/acme/db//deploy?ref=v1.2.0'
const KEPT = 'annotations: { kustomize.toolkit.fluxcd.io/prune: disabled }'
const list = (...items: string[]): string =>
  `apiVersion: v1\nkind: List\nitems:\n${items.map((item) => `- ${item.trim().replaceAll('\n', '\n  ')}\n`).join('')}`
const release = (spec: string): string => object('helm.toolkit.fluxcd.io/v2 HelmRelease', 'db', spec)
const sync = (name: string, spec = 'prune: true'): string =>
  object(
    'kustomize.toolkit.fluxcd.io/v1 Kustomization',
    name,
    `{ path: ./${name}, sourceRef: { kind: GitRepository, name: flux-system }, ${spec} }`,
  )

type Case = readonly [title: string, files: Files, edits: Record<string, string | null>, losses: readonly string[]]

// prettier-ignore
const CASES: readonly Case[] = [
  ['a deleted file', { [PVC]: claim() }, { [PVC]: null }, PHOTOS],
  ['a deleted directory', { [PVC]: claim() }, { [PVC]: null, 'apps/web.yaml': null }, PHOTOS],
  ['a document removed from a file', { [PVC]: `${claim()}---\n${claim('b')}` }, { [PVC]: claim('b') }, PHOTOS],
  ['an item removed from a List', { [PVC]: list(claim(), claim('b')) }, { [PVC]: list(claim('b')) }, PHOTOS],
  ['an entry dropped from the kustomization', LISTED, { [K]: kustomization(['web.yaml']) }, PHOTOS],
  ['a new kustomization that omits a file', { [PVC]: claim() }, { [K]: kustomization(['web.yaml']) }, PHOTOS],
  ['a changed namespace', LISTED, { [K]: listed('namespace: media') }, PHOTOS],
  ['a name prefix', LISTED, { [K]: listed('namePrefix: new-') }, PHOTOS],
  ['a rename', LISTED, { [PVC]: claim('pictures') }, PHOTOS],
  ['a deleting patch', LISTED, { [K]: listed(`patches: [{ patch: ${JSON.stringify(`$patch: delete\n${claim()}`)} }]`) }, PHOTOS],
  ['a renaming patch', LISTED, { [K]: listed(`patches: [{ target: { name: pho.* }, patch: '[{ op: replace, path: /metadata/name, value: x }]' }]`) }, PHOTOS],
  ['an edit to a base outside the directory', { [K]: kustomization(['../base']), 'base/kustomization.yaml': kustomization(['a.yaml']), 'base/a.yaml': claim() }, { 'base/a.yaml': deployment() }, PHOTOS],
  ['a dropped component', { [K]: kustomization([], 'components: [../c]'), 'c/kustomization.yaml': kustomization(['a.yaml']), 'c/a.yaml': claim() }, { [K]: kustomization([]) }, PHOTOS],
  ['a new ignore rule', { [PVC]: claim() }, { '.sourceignore': '/*\n!/apps/\npvc.*\n' }, PHOTOS],
  ['a no-prune mark that never reaches the cluster', LISTED, { [K]: kustomization(['web.yaml']), [PVC]: claim('photos', KEPT) }, PHOTOS],
  ['the no-prune mark of another engine', { [PVC]: claim('photos', 'annotations: { helm.sh/resource-policy: keep }') }, { [PVC]: null }, PHOTOS],
  ['a namespace with a marked claim', { [PVC]: claim('photos', `namespace: media, ${KEPT}`), 'apps/ns.yaml': object('Namespace', 'media') }, { 'apps/ns.yaml': null }, ['media', 'media/photos']],
  ['a CRD with a marked object', { [PVC]: object('acme.io/v1 Db', 'db', '{ storage: { size: 1Gi } }', KEPT), 'apps/crd.yaml': object('apiextensions.k8s.io/v1 CustomResourceDefinition', 'dbs.acme.io', '{ group: acme.io, names: { kind: Db } }') }, { 'apps/crd.yaml': null }, ['dbs.acme.io', 'default/db']],
  ['a Helm release', { [PVC]: release('{}') }, { [PVC]: null }, ['default/db']],
  ['a Helm release that gets another name', { [PVC]: release('{}') }, { [PVC]: release('{ releaseName: pg }') }, ['maybe default/db']],
  ['a Helm release whose persistence is turned off', { [PVC]: release('{ values: { persistence: { enabled: true } } }') }, { [PVC]: release('{}') }, ['maybe default/db']],
  ["an operator's resource with storage", { [PVC]: object('acme.io/v1 Db', 'db', '{ storage: { size: 1Gi } }') }, { [PVC]: null }, ['default/db']],
  ['a file that a nested Kustomization syncs', { 'apps/ks.yaml': sync('media'), 'media/a.yaml': claim() }, { 'media/a.yaml': deployment('b') }, PHOTOS],
  ['a nested Kustomization', { 'apps/ks.yaml': sync('media'), 'media/a.yaml': claim() }, { 'apps/ks.yaml': null }, ['default/media', 'default/photos']],
  ['a changed variable in a name', { 'apps/ks.yaml': sync('m', 'prune: true, postBuild: { substitute: { APP: photos } }'), 'm/a.yaml': claim('${APP}') }, { 'apps/ks.yaml': sync('m', 'prune: true, postBuild: { substitute: { APP: x } }') }, PHOTOS],
  ['a move between Kustomizations', { 'apps/ks.yaml': sync('m'), 'm/b.yaml': deployment('b'), [PVC]: claim() }, { [PVC]: null, 'm/a.yaml': claim() }, ['maybe default/photos']],
  ['a claim in a file that became invalid', { [PVC]: claim() }, { [PVC]: `${claim()}a: [` }, []],
  ['a claim that is dropped from a file that became invalid', { [PVC]: claim() }, { [PVC]: 'a: [' }, ['maybe default/photos']],
  ['a repair that drops a claim', { [PVC]: `${claim()}a: [` }, { [PVC]: deployment('b') }, [`maybe ${PVC}`]],
  ['a repaired kustomization', { ...LISTED, [K]: 'a: [' }, { [K]: kustomization(['web.yaml']) }, [`maybe ${K}`]],
  ['a claim in a file that only Go may be able to parse', { [PVC]: claim() }, { [PVC]: '  a: b\nc: d' }, ['maybe default/photos']],
  ['a claim below a kustomization that became invalid', LISTED, { [K]: 'a: [' }, []],
  ['a deleted invalid file that names a claim', { [PVC]: `${claim()}a: [` }, { [PVC]: null }, [`maybe ${PVC}`]],
  ['a removed remote base', { [K]: kustomization([REMOTE]) }, { [K]: kustomization([]) }, ['maybe https://github.com/acme/db//deploy']],
  ['a remote base in another namespace', { [K]: kustomization([REMOTE]) }, { [K]: kustomization([REMOTE], 'namespace: x') }, ['maybe https://github.com/acme/db//deploy']],
  ['a patch that is too large to read', LISTED, { [K]: listed('patches: [{ path: p.yaml }]'), 'apps/p.yaml': '#'.repeat(17 * 2 ** 20) }, ['maybe default/photos']],
  ['a new transformer', LISTED, { [K]: listed('transformers: [t.yaml]'), 'apps/t.yaml': object('builtin PrefixTransformer', 't') }, ['maybe default/photos']],
  ['a fully encrypted manifest', { [PVC]: 'kind: ENC[a]\nspec: ENC[b]\n' }, { [PVC]: null }, [`maybe ${PVC}`]],

  ['an object moved between files', { [PVC]: claim() }, { [PVC]: null, 'apps/media/b.yml': claim() }, []],
  ['an explicit default namespace', LISTED, { [K]: listed('namespace: default') }, []],
  ['a larger claim', LISTED, { [PVC]: claim('photos', '', '1Ti') }, []],
  ['a marked claim', { [PVC]: claim('photos', KEPT) }, { [PVC]: null }, []],
  ['a file that the kustomization never listed', { [K]: kustomization(['web.yaml']), [PVC]: claim() }, { [PVC]: null }, []],
  ['a nested Kustomization that does not prune', { 'apps/ks.yaml': sync('m', 'prune: false'), 'm/a.yaml': claim() }, { 'm/a.yaml': null }, []],
  ['a removed Kustomization that does not prune', { 'apps/ks.yaml': sync('m', 'prune: false'), 'm/a.yaml': claim() }, { 'apps/ks.yaml': null }, []],
  ['a Helm release with new values', { [PVC]: release('{}') }, { [PVC]: release('{ releaseName: db, values: { a: 1 } }') }, []],
  ['an upgraded remote base', { [K]: kustomization([REMOTE]) }, { [K]: kustomization([REMOTE.replace('1.2', '1.3')]) }, []],
  ['an upgraded release URL', { [K]: kustomization(['https://a.example/v1.2.0/a.yaml']) }, { [K]: kustomization(['https://a.example/v1.3.0/a.yaml']) }, []],
  ['an edit beside a remote base and an invalid file', { [K]: kustomization([REMOTE, 'pvc.yaml', 'web.yaml']), [PVC]: `${claim()}a: [` }, { 'apps/web.yaml': deployment('web', 2) }, []],
  ['a repaired file without data', { [PVC]: `${deployment('b')}a: [` }, { [PVC]: deployment('b') }, []],
  ['a deleted encrypted Secret', { [PVC]: 'kind: ENC[a]\nstringData: { a: b }\n' }, { [PVC]: null }, []],
]

test.each(CASES)('decides whether data is lost for %s', async (_, files, edits, losses) => {
  expect(lossesOf(await compare(files, edits))).toEqual(losses)
})

test('lists added, changed, removed and retained objects, and the size of a claim', async () => {
  const files = { [PVC]: claim(), 'apps/kept.yaml': claim('kept', KEPT), 'apps/same.yaml': deployment('same') }
  const edits = { [PVC]: deployment('new'), 'apps/kept.yaml': null, 'apps/web.yaml': deployment('web', 2) }
  const { objects, losses } = await compare(files, { ...edits, 'apps/same.yaml': `# Hi\n${deployment('same')}` })
  expect(objects.map(({ change, name }) => `${change} ${name}`)).toEqual([
    'retained default/kept',
    'removed default/photos',
    'added default/new',
    'changed default/web',
  ])
  expect(losses).toMatchObject([{ kind: 'PersistentVolumeClaim', size: '500Gi', file: PVC }])
})

test('names changed input that it cannot resolve, without quoting it or its credentials', async () => {
  const resources = ['https://ada:hunter2@a.example/b?ref=v1', 'pvc.yaml', 'absent.yaml']
  const { notes } = await compare({}, { [K]: kustomization(resources), [PVC]: 'password: [hunter2' })
  expect(notes).toHaveLength(3)
  expect(notes.join()).not.toContain('hunter2')
})

test('the repair of invalid Helm values needs approval', async () => {
  const files = (values: string): Files => ({
    'apps/db.yaml': release('{ valuesFrom: [{ kind: ConfigMap, name: values }] }'),
    'apps/map.yaml': `${object('ConfigMap', 'values')}data: { values.yaml: '${values}' }`,
  })
  const broken = files('persistence: { enabled: true')
  expect(lossesOf(await compare(broken, files('replicas: 2')))).toEqual(['maybe default/db'])
  expect(lossesOf(await compare(broken, { 'apps/web.yaml': deployment('web', 2) }))).toEqual([])
})

test('the approval of a repair does not cover a later push that drops a claim', async () => {
  const repairs = [`${claim()}---\n${claim('music')}`, claim()]
  const changes = await Promise.all(repairs.map((text) => compare({ [PVC]: `${repairs[0]}a: [` }, { [PVC]: text })))
  expect(new Set(changes.map(({ losses }) => losses[0]?.fingerprint)).size).toBe(2)
})

test.each([
  ['spec.values.persistence.enabled', ['maybe default/db']],
  ['spec.values.ingress.host', []],
])('a new value that a replacement copies to %s changes the release', async (field, losses) => {
  const source = 'source: { kind: ConfigMap, fieldPath: spec.value }'
  const replacements = `replacements: [{ ${source}, targets: [{ select: { kind: HelmRelease }, fieldPaths: [${field}] }] }]`
  const files = (value: string): Files => ({
    [K]: kustomization(['db.yaml', 'map.yaml'], replacements),
    'apps/db.yaml': release('{}'),
    'apps/map.yaml': object('ConfigMap', 'map', `{ value: ${value} }`),
  })
  const changes = await compare(files('a'), files('b'))
  expect(lossesOf(changes)).toEqual(losses)
  expect(changes.objects.map(({ name }) => name)).toEqual(['default/db', 'default/map'])
})

describe('each engine', () => {
  const files = Object.fromEntries(
    [
      'a.yaml',
      'b.json',
      '.c.yaml',
      '.sops.yaml',
      'sub/d.yml',
      'k/e.yaml',
      'k/unlisted.yaml',
      'f/fleet.yaml',
      'f/g.yaml',
    ].map((path) => [`apps/${path}`, claim(path)]),
  )
  test.each([
    ['flux', ['.c.yaml', 'a.yaml', 'f/fleet.yaml', 'f/g.yaml', 'k/e.yaml', 'sub/d.yml']],
    ['argocd', ['.c.yaml', '.sops.yaml', 'a.yaml', 'b.json']],
    ['fleet', ['a.yaml', 'b.json', 'k/e.yaml', 'k/unlisted.yaml', 'sub/d.yml']],
  ] as const)('%s applies its own rules to a directory without a kustomization', async (engine, names) => {
    const { objects } = await resolve({ ...files, 'apps/k/kustomization.yaml': kustomization(['e.yaml']) }, engine)
    expect(objects.map(({ name }) => name)).toEqual(names)
  })

  test.each([
    ['argocd', 'argocd.argoproj.io/sync-options: "Replace=true, Prune=false"'],
    ['fleet', 'helm.sh/resource-policy: keep'],
  ] as const)('%s honours its no-prune mark', async (engine, mark) => {
    const marked = { [PVC]: `${claim()}---\n${claim('kept', `annotations: { ${mark} }`)}` }
    expect(lossesOf(await compare(marked, { [PVC]: null }, engine))).toEqual(PHOTOS)
  })

  test('argocd follows Applications and ApplicationSets into the repository', async () => {
    const source = (path: string): string => `source: { repoURL: 'https://github.com/ada/homelab', path: '${path}' }`
    const generators = 'generators: [{ git: { directories: [{ path: set/* }] } }]'
    const nested = {
      'apps/a.yaml': object(
        'argoproj.io/v1alpha1 Application',
        'a',
        `{ ${source('a')}, destination: { namespace: a } }`,
      ),
      'apps/s.yaml': object(
        'argoproj.io/v1alpha1 ApplicationSet',
        's',
        `{ ${generators}, template: { spec: { ${source('{{path}}')} } } }`,
      ),
      'a/pvc.yaml': claim(),
      'set/one/pvc.yaml': claim(),
    }
    const changes = await compare(nested, { 'a/pvc.yaml': null, 'set/one/pvc.yaml': null }, 'argocd')
    expect(lossesOf(changes)).toEqual(['a/photos', 'default/photos'])
  })

  const application = (source: string): Files => ({
    'apps/a.yaml': object(
      'argoproj.io/v1alpha1 Application',
      'a',
      `{ source: { repoURL: '${REPOSITORY_URL}', path: a, ${source} } }`,
    ),
    'a/pvc.yaml': claim(),
  })
  const gitRepo = (spec = 'paths: [b]'): Files => ({
    'apps/repo.yaml': object('fleet.cattle.io/v1alpha1 GitRepo', 'b', `{ repo: '${REPOSITORY_URL}', ${spec} }`),
  })
  const FLEET = 'b/db/fleet.yaml'
  const helm = (rest: string): string => `helm: { repo: 'https://charts.example.org', chart: pg, ${rest} }`
  const RECREATE = 'annotations: { argocd.argoproj.io/sync-options: "Force=true,Replace=true" }'

  // prettier-ignore
  test.each<readonly [EngineName, ...Case]>([
    ['argocd', 'detects a kustomization despite an empty `directory`', { ...application('directory: { recurse: false }'), 'a/kustomization.yaml': kustomization(['pvc.yaml']) }, { 'a/kustomization.yaml': kustomization([]) }, PHOTOS],
    ['argocd', 'does not exclude a top-level file with a pattern for subdirectories', application("directory: { exclude: '**/pvc.yaml' }"), { 'a/pvc.yaml': deployment('b') }, PHOTOS],
    ['argocd', 'applies an override file', LISTED, { 'apps/.argocd-source.yaml': 'kustomize: { namePrefix: new- }' }, PHOTOS],
    ['argocd', 'ignores new images in an override file', LISTED, { 'apps/.argocd-source-apps.yaml': 'kustomize: { images: [a:2] }' }, []],
    ['argocd', 'recreates an object with Force and Replace', LISTED, { [PVC]: claim('photos', RECREATE) }, ['maybe default/photos']],
    ['fleet', 'does not ignore a path with a slash', { 'apps/.fleetignore': 'db/pvc.yaml', 'apps/db/pvc.yaml': claim() }, { 'apps/db/pvc.yaml': null }, PHOTOS],
    ['fleet', 'has no negated ignore rules', { [PVC]: claim() }, { 'apps/.fleetignore': 'p*.yaml\n!pvc.yaml' }, PHOTOS],
    ['fleet', 'ignores a directory at any depth', { 'apps/a/db/pvc.yaml': claim() }, { 'apps/.fleetignore': 'db/*' }, PHOTOS],
    ['fleet', 'expands globs in paths', { ...gitRepo("paths: ['b/*']"), 'b/db/pvc.yaml': claim() }, { 'b/db/pvc.yaml': null }, PHOTOS],
    ['fleet', 'builds the kustomization that fleet.yaml names', { ...gitRepo('bundles: [{ base: b/db }]'), [FLEET]: 'kustomize: { dir: k }', 'b/db/k/kustomization.yaml': kustomization(['pvc.yaml']), 'b/db/k/pvc.yaml': claim() }, { 'b/db/k/kustomization.yaml': kustomization([]) }, PHOTOS],
    ['fleet', 'takes the namespace from fleet.yaml', { ...gitRepo(), [FLEET]: '{}', 'b/db/pvc.yaml': claim() }, { [FLEET]: 'defaultNamespace: db' }, PHOTOS],
    ['fleet', 'reinstalls a bundle that moves', { ...gitRepo(), [FLEET]: '{}', 'b/db/pvc.yaml': claim() }, { [FLEET]: null, 'b/db/pvc.yaml': null, 'b/pg/fleet.yaml': '{}', 'b/pg/pvc.yaml': claim() }, ['maybe default/photos']],
    ['fleet', 'uninstalls the chart of a removed fleet.yaml', { ...gitRepo(), [FLEET]: helm('') }, { [FLEET]: null }, ['maybe pg']],
    ['fleet', 'uninstalls a renamed release', { ...gitRepo(), [FLEET]: helm('') }, { [FLEET]: helm('releaseName: b') }, ['maybe pg']],
    ['fleet', 'upgrades a chart in place', { ...gitRepo(), [FLEET]: helm('version: 1.0.0') }, { [FLEET]: helm('version: 1.1.0') }, []],
  ])('%s %s', async (engine, _, before, edits, losses) => {
    expect(lossesOf(await compare(before, edits, engine))).toEqual(losses)
  })

  test('fleet cannot rule out a removal from a chart template', async () => {
    const path = 'apps/templates/pvc.yaml'
    const chart = { 'apps/Chart.yaml': 'name: a', [path]: claim('{{ .Release.Name }}') }
    expect(lossesOf(await compare(chart, { [path]: null }, 'fleet'))).toEqual([`maybe ${path}`])
  })
})

test('returns the files that kustomize reads besides manifests', async () => {
  const rest = 'secretGenerator: [{ name: s, envs: [a.env], files: [key=../b.pem] }]\npatches: [{ path: p.yaml }]'
  const files = { [K]: kustomization([], rest), 'apps/a.env': '', 'b.pem': '', 'apps/p.yaml': deployment() }
  expect((await resolve({ ...files, 'apps/unused.yaml': '' })).files).toEqual(Object.keys(files).sort())
})

test('stops at a cycle of bases and at bases that multiply', async () => {
  expect((await resolve({ [K]: kustomization(['.']) })).unresolved).toMatchObject([{ reason: 'invalid', name: K }])
  const levels = Array.from({ length: 20 }, (_, i) => [
    `${i === 0 ? 'apps' : i}/kustomization.yaml`,
    kustomization(Array.from({ length: 9 }, () => `../${i + 1}`)),
  ])
  await expect(resolve(Object.fromEntries(levels))).rejects.toMatchObject({ code: 'manifests.too-complex' })
})
