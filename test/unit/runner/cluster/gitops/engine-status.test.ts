import { expect, test } from 'vitest'
import { fleetBundleName } from '../../../../../fleet/objects.ts'
import type { KubeApi, ObjectRef } from '../../../../../runner/clients/kube-api.ts'
import {
  engineStatus,
  readFailingUnits,
  statusWithoutApps,
} from '../../../../../runner/cluster/gitops/engine-status.ts'
import type { Lan } from '../../../../../runner/lan/lan.ts'
import { engineOf } from '../../../../../src/blueprint/engines.ts'
import { Problem } from '../../../../../src/core/base/problem.ts'
import { publicEngineProblem } from '../../../../../src/core/gitops/engine-problem.ts'
import type { KubeObject } from '../../../../../src/core/model/component.ts'
import type { EngineName } from '../../../../../src/core/spec/cluster-spec.ts'
import { componentsOf } from '../../../../../templates/components/index.ts'
import { sampleSpec } from '../../../renderers/sample.ts'
import { CANARY } from '../fake-cluster.ts'

const ENGINES = ['flux', 'argocd', 'fleet'] as const
const COMMIT = 'c'.repeat(40)
const READY = {
  conditions: [{ type: 'Ready', status: 'True' }],
  sync: { status: 'Synced', revision: COMMIT },
  health: { status: 'Healthy' },
  commit: COMMIT,
  pollingCommit: COMMIT,
  gitJobStatus: 'Current',
}
const FAILED = {
  conditions: [
    { type: 'Ready', status: 'False', reason: 'ReconciliationFailed', message: CANARY },
    { type: 'SyncError', message: CANARY },
  ],
}

function specOf(name: EngineName) {
  const spec = sampleSpec(name)
  return { ...spec, gitops: { ...spec.gitops, secrets: { ...spec.gitops.secrets, separate: true } } }
}

/** @param broken - The name of the component that the engine cannot apply. */
function site(name: EngineName, broken?: string, overrides: Partial<KubeApi> = {}) {
  const failedBundle = { name: fleetBundleName({ name: broken ?? '' }), bundleState: 'ErrApplied', message: CANARY }
  const summary = broken === undefined ? {} : { errApplied: 1, nonReadyResources: [failedBundle] }
  const get = async (ref: ObjectRef) =>
    ref.kind === 'BundleDeployment'
      ? undefined
      : {
          ...ref,
          metadata: { name: ref.name, namespace: ref.namespace ?? '' },
          status: ref.name === broken ? FAILED : { ...READY, summary },
        }
  const lan = { engine: engineOf(name), spec: specOf(name) } as Lan
  const refs = [...lan.engine.watched(lan.spec), ...lan.engine.watchedComponents(componentsOf(lan.spec))]
  const list = async (_: string, kind: string) =>
    (await Promise.all(refs.filter((ref) => ref.kind === kind).map(get))).filter((one) => one !== undefined)
  return { kube: { get, list, serves: async () => false, ...overrides } as KubeApi, get, lan }
}

test.each(ENGINES)('%s: broken apps show in the status, and do not count for a machine run', async (name) => {
  const { lan, kube } = site(name, 'apps')
  expect(await engineStatus(lan, kube)).toMatchObject({ state: 'failed' })
  expect(await statusWithoutApps(lan, kube)).toMatchObject({ state: 'ready' })
})

test.each(ENGINES)('%s: a broken component counts, and a comment names it without its message', async (name) => {
  const component = componentsOf(specOf(name)).find(({ name: other }) => other === 'secrets')
  const { lan, kube } = site(name, component!.name)
  const status = await statusWithoutApps(lan, kube)
  expect(status).toMatchObject({ state: 'failed', message: expect.stringContaining(CANARY) })
  const { what } = publicEngineProblem(name, status, 'home')!
  expect(what).toContain(component!.name)
  expect(what).not.toContain(CANARY)
})

test('is not ready while an object cannot be read, or the root Kustomization is missing', async () => {
  const { lan, kube, get } = site('flux')
  const denied = new Problem({ code: 'kube.forbidden', what: 'denied', retry: 'later' })
  const unreadable = { ...kube, get: (ref: ObjectRef) => (ref.name === 'secrets' ? Promise.reject(denied) : get(ref)) }
  const unknown = { state: 'unknown', reason: 'Unreadable', message: expect.stringContaining('denied') }
  expect(await statusWithoutApps(lan, unreadable)).toMatchObject(unknown)
  expect(await engineStatus(lan, { ...kube, list: () => Promise.reject(denied) })).toMatchObject(unknown)
  expect(await engineStatus(lan, { ...kube, get: async () => undefined })).toEqual({ state: 'unknown' })
  const rootless = { ...kube, get: async (ref: ObjectRef) => (ref.kind === 'Kustomization' ? undefined : get(ref)) }
  expect(await engineStatus(lan, rootless)).toMatchObject({ state: 'unknown' })
})

