import { describe, expect, test } from 'vitest'
import { argocd } from '../../../argocd/index.ts'
import { fleet } from '../../../fleet/index.ts'
import { flux } from '../../../flux/index.ts'
import type { KubeApi } from '../../../runner/clients/kube-api.ts'
import { listingReader, selectiveReader } from '../../../runner/cluster/rollout/reader.ts'
import { Problem } from '../../../src/core/base/problem.ts'
import type { KubeObject } from '../../../src/core/model/component.ts'

const [OLD, NEW] = ['1'.repeat(40), '2'.repeat(40)]

const object = (kind: string, spec: object, status: object, metadata: object = {}): KubeObject => ({
  apiVersion: 'v1',
  kind,
  metadata: { namespace: 'media', name: 'books', ...metadata },
  spec,
  status,
})
const notReady = (reason: string, message: string) => ({ type: 'Ready', status: 'False', reason, message })

describe('Flux', () => {
  const kustomization = (ready: object) =>
    flux.units.status({
      unit: object('Kustomization', {}, { lastAttemptedRevision: `main@sha1:${NEW}`, conditions: [ready] }),
      related: [],
    })

  test.each([
    [
      "failed early due to stalled resources: [Job/media/migrate status: 'Failed']",
      [{ object: 'Job media/migrate', verdict: 'failed', reason: 'HealthCheckFailed', commits: [NEW] }],
    ],
    [
      "timeout waiting for: [Deployment/media/web status: 'InProgress', ClusterIssuer/acme status: 'Failed', Job/media/a.b (unknown status)]",
      [
        { object: 'Deployment media/web', verdict: 'timed-out' },
        { object: 'ClusterIssuer acme', verdict: 'failed' },
        { object: 'Job media/a.b', verdict: 'timed-out' },
      ],
    ],
    ['context deadline exceeded', [{ object: 'Kustomization media/books', verdict: 'failed' }]],
  ])('names the objects of the health check that ended with "%s"', (error, unhealthy) => {
    expect(kustomization(notReady('HealthCheckFailed', `health check failed after 5s: ${error}`))).toMatchObject({
      applied: [NEW],
      failure: undefined,
      unhealthy,
    })
  })

  test.each(['HealthCheckCanceled', 'DependencyNotReady'])('only waits with %s', (reason) => {
    expect(kustomization(notReady(reason, ''))).toMatchObject({
      failure: undefined,
      unhealthy: undefined,
      waiting: { reason },
    })
  })

  const release = (spec: object) =>
    object('HelmRelease', spec, { helmChart: 'charts/media-books', conditions: [{ type: 'Ready', status: 'True' }] })
  const source = (status: object, spec = {}) =>
    object('OCIRepository', spec, { observedGeneration: 2, artifact: {}, ...status }, { generation: 2 })
  const error = notReady('OCIArtifactPullFailed', 'manifest unknown')

  test("asks for the sources of a release's chart", () => {
    expect(flux.units.related(release({ chartRef: { kind: 'OCIRepository', name: 'oci' } }))).toMatchObject([
      { kind: 'OCIRepository', namespace: 'media', name: 'oci', optional: true },
    ])
    const sourceRef = { kind: 'HelmRepository', namespace: 'charts', name: 'all' }
    expect(flux.units.related(release({ chart: { spec: { sourceRef } } }))).toMatchObject([
      sourceRef,
      { kind: 'HelmChart', namespace: 'charts', name: 'media-books' },
    ])
  })

  test.each([
    ['has not fetched its new spec', { observedGeneration: 1, conditions: [error] }],
    ['has no artifact', { artifact: undefined, conditions: [error] }],
    ['is stalled', { conditions: [error, { type: 'Stalled', status: 'True' }] }],
    ['is retrying', { observedGeneration: 1, conditions: [{ ...error, type: 'FetchFailed', status: 'True' }] }],
  ])('a ready release has failed if its source %s', (_, status) => {
    expect(flux.units.status({ unit: release({}), related: [source(status)] })).toMatchObject({
      isCurrent: false,
      failure: { symptom: { object: 'OCIRepository media/books', reason: error.reason, message: error.message } },
    })
  })

  test.each([
    ['still serves the chart', source({ conditions: [error] })],
    [
      'failed with an earlier spec',
      source({ observedGeneration: 1, conditions: [{ ...error, observedGeneration: 1 }] }),
    ],
    ['is suspended', source({}, { suspend: true })],
  ])('a release is not affected by a source that %s', (_, related) => {
    expect(flux.units.status({ unit: release({}), related: [related] })).toMatchObject({
      isCurrent: true,
      failure: undefined,
      paused: undefined,
    })
  })

  test.each([selectiveReader, listingReader])('only an optional source may be forbidden to %o', async (readerOf) => {
    const refuse = () => Promise.reject(new Problem({ code: 'kube.forbidden', what: 'forbidden', retry: 'never' }))
    const reader = readerOf({ get: refuse, list: refuse } as unknown as KubeApi)
    const query = { apiVersion: 'source.toolkit.fluxcd.io/v1', kind: 'HelmChart', name: 'books' }
    expect(await reader.find({ ...query, optional: true })).toEqual([])
    await expect(reader.find(query)).rejects.toMatchObject({ code: 'kube.forbidden' })
  })
})

