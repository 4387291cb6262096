import { describe, expect, test } from 'vitest'
import { blueprint } from '../../../src/blueprint/blueprint.ts'
import { parseClusterSpec } from '../../../src/blueprint/spec.ts'
import { objectKey, RolloutScope } from '../../../src/core/model/rollout.ts'
import { rolloutScopes } from '../../../src/review/rollout-scope.ts'
import {
  bootstrapped,
  deployment,
  type Files,
  fluxSync,
  importedSpec,
  kustomization,
  object,
  REPOSITORY_URL,
  repositoryOf,
} from '../../support/manifests.ts'

const repository = { sshUrl: REPOSITORY_URL, branch: 'main', knownHosts: [] }
const FILE = 'clusters/home/cluster.yaml'
const APPS = 'clusters/home/apps'

/** The scope of `home` as lines. `null` deletes a file. */
async function scopeOf(before: Files, edits: Readonly<Record<string, string | null>>) {
  const after = Object.fromEntries(
    Object.entries({ ...before, ...edits }).filter((entry): entry is [string, string] => entry[1] !== null),
  )
  const found = (await rolloutScopes({ before: repositoryOf(before), after: repositoryOf(after), repository })).get(
    'home',
  )
  if (found === undefined) return undefined
  const { units, objects, incomplete, nearby = [], templated = [], unlisted } = RolloutScope.parse(found)
  const flags = ['followsGit', 'opaque', 'indirect', 'invalid'] as const
  return [
    ...units.map((unit) =>
      [
        objectKey(unit),
        unit.bundle,
        ...flags.filter((flag) => unit[flag]),
        unit.parent !== undefined && `after ${units[unit.parent]!.name}`,
      ]
        .filter(Boolean)
        .join(' '),
    ),
    ...objects.map(
      (one) =>
        `${one.removed ? '-' : '+'} ${objectKey(one)}${one.keeps === 'images' ? ' with the same images' : one.keeps === 'pods' ? ' with the same pods' : ''}`,
    ),
    ...nearby.map((one) => `near ${objectKey(one)}`),
    ...templated.map((one) => `like ${one.kind} ${one.name}`),
    ...(unlisted ? [`${unlisted} unlisted`] : []),
    ...(incomplete ? ['incomplete'] : []),
  ]
}

function managed(engine: string, version = '1.0.0'): Files {
  const text = `apiVersion: slipway.dev/v1alpha1
kind: Cluster
metadata: { name: home }
spec:
  imported: { connection: home, caFingerprint: 'sha256:${'ab'.repeat(32)}' }
  gitops: { engine: ${engine} }
  charts: { wiki: { repository: 'https://charts.example.org', chart: wiki, version: ${version} } }
`
  const { spec } = parseClusterSpec(text, FILE, { repository })
  return {
    [FILE]: text,
    ...Object.fromEntries(blueprint(spec!).bundle),
    [`${APPS}/kustomization.yaml`]: kustomization(['web.yaml', 'db.yaml']),
    [`${APPS}/web.yaml`]: deployment('web'),
    [`${APPS}/db.yaml`]: deployment('db'),
  }
}

describe.each([
  ['flux', 'Kustomization flux-system/apps followsGit', 'HelmRelease flux-system/wiki opaque after wiki'],
  ['argocd', 'Application argocd/apps followsGit', 'Application argocd/wiki opaque after slipway'],
  ['fleet', 'GitRepo fleet-local/slipway apps followsGit', 'GitRepo fleet-local/slipway wiki followsGit opaque'],
])('with %s', (engine, apps, release) => {
  test('an edit of one app touches only that app and its unit', async () => {
    expect(await scopeOf(managed(engine), { [`${APPS}/web.yaml`]: deployment('web', 2) })).toEqual([
      apps,
      '+ Deployment default/web with the same pods',
    ])
  })

  test('a chart bump touches the release, and not the apps', async () => {
    const scope = await scopeOf(managed(engine), managed(engine, '2.0.0'))
    expect(scope).toContain(release)
    expect(scope).not.toContain(apps)
  })

  test('a README, a comment and a file that no kustomization lists are no rollout', async () => {
    const edits = {
      'README.md': 'x',
      [`${APPS}/web.yaml`]: `# Web\n${deployment('web')}`,
      [`${APPS}/draft.yaml`]: deployment('draft'),
    }
    expect(await scopeOf(managed(engine), edits)).toBeUndefined()
  })
})