test.each([
  ['Healthy', 1, 'ready', undefined],
  ['Decryption error', 1, 'failed', 'SopsSecret apps/db: DecryptionFailed: Decryption error'],
  ['Healthy', 0, 'failed', 'SopsSecret apps/db: OperatorNotRunning'],
  ['', 1, 'progressing', 'SopsSecret apps/db: NotDecrypted'],
])(
  'with a SopsSecret that says "%s" and %i operators, the engine is %s',
  async (message, replicas, state, expected) => {
    const list = async (apiVersion: string, kind: string) =>
      kind === 'Application'
        ? []
        : [
            {
              apiVersion,
              kind,
              metadata: { name: 'db', namespace: 'apps' },
              status: { message, availableReplicas: replicas },
            },
          ]
    const { lan, kube } = site('argocd', undefined, { serves: async () => true, list })
    const status = await engineStatus(lan, kube)
    expect([status.state, status.commit, status.message]).toEqual([state, COMMIT, expected])
  },
)

const OLDER = 'b'.repeat(40)
const revision = (commit: string): string => `main@sha1:${commit}`
const notReady = (reason: string, message: string) => ({
  lastAttemptedRevision: revision(COMMIT),
  conditions: [{ type: 'Ready', status: 'False', reason, message }],
})
const fluxObject = (kind: string, name: string, status: object, spec: object = {}): KubeObject => ({
  apiVersion: 'v1',
  kind,
  metadata: { namespace: 'flux-system', name },
  spec,
  status,
})

/** Slipway's Flux with further units. The runner may not read the sources of charts. */
function fluxWith(others: readonly KubeObject[], root: object = { ...READY, lastAppliedRevision: revision(COMMIT) }) {
  const objects = [
    fluxObject('GitRepository', 'flux-system', { ...READY, artifact: { revision: revision(COMMIT) } }),
    fluxObject('Kustomization', 'flux-system', root),
    ...others,
  ]
  return site('flux', undefined, {
    get: async ({ kind, name }) => objects.find((one) => one.kind === kind && one.metadata.name === name),
    async list(_, kind) {
      if (kind === 'OCIRepository') throw new Problem({ code: 'kube.forbidden', what: 'denied', retry: 'never' })
      return objects.filter((one) => one.kind === kind)
    },
  })
}

const NO_PATH = notReady('ArtifactFailed', 'kustomization path not found: stat /tmp/kustomization-1/photos')

test("the user's own units count for the status, causes first, and not for a machine run", async () => {
  const { lan, kube } = fluxWith([
    fluxObject('Kustomization', 'apps', notReady('HealthCheckFailed', "[HelmRelease/flux-system/db status: 'Failed']")),
    fluxObject('Kustomization', 'photos', NO_PATH),
    fluxObject('Kustomization', 'paused', NO_PATH, { suspend: true }),
    fluxObject('HelmRelease', 'db', notReady('UpgradeFailed', CANARY)),
  ])
  expect(await engineStatus(lan, kube)).toMatchObject({ state: 'failed', object: 'Kustomization flux-system/photos' })
  expect((await readFailingUnits(lan, kube)).map(({ reason }) => reason)).toEqual([
    'BuildFailed',
    'UpgradeFailed',
    'HealthCheckFailed',
  ])
  expect(await statusWithoutApps(lan, kube)).toEqual({ state: 'ready', commit: COMMIT })
})

test('a missing path is no failure until the root has applied the commit, which may remove the unit', async () => {
  const pruning = { lastAppliedRevision: revision(OLDER), conditions: [{ type: 'Ready', status: 'Unknown' }] }
  const { lan, kube } = fluxWith([fluxObject('Kustomization', 'photos', NO_PATH)], pruning)
  expect(await engineStatus(lan, kube)).toMatchObject({ state: 'progressing', commit: OLDER })
})

const chartRef = { kind: 'OCIRepository', name: 'db' }

test.each([
  ['ready', 'Kustomization', notReady('ArtifactFailed', 'Source is not ready, artifact not found, retrying in 30s')],
  ['ready', 'Kustomization', notReady('ArtifactFailed', 'failed to download archive: connection refused')],
  ['ready', 'Kustomization', notReady('HealthCheckCanceled', 'New reconciliation triggered by GitRepository/a/b')],
  ['failed', 'Kustomization', notReady('ArtifactFailed', 'GitRepository.source.toolkit.fluxcd.io "other" not found')],
  ['failed', 'HelmRelease', notReady('ArtifactFailed', 'could not get Source object: "db" not found')],
  [
    'ready',
    'HelmRelease',
    {
      conditions: [
        { type: 'Ready', status: 'False', reason: 'HealthCheckCanceled' },
        { type: 'Released', status: 'False', reason: 'UpgradeFailed' },
      ],
    },
  ],
])('Flux is %s with a %s that reports %j', async (state, kind, status) => {
  const { lan, kube } = fluxWith([fluxObject(kind, 'db', status, { chartRef })])
  expect(await engineStatus(lan, kube)).toMatchObject({ state })
})

test.each([
  ['is out of sync', { sync: { status: 'OutOfSync', revision: COMMIT }, resources: [{ status: 'OutOfSync' }] }],
  ['cannot compare', { sync: { status: 'Unknown', revision: 'main' }, conditions: [{ type: 'ComparisonError' }] }],
])('Argo CD reports the commit of its last sync while it %s', async (_, status) => {
  const history = [{ revision: 'a'.repeat(40) }, { revision: OLDER }]
  const get = async (ref: ObjectRef) => ({ ...ref, metadata: { name: ref.name }, status: { ...status, history } })
  const { lan, kube } = site('argocd', undefined, { get })
  expect(await engineStatus(lan, kube)).toMatchObject({ commit: OLDER })
})
