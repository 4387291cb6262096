import { describe, expect, test } from 'vitest'
import { type Facts, noFacts, type ReleasedVolume } from '../../../src/core/model/facts.ts'
import type { Inventory } from '../../../src/core/model/health.ts'
import { reviewManifests } from '../../../src/review/review-manifests.ts'
import type { EngineName } from '../../../src/core/spec/cluster-spec.ts'
import {
  bootstrapped,
  claim,
  deployment,
  type Files,
  fluxSync,
  importedSpec,
  kustomization,
  object,
  REPOSITORY_URL,
  repositoryOf,
} from '../../support/manifests.ts'
import { lossesOf } from './compare.ts'

type Edits = Readonly<Record<string, string | null>>

const BASE = 'b'.repeat(40)

async function review(files: Files, edits: Edits, facts?: Facts) {
  const after = Object.entries({ ...files, ...edits }).filter((entry): entry is [string, string] => entry[1] !== null)
  const reviews = await reviewManifests({
    before: { ...repositoryOf(files), commit: BASE },
    after: repositoryOf(Object.fromEntries(after)),
    repository: { sshUrl: REPOSITORY_URL, branch: 'main', knownHosts: [] },
    loadFacts: async () => facts,
  })
  const warnings = reviews.flatMap((one) => one.warnings ?? [])
  return {
    reviews,
    losses: reviews.flatMap(lossesOf),
    notes: reviews.flatMap(({ notes }) => notes),
    warnings,
    codes: warnings.map(({ code }) => code.replace('manifests.', '')),
  }
}

const built = (engine: EngineName = 'flux', name = 'home'): Files => ({
  [`clusters/${name}/cluster.yaml`]: `apiVersion: slipway.dev/v1alpha1
kind: Cluster
metadata: { name: ${name} }
spec:
  kubernetes: { distribution: kubeadm, version: 1.36.3 }
  network: { pods: 10.244.0.0/16, services: 10.96.0.0/12, cni: { kind: flannel } }
  providers:
    pve: { kind: proxmox, connection: lab, image: debian-13, storage: local-zfs, bridge: vmbr0, gateway: 10.4.0.1 }
  machines:
    - { name: cp-1, role: control-plane, provider: pve, node: pve1, id: 401, address: 10.4.0.11/24, cores: 4, memory: 8GiB, disk: 40GiB }
  gitops: { engine: ${engine} }
`,
  [`clusters/${name}/apps/web.yaml`]: deployment(),
})
const ENGINES = ['flux', 'argocd', 'fleet'] as const
const IMPORTED = {
  ...bootstrapped(),
  'clusters/home/cluster.yaml': importedSpec(),
  '.sourceignore': '/clusters/home/cluster.yaml\n',
}
const APPS = 'clusters/home/apps'
const [NEW, OTHER, K] = [`${APPS}/new.yaml`, `${APPS}/other.yaml`, `${APPS}/kustomization.yaml`]
const release = (namespace: string, spec = ''): string =>
  object(
    'helm.toolkit.fluxcd.io/v2 HelmRelease',
    'db',
    `{ chart: { spec: { chart: db } }, ${spec} }`,
    `namespace: ${namespace}`,
  )

