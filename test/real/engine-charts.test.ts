import { mkdtempSync, rmSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { textAt, valueAt } from '../../src/core/base/records.ts'
import { manifest, yamlDocument } from '../../src/core/gitops/manifest.ts'
import { engineArtifacts } from './engine-artifacts.ts'
import { CLUSTER, engineEnvironment, missingForEngines, type EngineEnvironment } from './engine-environment.ts'
import { skipNowWithout, skipWithout } from './prerequisites.ts'

const lacking = missingForEngines()
const WAIT = { timeout: 60_000, interval: 500 }
/** Flux and Fleet uninstall a release only after its unit is gone, and nothing shows that they will not. */
const UNINSTALL_MS = 5_000
const APPS = `clusters/${CLUSTER}/apps`
const SECRETS = `clusters/${CLUSTER}/secrets`

/** Strings that an engine could take for a template or a number. */
const TEXTS = { template: '${GREETING} {{ .Release.Name }}', hex: '0X1F', word: 'no' }
const DEFAULTS = { limits: { cpu: '200m', memory: '64Mi' }, probe: { path: '/healthz' } }
const WITH_NULLS = {
  values: { texts: TEXTS, limits: { cpu: null }, probe: null },
  rendered: { texts: TEXTS, limits: { memory: '64Mi' } },
}
const WITHOUT_NULLS = {
  values: { texts: TEXTS, probe: { path: '/ready' } },
  rendered: { ...DEFAULTS, texts: TEXTS, probe: { path: '/ready' } },
}

/** Two releases of one chart, each in the namespace of its name, and components with a volume and a namespace. */
const contents = (kept: object, pruned: object) => (mirror: string) => {
  const chart = { repository: `${mirror}/store`, chart: 'store', version: '1.0.0' }
  return `  charts: ${JSON.stringify({ kept: { ...chart, ...kept }, pruned: { ...chart, ...pruned } })}
  components:
    valkey: { storage: { size: 1Gi, class: manual } }
    quotas: { students: { pods: 5 } }`
}

const VOLUME = { storageClassName: 'manual', accessModes: ['ReadWriteOnce'] }
const claim = (name: string, annotations = {}) => ({
  apiVersion: 'v1',
  kind: 'PersistentVolumeClaim',
  metadata: { name, namespace: 'default', annotations },
  spec: { ...VOLUME, resources: { requests: { storage: '1Gi' } } },
})
const secret = (namespace: string, name: string) => ({
  apiVersion: 'v1',
  kind: 'Secret',
  metadata: { name, namespace },
  stringData: { password: 'not-a-password' },
})
const directory = (path: string, objects: Parameters<typeof manifest>[0]) => ({
  [`${path}/kustomization.yaml`]: yamlDocument({ resources: ['welcome.yaml', 'objects.yaml'] }),
  [`${path}/objects.yaml`]: manifest(objects),
})

const core = (namespace: string, rest: string) => `/api/v1/namespaces/${namespace}/${rest}`
const definition = (release: string) =>
  `/apis/apiextensions.k8s.io/v1/customresourcedefinitions/items.${release}.example.org`
const RETAINED = [
  core('kept', 'configmaps/values'),
  core('kept', 'persistentvolumeclaims/data'),
  definition('kept'),
  core('valkey', 'persistentvolumeclaims/valkey'),
  core('default', 'persistentvolumeclaims/annotated'),
  ...['kept', 'pruned', 'valkey', 'students'].map((name) => `/api/v1/namespaces/${name}`),
]
const DELETED = [
  core('pruned', 'configmaps/values'),
  core('pruned', 'persistentvolumeclaims/data'),
  '/apis/apps/v1/namespaces/valkey/deployments/valkey',
  core('students', 'resourcequotas/slipway'),
  core('default', 'persistentvolumeclaims/plain'),
]
/** The engines differ in whether they retain these. */
const OLD_SECRET = core('default', 'secrets/old')
const UNINSTALLED_CRD = definition('pruned')

const ENGINES = [
  {
    engine: 'argocd',
    keep: { 'argocd.argoproj.io/sync-options': 'Prune=false,Delete=false' },
    units: '/apis/argoproj.io/v1alpha1/applications',
    alsoRetains: [OLD_SECRET, UNINSTALLED_CRD],
    // Deleting the Application would run the chart's delete hooks.
    keptUnits: ['kept'],
  },
  {
    engine: 'fleet',
    keep: { 'helm.sh/resource-policy': 'keep' },
    units: '/apis/fleet.cattle.io/v1alpha1/bundledeployments',
    alsoRetains: [UNINSTALLED_CRD],
    keptUnits: [],
  },
  {
    engine: 'flux',
    keep: { 'kustomize.toolkit.fluxcd.io/prune': 'disabled' },
    units: '/apis/kustomize.toolkit.fluxcd.io/v1/kustomizations',
    alsoRetains: [OLD_SECRET],
    keptUnits: [],
  },
] as const

describe.each(ENGINES)('charts with the real $engine', skipWithout(lacking), (kind) => {
  const { engine, keep, units, alsoRetains, keptUnits } = kind
  let site: EngineEnvironment
  let missing: string | undefined
  let folder: string
  beforeAll(async () => {
    folder = mkdtempSync('/var/tmp/slipway-engine-programs-')
    const artifacts = await engineArtifacts(engine, folder)
    if ('missing' in artifacts) {
      missing = artifacts.missing
      return
    }
    site = await engineEnvironment({
      ...artifacts,
      gitops: `{ engine: ${engine}, interval: 10s, secrets: { sops: true, separate: true } }`,
      contents: contents({ values: WITH_NULLS.values, prune: true }, { values: WITHOUT_NULLS.values }),
    })
    // There is no provisioner, and an engine counts an unbound claim as not ready.
    for (const name of ['a', 'b', 'c', 'd', 'e'])
      await site.api.call('POST', '/api/v1/persistentvolumes', {
        metadata: { name },
        spec: { ...VOLUME, capacity: { storage: '1Gi' }, hostPath: { path: `${folder}/${name}` } },
      })
  })
  afterAll(async () => {
    await site?.[Symbol.asyncDispose]()
    rmSync(folder, { recursive: true, force: true })
  })
  beforeEach((context) => {
    skipNowWithout(context, missing)
    context.onTestFailed(async () => console.log(`${JSON.stringify(await site.get(units))}\n${site.node.logs('')}`))
  })

  const valuesOf = async (release: string): Promise<unknown> =>
    JSON.parse(textAt(await site.get(core(release, 'configmaps/values')), 'data', 'json') || 'null')
  const rendered = async () => ({ kept: await valuesOf('kept'), pruned: await valuesOf('pruned') })

  /** The UIDs by path of the objects that exist and are not being deleted. */
  async function existing(paths: readonly string[]): Promise<Record<string, unknown>> {
    const found = await Promise.all(paths.map(async (path) => [path, (await site.get(path))?.['metadata']] as const))
    return Object.fromEntries(
      found
        .filter(([, metadata]) => metadata !== undefined && valueAt(metadata, 'deletionTimestamp') === undefined)
        .map(([path, metadata]) => [path, valueAt(metadata, 'uid')]),
    )
  }
  async function unitNames(): Promise<readonly string[]> {
    const items = (await site.get(units))?.['items'] as readonly { metadata: { name: string } }[]
    return items.map(({ metadata }) => metadata.name)
  }

  test('installs a chart with its values, without the defaults that are set to null', async () => {
    console.log((await site.bringEngine()).join(', '))
    await expect.poll(rendered, WAIT).toEqual({ kept: WITH_NULLS.rendered, pruned: WITHOUT_NULLS.rendered })
  })

  test('upgrades a release when a null is added or removed', async () => {
    // `prune` changes in both directions too, for the next test.
    await site.merge(contents({ values: WITHOUT_NULLS.values }, { values: WITH_NULLS.values, prune: true }), {
      ...directory(APPS, [claim('annotated', keep), claim('plain')]),
      ...directory(SECRETS, [secret('valkey', 'valkey'), secret('default', 'old')]),
    })
    await expect.poll(rendered, WAIT).toEqual({ kept: WITHOUT_NULLS.rendered, pruned: WITH_NULLS.rendered })
  })

  test('retains volumes, namespaces and CRDs when charts, components and apps are removed', async () => {
    const all = [...RETAINED, ...DELETED, OLD_SECRET, UNINSTALLED_CRD]
    await expect.poll(async () => Object.keys(await existing(all)), WAIT).toEqual(all)
    const retained = [...RETAINED, ...alsoRetains]
    const deleted = all.filter((path) => !retained.includes(path))
    const before = await existing(retained)

    await site.merge(() => '', {
      ...directory(APPS, [secret('default', 'new-app')]),
      ...directory(SECRETS, [secret('default', 'new')]),
    })
    const added = [core('default', 'secrets/new-app'), core('default', 'secrets/new')]
    await expect.poll(async () => Object.keys(await existing(added)), WAIT).toEqual(added)
    await expect.poll(() => existing(deleted), WAIT).toEqual({})
    const unitsLeft = async () => (await unitNames()).filter((name) => /kept|pruned|valkey|namespaces/.test(name))
    await expect.poll(unitsLeft, WAIT).toEqual(keptUnits)
    await setTimeout(UNINSTALL_MS)
    expect(await existing(retained)).toEqual(before)
    expect(await unitsLeft()).toEqual(keptUnits)
  })
})