describe('Argo CD', () => {
  const application = (status: object) =>
    argocd.units.status({
      unit: object(
        'Application',
        {},
        { sync: { status: 'Synced', revision: NEW }, health: { status: 'Healthy' }, ...status },
      ),
      related: [],
    })
  const job = { kind: 'Job', namespace: 'media', name: 'smoke' }
  const failedHook = (revision: string) => ({
    phase: 'Failed',
    syncResult: { revision, resources: [{ ...job, hookType: 'PostSync', hookPhase: 'Failed', message: 'backoff' }] },
  })

  test('a failed hook fails the sync, although every object is synced', () => {
    expect(application({ operationState: failedHook(NEW) })).toMatchObject({
      applied: [],
      failure: { commits: [NEW], symptom: { object: 'Job media/smoke', reason: 'HookFailed', message: 'backoff' } },
    })
  })

  test('a failed hook stays with its own commit when a later one has nothing to sync', () => {
    expect(application({ operationState: failedHook(OLD) })).toMatchObject({
      applied: [NEW],
      failure: undefined,
      unhealthy: [{ object: 'Job media/smoke', isHook: true, commits: [OLD] }],
    })
  })

  test.each([
    [{ ...job, health: { status: 'Degraded' } }, 'Job media/smoke'],
    [job, 'Application media/books'],
  ])('names what is degraded as closely as it can', (resource, named) => {
    expect(application({ health: { status: 'Degraded' }, resources: [resource] }).unhealthy).toMatchObject([
      { object: named, reason: 'Degraded', verdict: 'failed', commits: [NEW] },
    ])
  })

  test('only waits for a Deployment, whatever its name', () => {
    const message = 'waiting for healthy state of apps/Deployment/error-pages'
    expect(application({ operationState: { phase: 'Running', message } })).toMatchObject({
      failure: undefined,
      waiting: { reason: 'Syncing', message },
    })
  })
})

test("Fleet's objects that are not ready have failed or are awaited, once their bundle is applied", () => {
  const nonReadyStatus = [
    {
      kind: 'Job',
      namespace: 'media',
      name: 'migrate',
      summary: { error: true, message: ['Job Failed.', 'failed: 1/1'] },
    },
    { kind: 'Deployment', namespace: 'media', name: 'web', summary: { transitioning: true } },
  ]
  const labels = { 'fleet.cattle.io/commit': NEW }
  const unhealthy = (appliedDeploymentID: string) =>
    fleet.units.status({
      unit: object('GitRepo', {}, {}),
      related: [
        object('BundleDeployment', { deploymentID: 'new' }, { appliedDeploymentID, nonReadyStatus }, { labels }),
      ],
    }).unhealthy
  expect(unhealthy('new')).toMatchObject([
    { object: 'Job media/migrate', verdict: 'failed', message: 'Job Failed.; failed: 1/1', commits: [NEW] },
    { object: 'Deployment media/web', verdict: 'waiting' },
  ])
  expect(unhealthy('old')).toEqual([])
})