describe('a manifest that the review does not reach', () => {
  const PVC = 'services/photos/pvc.yaml'

  test.each([...ENGINES.map((engine) => built(engine)), IMPORTED])('is named (%#)', async (files) => {
    const changed = await review({ ...files, [PVC]: claim() }, { [PVC]: claim('photos', '', '1Ti') })
    expect(changed).toMatchObject({ losses: [], notes: [expect.stringContaining(`\`${PVC}\` is changed`)] })
    const deleted = await review({ ...files, [PVC]: claim() }, { [PVC]: null })
    expect(deleted).toMatchObject({ losses: [], notes: [expect.stringContaining('PersistentVolumeClaim `photos`')] })
  })

  test.each([
    ['a/kustomization.yaml', 'resources: []\n'],
    ['a/fleet.yaml', 'helm: {}\n'],
    [
      'a/list.json',
      '{"apiVersion":"v1","kind":"List","items":[{"apiVersion":"v1","kind":"Service","metadata":{"name":"a"}}]}',
    ],
    ['a/templates/web.yaml', 'apiVersion: v1\nkind: Service\nmetadata:\n  name: {{ .Release.Name }}\n'],
    ['a/secret.sops.yaml', 'apiVersion: ENC[a]\nkind: ENC[b]\nmetadata:\n  name: ENC[c]\n'],
  ])('includes %s', async (path, text) => {
    expect((await review({ ...built(), [path]: text }, { [path]: null })).notes).toEqual([
      expect.stringContaining(path),
    ])
  })

  test.each([
    ['.github/workflows/ci.yaml', 'on: push\njobs: {}\n'],
    ['renovate.json', '{ "extends": [] }'],
    ['Taskfile.yaml', 'version: "3"\ntasks: { a: { cmds: ["echo {{.A}}"] } }\n'],
    ['.taskfiles/job.yaml', deployment()],
    [
      'talos/node.yaml',
      'version: v1alpha1\nmachine: {}\n---\napiVersion: v1alpha1\nkind: HostnameConfig\nhostname: a\n',
    ],
    ['k0sctl.yaml', object('k0sctl.k0sproject.io/v1beta1 Cluster', 'home')],
    ['clusters/home/secrets/token.sops.yaml', object('Secret', 'token')],
  ])('is not %s', async (path, text) => {
    expect((await review({ ...built(), [path]: text }, { [path]: `${text}\n` })).reviews).toEqual([])
  })

  test("is not one that another cluster's review reaches, or one of a new cluster", async () => {
    const both = { ...built(), ...built('argocd', 'lab') }
    const { reviews } = await review(both, { 'clusters/lab/apps/web.yaml': deployment('web', 2) })
    expect(reviews).toMatchObject([{ cluster: 'lab', notes: [] }])
    expect((await review(built(), built('flux', 'lab'))).reviews).toEqual([])
  })

  test('is named once, under the nearest cluster', async () => {
    const files = { ...built(), ...built('argocd', 'lab') }
    const { reviews } = await review(files, { 'clusters/lab/apps/sub/web.yaml': deployment() })
    expect(reviews).toMatchObject([{ cluster: 'lab', notes: [expect.stringContaining('sub/web.yaml')] }])
  })

  test('is counted among many, and the one with data is named first', async () => {
    const many = Object.fromEntries(Array.from({ length: 310 }, (_, at) => [`a/${at}.yaml`, deployment()]))
    const { notes } = await review({ ...built(), [PVC]: claim() }, { ...many, [PVC]: null })
    expect([notes[0], ...notes.slice(5)]).toEqual(
      [PVC, '295 more', '11 changed'].map((part) => expect.stringContaining(part)),
    )
  })

  const application = (source: string): string =>
    object('argoproj.io/v1alpha1 Application', 'root', `{ source: { ${source} } }`)
  const own = `repoURL: '${REPOSITORY_URL}'`
  // prettier-ignore
  const HIDDEN: readonly (readonly [string, Files])[] = [
    ['a chart that lists its files', { [NEW]: application(`${own}, path: root`), 'root/Chart.yaml': 'name: root', 'root/templates/a.yaml': '{{ range .Files.Glob "*" }}\nkind: Application\n{{ end }}' }],
    ['a downloaded chart of Applications', { [NEW]: application(`repoURL: 'https://charts.test', chart: apps, helm: { valuesObject: { a: { source: { ${own}, path: services/photos } } } }`) }],
    ['a path from a plugin generator', { [NEW]: object('argoproj.io/v1alpha1 ApplicationSet', 'set', `{ generators: [{ plugin: {} }], template: { spec: { source: { ${own}, path: 'services/{{app}}' } } } }`) }],
    ['a ResourceSet', { [NEW]: object('fluxcd.controlplane.io/v1 ResourceSet', 'set', "{ resources: [{ spec: { path: './services/<< inputs.app >>' } }] }") }],
    ['an OCI artifact', { [NEW]: fluxSync('oci', './').replace('GitRepository', 'OCIRepository') }],
  ]

  test.each(HIDDEN)('needs approval to remove data if %s may apply it', async (_, hidden) => {
    const files = { ...built('argocd'), ...hidden, [PVC]: claim() }
    expect((await review(files, { [PVC]: null })).losses).toEqual(['maybe photos'])
    expect((await review(files, { [PVC]: claim('photos', '', '1Ti') })).losses).toEqual([])
    expect((await review(files, { [PVC]: null, 'services/photos/claim.yaml': claim() })).losses).toEqual([])
  })

  test('needs no approval outside the paths that may be applied', async () => {
    const files = { ...built('argocd'), ...HIDDEN[2]?.[1], 'archive/pvc.yaml': claim() }
    expect((await review(files, { 'archive/pvc.yaml': null })).losses).toEqual([])
  })
})