describe("with the user's own Flux", () => {
  const own = { ...bootstrapped(), [FILE]: importedSpec('flux'), '.sourceignore': `/${FILE}\n` }
  const APPS_UNIT = 'Kustomization flux-system/apps followsGit'
  const release = object(
    'helm.toolkit.fluxcd.io/v2 HelmRelease',
    'wiki',
    '{ chartRef: { kind: OCIRepository, name: wiki } }',
  )
  const source = (tag: string, interval = '1h') =>
    object('source.toolkit.fluxcd.io/v1 OCIRepository', 'wiki', `{ interval: ${interval}, ref: { tag: ${tag} } }`)
  const withRelease = { ...own, 'apps/wiki.yaml': release, 'apps/source.yaml': source('v1') }

  test.each([
    ['{ image: web:1, args: [-v] }', '+ Deployment default/web with the same images'],
    ['{ image: web:2 }', '+ Deployment default/web'],
  ])('says what the container %s keeps', async (container, expected) => {
    const web = (one: string) => ({
      'apps/photos/web.yaml': object('apps/v1 Deployment', 'web', `{ template: { spec: { containers: [${one}] } } }`),
    })
    expect(await scopeOf({ ...own, ...web('{ image: web:1 }') }, web(container))).toEqual([APPS_UNIT, expected])
  })

  test("a kustomization's `images` count as new images", async () => {
    const web = object('apps/v1 Deployment', 'web', '{ template: { spec: { containers: [{ image: web }] } } }')
    const tag = (newTag: string) => ({
      'apps/photos/kustomization.yaml': kustomization(['web.yaml'], `images: [{ name: web, newTag: ${newTag} }]`),
    })
    expect(await scopeOf({ ...own, 'apps/photos/web.yaml': web, ...tag('v1') }, tag('v2'))).toEqual([
      APPS_UNIT,
      '+ Deployment default/web',
    ])
  })

  test('a new Kustomization waits for the one that applies it', async () => {
    expect(
      await scopeOf(own, { 'apps/more.yaml': fluxSync('more', './more'), 'more/db.yaml': deployment('db') }),
    ).toEqual([
      APPS_UNIT,
      'Kustomization flux-system/more followsGit after apps',
      '+ Deployment default/db',
      '+ Kustomization flux-system/more',
    ])
  })

  test('the objects of a removed Kustomization belong to the unit that removes it', async () => {
    const before = { ...own, 'apps/more.yaml': fluxSync('more', './more'), 'more/db.yaml': deployment('db') }
    expect(await scopeOf(before, { 'apps/more.yaml': null })).toEqual([
      APPS_UNIT,
      '- Deployment default/db',
      '- Kustomization flux-system/more',
    ])
  })

  test('a new tag of a chart source touches its release, and a new interval does not', async () => {
    expect(await scopeOf(withRelease, { 'apps/source.yaml': source('v2') })).toContain(
      'HelmRelease default/wiki opaque indirect after apps',
    )
    expect(await scopeOf(withRelease, { 'apps/source.yaml': source('v1', '2h') })).toEqual([
      APPS_UNIT,
      '+ OCIRepository default/wiki',
    ])
  })

  test('a ConfigMap touches the workloads that read it, and not those that only share its name', async () => {
    const reading = object(
      'apps/v1 Deployment',
      'reader',
      '{ template: { spec: { volumes: [{ name: v, configMap: { items: [{ key: a }], name: web } }] } } }',
    )
    const named = object('apps/v1 Deployment', 'other', '{ template: { spec: { containers: [{ name: web }] } } }')
    const before = { ...own, 'apps/a.yaml': `${reading}---\n${named}`, 'apps/config.yaml': object('ConfigMap', 'web') }
    expect(await scopeOf(before, { 'apps/config.yaml': object('ConfigMap', 'web', '{ a: 1 }') })).toEqual([
      APPS_UNIT,
      '+ Deployment default/reader with the same pods',
      '+ ConfigMap default/web',
    ])
  })

  describe('and a chart in Git', () => {
    const reader = (image: string) =>
      object(
        'apps/v1 Deployment',
        'site',
        `{ template: { spec: { containers: [{ image: ${image} }], volumes: [{ configMap: { name: web } }] } } }`,
      )
    const chart = (version: string) => ({
      'charts/site/Chart.yaml': `apiVersion: v2\nname: site\nversion: ${version}\n`,
    })
    const before = {
      ...own,
      ...chart('1.0.0'),
      'charts/site/templates/site.yaml': reader('one'),
      'apps/config.yaml': object('ConfigMap', 'web'),
      'apps/site.yaml': object(
        'helm.toolkit.fluxcd.io/v2 HelmRelease',
        'site',
        '{ chart: { spec: { chart: ./charts/site, sourceRef: { kind: GitRepository, name: flux-system, namespace: flux-system } } } }',
      ),
    }

    test('a ConfigMap that its pods read does not wait for an upgrade', async () => {
      expect(await scopeOf(before, { 'apps/config.yaml': object('ConfigMap', 'web', '{ a: 1 }') })).toEqual([
        APPS_UNIT,
        '+ ConfigMap default/web',
        'near HelmRelease default/site',
        'near Deployment default/site',
      ])
    })
  })

  test('an object whose name Git does not tell is counted', async () => {
    expect(await scopeOf(own, { 'apps/named.yaml': object('Service', '${NAME}') })).toEqual([
      APPS_UNIT,
      'like Service ${NAME}',
      '1 unlisted',
    ])
  })

  test('breaking a file marks its unit and removes nothing, and repairing it is a rollout too', async () => {
    const broken = { 'apps/photos/web.yaml': 'kind: [' }
    expect(await scopeOf(own, broken)).toEqual([`${APPS_UNIT} invalid`])
    expect(await scopeOf({ ...own, 'apps/stray.yaml': 'kind: [' }, { 'apps/stray.yaml': null })).toEqual([APPS_UNIT])
  })

  test('a remote base, or a name from an unknown variable, makes all workloads of the unit count', async () => {
    const based = (ref: string) => ({
      'apps/kustomization.yaml': kustomization([`https://example.org/base?ref=${ref}`]),
    })
    expect(await scopeOf({ ...own, ...based('v1') }, based('v2'))).toEqual([`${APPS_UNIT} opaque`])
    expect(await scopeOf(own, { 'apps/named.yaml': deployment('${NAME}') })).toEqual([
      `${APPS_UNIT} opaque`,
      'like Deployment ${NAME}',
    ])
  })

  test('more workloads than a rollout can list make it incomplete', async () => {
    const many = Array.from({ length: 301 }, (_, index) => deployment(`web-${index}`)).join('---\n')
    expect((await scopeOf(own, { 'apps/many.yaml': many }))?.at(-1)).toBe('incomplete')
  })
})