describe('a manifest that no kustomization lists', () => {
  const listed = (engine?: EngineName): Files => ({ ...built(engine), [K]: kustomization(['web.yaml']) })

  test.each(ENGINES)('gets a warning instead of a note with %s', async (engine) => {
    expect(await review(listed(engine), { [NEW]: deployment('new') })).toMatchObject({
      notes: [],
      warnings: [{ code: 'manifests.unlisted', file: NEW, remedy: `Add \`new.yaml\` to \`resources\` in \`${K}\`.` }],
    })
  })

  test('gets one warning for a new directory', async () => {
    const edits = { [`${APPS}/db/kustomization.yaml`]: kustomization(['a.yaml']), [`${APPS}/db/a.yaml`]: claim() }
    expect((await review(listed(), edits)).warnings).toMatchObject([{ remedy: expect.stringContaining('Add `db` ') }])
  })

  // prettier-ignore
  test.each<readonly [string, Edits]>([
    ['is listed', { [K]: kustomization(['web.yaml', 'new.yaml']) }],
    ['is commented out', { [K]: `${kustomization(['web.yaml'])}# - ./new.yaml\n` }],
    ['is listed by an unused overlay', { 'overlay/kustomization.yaml': kustomization([`../${NEW}`]) }],
    ['is decrypted by KSOPS', { [K]: kustomization(['web.yaml'], 'generators: [g.yaml]'), [`${APPS}/g.yaml`]: 'kind: ksops\nfiles: [./new.yaml]\n' }],
    ['is beside an invalid kustomization', { [K]: 'a: [' }],
    ['is no manifest', { [NEW]: 'replicas: 2\n' }],
  ])('gets no warning if it %s', async (_, edits) => {
    expect((await review(listed(), { [NEW]: deployment('new'), ...edits })).codes).toEqual([])
  })
})

describe('an object that needs another', () => {
  const inMedia = object('apps/v1 Deployment', 'player', '{}', 'namespace: media')
  const ingress = (service: string, metadata = ''): string =>
    object(
      'networking.k8s.io/v1 Ingress',
      'web',
      `{ rules: [{ http: { paths: [{ backend: { service: { name: '${service}' } } }] } }] }`,
      metadata,
    )
  const certificate = (reference: string): string =>
    object('cert-manager.io/v1 Certificate', 'web', `{ issuerRef: { ${reference} } }`)
  const issuer = (name: string): string => object('cert-manager.io/v1 ClusterIssuer', name)
  const PROD = certificate('kind: ClusterIssuer, name: prod')
  const monitor = object('monitoring.coreos.com/v1 ServiceMonitor', 'web')
  const crd = (version: string): string =>
    object(
      'apiextensions.k8s.io/v1 CustomResourceDefinition',
      'a',
      `{ group: monitoring.coreos.com, names: { kind: ServiceMonitor }, versions: [{ name: ${version} }] }`,
    )
  const application = (more: string, server = 'https://kubernetes.default.svc'): Edits => ({
    [NEW]: object(
      'argoproj.io/v1alpha1 Application',
      'media',
      `{ source: { repoURL: '${REPOSITORY_URL}', path: media }, destination: { server: '${server}', namespace: media }, ${more} }`,
    ),
    'media/player.yaml': deployment('player'),
  })

  test.each(ENGINES)('gets a warning with its file, with %s', async (engine) => {
    const edits = { [NEW]: [inMedia, ingress('wbe'), PROD, object('batch/v1beta1 CronJob', 'a')].join('---\n') }
    expect((await review(built(engine), edits)).warnings).toMatchObject([
      { code: 'manifests.no-kind', file: NEW, line: 16, remedy: 'Use `apiVersion: batch/v1`.' },
      { code: 'manifests.no-namespace', file: NEW, line: 1, what: expect.stringContaining('`media`') },
      { code: 'manifests.no-service', file: NEW, line: 6, what: expect.stringContaining('`default/wbe`') },
      { code: 'manifests.no-issuer', file: NEW, line: 11, what: expect.stringContaining('`prod`') },
    ])
  })

  // prettier-ignore
  test.each<readonly [string, Files, Edits, readonly string[]]>([
    ['a namespace in the same change', {}, { [NEW]: inMedia, [OTHER]: object('Namespace', 'media') }, []],
    ['a namespace that is already in use', { [OTHER]: claim('a', 'namespace: media') }, { [NEW]: inMedia }, []],
    ['an edit to an object with an old mistake', { [NEW]: inMedia }, { [NEW]: inMedia.replace('{}', '{ replicas: 2 }') }, []],
    ['the namespace of a release', { [OTHER]: release('default', 'targetNamespace: media') }, { [NEW]: inMedia }, []],
    ['a namespace in the values of a release', { [OTHER]: release('default', 'values: { namespaces: [media] }') }, { [NEW]: inMedia }, []],
    ['a namespace beside an unrelated release', { [OTHER]: release('default') }, { [NEW]: inMedia }, ['no-namespace']],
    ['a release in a missing namespace', {}, { [NEW]: release('media') }, ['no-namespace']],
    ['a namespace in a file outside the review', { 'bootstrap/ns.yaml': object('Namespace', 'media') }, { [NEW]: inMedia }, []],
    ['a namespace beside an encrypted file', { [OTHER]: 'kind: ENC[a]\nmetadata: { name: "ENC[b]" }\n' }, { [NEW]: inMedia }, []],
    ['a namespace beside a remote base', { [`${APPS}/a/kustomization.yaml`]: kustomization(['https://a.test/a.yaml']) }, { [NEW]: inMedia }, []],
    ['a namespace beside one with a variable', { [OTHER]: object('Namespace', '${APP}') }, { [NEW]: inMedia }, []],
    ['a namespace that is a variable', {}, { [NEW]: claim('a', "namespace: '${APP}'") }, []],
    ['a custom resource of unknown scope', {}, { [NEW]: object('acme.io/v1 Pool', 'a', '{}', 'namespace: media') }, []],
    ['an Application without CreateNamespace', {}, application(''), ['no-namespace']],
    ['an Application with CreateNamespace', {}, application('syncPolicy: { syncOptions: [CreateNamespace=true] }'), []],
    ['an Application for another cluster', {}, application('', 'https://10.0.0.9:6443'), []],
    ["the namespace of a Fleet bundle", {}, { [NEW]: object('fleet.cattle.io/v1alpha1 GitRepo', 'a', `{ repo: '${REPOSITORY_URL}', paths: [media] }`, 'namespace: fleet-local'), 'media/fleet.yaml': 'defaultNamespace: media', 'media/a.yaml': inMedia }, []],

    ['a Service in Git', { [OTHER]: object('Service', 'web') }, { [NEW]: ingress('web') }, []],
    ['a Service in another namespace', { [OTHER]: object('Service', 'web', '{}', 'namespace: kube-system') }, { [NEW]: ingress('web') }, ['no-service']],
    ['a removed Service', { [OTHER]: object('Service', 'web'), [NEW]: ingress('web') }, { [OTHER]: null }, ['no-service']],
    ['a removed Service that is not pruned', { [OTHER]: object('Service', 'web', '{}', 'annotations: { kustomize.toolkit.fluxcd.io/prune: disabled }'), [NEW]: ingress('web') }, { [OTHER]: null }, []],
    ['a Service in a file that became invalid', { [OTHER]: object('Service', 'web'), [NEW]: ingress('web') }, { [OTHER]: 'a: [' }, []],
    ['a Service beside a release', { [OTHER]: release('default') }, { [NEW]: ingress('web') }, []],
    ["a Service beside an operator's resource", { [OTHER]: object('acme.io/v1 Db', 'db') }, { [NEW]: ingress('db-rw') }, []],
    ['a Service with a name prefix', {}, { [K]: kustomization(['new.yaml', 'other.yaml'], 'namePrefix: a-'), [OTHER]: object('Service', 'web'), [NEW]: ingress('web') }, []],
    ['a patched Ingress', {}, { [K]: kustomization(['new.yaml'], `patches: [{ target: { kind: Ingress }, patch: '[{ op: add, path: /a, value: b }]' }]`), [NEW]: ingress('web') }, []],

    ['a ClusterIssuer in Git', { [OTHER]: issuer('prod') }, { [NEW]: PROD }, []],
    ['a ClusterIssuer that is named as an Issuer', { [OTHER]: issuer('prod') }, { [NEW]: certificate('name: prod') }, ['no-issuer']],
    ['a misspelt annotation', { [OTHER]: `${issuer('prod')}---\n${release('default')}` }, { [NEW]: ingress('web', 'annotations: { cert-manager.io/cluster-issuer: prd }') }, ['no-issuer']],
    ['a ClusterIssuer that a chart may bring', { [OTHER]: release('default') }, { [NEW]: PROD }, []],
    ['an external issuer', {}, { [NEW]: certificate('name: prod, kind: Issuer, group: acme.io') }, []],

    ['a kind in the wrong group', {}, { [NEW]: object('Deployment', 'a') }, ['no-kind']],
    ['a custom kind', {}, { [NEW]: monitor }, []],
    ['a version that the CRD lacks', { [OTHER]: crd('v2') }, { [NEW]: monitor }, ['no-kind']],
  ])('decides from Git about %s', async (_, files, edits, codes) => {
    expect((await review({ ...built(), ...files }, edits)).codes).toEqual(codes)
  })

  test('trusts the Git of an imported cluster only if it defines all that it uses', async () => {
    const edits = { 'apps/player.yaml': inMedia }
    expect((await review(IMPORTED, edits)).codes).toEqual(['no-namespace'])
    expect((await review({ ...IMPORTED, 'apps/a.yaml': claim('a', 'namespace: by-hand') }, edits)).codes).toEqual([])
  })

  const factsWith = (inventory: Partial<Inventory>, commit = BASE): Facts => ({
    ...noFacts('home'),
    gitops: { engine: 'flux', status: { state: 'ready', commit } },
    health: {
      usage: [],
      unhealthyPods: [],
      unhealthyPodCount: 0,
      components: [],
      inventory: { apiVersions: ['cert-manager.io/v1'], ...inventory },
    },
  })
  const CHART = { [OTHER]: release('default') }

  // prettier-ignore
  test.each<readonly [string, Files, Edits, Facts, readonly string[]]>([
    ['a namespace that was made by hand', {}, { [NEW]: inMedia }, factsWith({ namespaces: ['media'] }, 'c'.repeat(40)), []],
    ['a Service that was made by hand', {}, { [NEW]: ingress('web') }, factsWith({ services: ['default/web'] }), []],
    ['a Service that still exists, and is removed', { [OTHER]: object('Service', 'web'), [NEW]: ingress('web') }, { [OTHER]: null }, factsWith({ services: ['default/web'] }), ['no-service']],
    ['a ClusterIssuer that no chart has brought', CHART, { [NEW]: PROD }, factsWith({ clusterIssuers: [] }), ['no-issuer']],
    ['issuers that could not be listed', CHART, { [NEW]: PROD }, factsWith({}), []],
    ['a kind that is not served', CHART, { [NEW]: monitor }, factsWith({}), ['no-kind']],
    ['a kind that is served', CHART, { [NEW]: monitor }, factsWith({ apiVersions: ['monitoring.coreos.com/v1'] }), []],
    ['a kind after facts from an earlier commit', CHART, { [NEW]: monitor }, factsWith({}, 'c'.repeat(40)), []],
    ['a kind with a new chart', {}, { ...CHART, [NEW]: monitor }, factsWith({}), []],
    ['a kind with its CRD', {}, { [OTHER]: crd('v1'), [NEW]: monitor }, factsWith({}), []],
  ])('decides with the facts about %s', async (_, files, edits, facts, codes) => {
    expect((await review({ ...built(), ...files }, edits, facts)).codes).toEqual(codes)
  })
})

test('a file that becomes invalid is reported without removals, and fails the check instead of needing approval', async () => {
  const files = {
    ...built(),
    [NEW]: `${deployment('a')}---\n${object('Namespace', 'media')}`,
    [OTHER]: claim('photos', 'namespace: media'),
  }
  expect((await review(files, { [NEW]: `a: b: c\n${object('Namespace', 'media')}` })).reviews).toMatchObject([
    {
      objects: [],
      notes: [expect.stringContaining('is invalid at line 1')],
      losses: [],
      problems: [{ code: 'manifests.unbuildable', file: NEW, line: 1 }],
    },
  ])
})

describe('a claim that comes back while its volume is retained', () => {
  const SHOP = 'namespace: shop'
  const retained = (path: string, change: Partial<ReleasedVolume> = {}): Facts => {
    const expiresAt = '2026-11-28T12:00:00.000Z'
    const volume = { name: 'pvc-1', state: 'retained', storageClass: '', claim: path, expiresAt, ...change } as const
    const volumes = { protected: 0, unprotected: 0, released: [volume], retainedByNode: {} }
    return { ...noFacts('home'), kubernetes: { version: '1.36.3', nodes: {}, components: {}, volumes } }
  }
  const warned = async (files: Files, edits: Edits, facts: Facts) =>
    (await review(files, edits, facts)).warnings.filter(({ code }) => code === 'manifests.starts-empty')
  const persistence = (enabled: boolean): string => release('shop', `values: { persistence: { enabled: ${enabled} } }`)

  test.each(ENGINES)('gets the expiry and the restore command with %s', async (engine) => {
    expect(await warned(built(engine), { [NEW]: claim('data', SHOP) }, retained('shop/data'))).toMatchObject([
      {
        file: NEW,
        what: expect.stringMatching(/start empty.*2026-11-28 12:00/),
        remedy: expect.stringContaining('slipway volumes restore home pvc-1'),
      },
    ])
  })

  test.each([
    [
      'shop/data-db-0',
      object('apps/v1 StatefulSet', 'db', '{ volumeClaimTemplates: [{ metadata: { name: data } }] }', SHOP),
    ],
    ['shop/db-1', object('postgresql.cnpg.io/v1 Cluster', 'db', '{}', SHOP)],
    ['shop/data-db-postgresql-0', release('shop')],
  ])('is recognized as %s of what creates it', async (path, text) => {
    expect(await warned(built(), { [NEW]: text }, retained(path))).toHaveLength(1)
    expect(await warned(built(), { [NEW]: text }, retained('shop/dbx'))).toEqual([])
    expect(await warned(built(), { [NEW]: text }, retained(path.replace('shop', 'blog')))).toEqual([])
  })

  test('is recognized in values that turn it on again, and in no other edit', async () => {
    const files = { ...built(), [NEW]: persistence(false) }
    expect(await warned(files, { [NEW]: persistence(true) }, retained('shop/db'))).toHaveLength(1)
    expect(await warned(files, { [OTHER]: deployment('api') }, retained('shop/db'))).toEqual([])
  })

  test('is recognized in an entry of `charts`', async () => {
    const spec = 'clusters/home/cluster.yaml'
    const entry =
      '  charts:\n    db: { repository: https://charts.example.org, chart: db, version: 1.0.0, namespace: shop }\n'
    expect(await warned(built(), { [spec]: `${built()[spec]}${entry}` }, retained('shop/db'))).toHaveLength(1)
  })

  test('is no mistake during its restore', async () => {
    const facts = retained('shop/data', { state: 'restoring' })
    expect(await warned(built(), { [NEW]: claim('data', SHOP) }, facts)).toEqual([])
  })
})
