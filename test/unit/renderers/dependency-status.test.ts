import { expect, test } from 'vitest'
import { flux } from '../../../flux/index.ts'
import { parse } from 'yaml'
import { argocd } from '../../../argocd/index.ts'
import { fleet } from '../../../fleet/index.ts'
import { valueAt } from '../../../src/core/base/records.ts'
import type { KubeObject } from '../../../src/core/model/component.ts'
import { componentsOf } from '../../../templates/components/index.ts'
import { sampleSpec } from './sample.ts'
import { statusFrom } from '../../support/engine-status.ts'

const COMMIT = 'c'.repeat(40)

/** A GitRepo with three bundles. Those that are not ready carry a message. */
function gitRepo(bundles: readonly { readonly bundleState: string; readonly message?: string }[], counts: object = {}) {
  const count = (state: string) => bundles.filter(({ bundleState }) => bundleState === state).length
  return {
    apiVersion: 'fleet.cattle.io/v1alpha1',
    kind: 'GitRepo',
    metadata: { name: 'slipway', generation: 1 },
    spec: { bundles: [{}, {}, {}] },
    status: {
      commit: COMMIT,
      pollingCommit: COMMIT,
      gitJobStatus: 'Current',
      observedGeneration: 1,
      conditions: [{ type: 'Ready', status: bundles.length === 0 ? 'True' : 'False', message: 'not all are ready' }],
      summary: {
        desiredReady: 3,
        ready: 3 - bundles.length,
        errApplied: count('ErrApplied'),
        notReady: count('NotReady'),
        waitApplied: count('WaitApplied'),
        nonReadyResources: bundles.map((bundle, i) => ({ name: `slipway-${i}`, ...bundle })),
        ...counts,
      },
    },
  }
}

const WAITS = { bundleState: 'ErrApplied', message: 'dependent bundle(s) are not ready: [slipway-monitoring]' }

test('Fleet is ready although a component lacks its Secret and another depends on it', () => {
  const status = statusFrom(fleet, [
    gitRepo([{ bundleState: 'NotReady', message: 'Deployment is not available' }, WAITS]),
  ])
  expect(status).toEqual({ state: 'ready', commit: COMMIT })
})

test('Fleet fails with the message of a bundle that cannot be applied', () => {
  const status = statusFrom(fleet, [
    gitRepo([WAITS, { bundleState: 'ErrApplied', message: 'cannot unmarshal number' }]),
  ])
  expect(status).toMatchObject({
    state: 'failed',
    object: 'Bundle slipway-1',
    reason: 'ErrApplied',
    message: 'Bundle slipway-1: ErrApplied: cannot unmarshal number',
  })
})

test('Fleet is not ready until every bundle of the commit is applied', () => {
  for (const repo of [gitRepo([{ bundleState: 'WaitApplied' }]), gitRepo([], { desiredReady: 0, ready: 0 })])
    expect(statusFrom(fleet, [repo])).toMatchObject({ state: 'progressing' })
})

test('Fleet is ready once the BundleDeployments are applied, even if the GitRepo counts lag', () => {
  const deployment = (name: string, { commit = COMMIT, applied = 'new', ready = true, message = '' }) => ({
    apiVersion: 'fleet.cattle.io/v1alpha1',
    kind: 'BundleDeployment',
    metadata: { name: `slipway-${name}`, labels: { 'fleet.cattle.io/commit': commit } },
    spec: { deploymentID: 'new' },
    status: {
      appliedDeploymentID: applied,
      ready,
      conditions: [{ type: 'Deployed', status: message === '' ? 'True' : 'False', message }],
    },
  })
  const state = (...deployments: readonly KubeObject[]) => statusFrom(fleet, [gitRepo([])], deployments)?.state
  const waiting = deployment('monitoring-route', { applied: 'old', message: WAITS.message })
  expect(state(deployment('apps', {}), deployment('monitoring', { ready: false }), waiting)).toBe('ready')
  expect(state(deployment('apps', { commit: 'b'.repeat(40) }))).toBe('progressing')
  expect(state(deployment('apps', { applied: 'old' }))).toBe('progressing')
  // Its dependency is ready now, so the next retry applies it.
  expect(state(deployment('monitoring', {}), waiting)).toBe('progressing')
})

/** An Application from the rendered bundle, with the given status. */
function application(name: string, status: object): KubeObject {
  const spec = {
    ...sampleSpec('argocd'),
    components: { 'cert-manager': { issuer: { selfSigned: true }, certificates: [] } },
  }
  const text = argocd.render(spec, componentsOf(spec)).get(`clusters/home/gitops/components/${name}.yaml`)
  const object = parse(text ?? '') as KubeObject
  const syncResult = { source: valueAt(object, 'spec', 'source') }
  const { operationState } = status as { operationState?: object }
  return { ...object, status: { ...status, operationState: operationState && { ...operationState, syncResult } } }
}

const synced = (health: string) => ({ sync: { status: 'Synced', revision: COMMIT }, health: { status: health } })
const refused = {
  sync: { status: 'OutOfSync', revision: COMMIT },
  health: { status: 'Missing' },
  operationState: {
    phase: 'Running',
    message: 'one or more objects failed to apply: no endpoints available. Retrying attempt #1',
  },
}

test('Argo CD ignores a failing component until its dependencies are healthy', () => {
  const root = { ...application('apps', synced('Healthy')), metadata: { name: 'slipway' } }
  const issuers = application('cert-manager-issuers', refused)
  const status = (health: string) => statusFrom(argocd, [root], [application('cert-manager', synced(health)), issuers])
  expect(status('Progressing')).toEqual({ state: 'ready', commit: COMMIT })
  expect(status('Healthy')).toMatchObject({ state: 'failed', message: expect.stringContaining('cert-manager-issuers') })
})

test('Argo CD retries manifests forever, and charts a limited number of times so that fixed values apply', () => {
  const limit = (name: string) => application(name, {})['spec']
  expect(limit('cert-manager-issuers')).toMatchObject({ syncPolicy: { retry: { limit: -1, refresh: true } } })
  expect(limit('cert-manager')).toMatchObject({ syncPolicy: { retry: { limit: 10 } } })
})

test.each([
  ['latest generation of object has not been reconciled', 'ready'],
  ['does not have an artifact', 'ready'],
  ["invalid chart reference: no 'metallb' chart with version matching '9.9.9' found", 'failed'],
])('a Flux release whose chart is not ready because of "%s" leaves the engine %s', (why, state) => {
  const object = (kind: string, condition: object) => ({
    apiVersion: 'v1',
    kind,
    metadata: { name: 'one' },
    status: { conditions: [{ type: 'Ready', ...condition }] },
  })
  const release = { status: 'False', reason: 'SourceNotReady', message: `HelmChart 'a/b' is not ready: ${why}` }
  expect(statusFrom(flux, [object('Kustomization', { status: 'True' })], [object('HelmRelease', release)])?.state).toBe(
    state,
  )
})

const NO_CRD =
  'Middleware/hello/redirect dry-run failed: no matches for kind "Middleware" in version "traefik.io/v1alpha1"'
const NO_WEBHOOK =
  'Certificate/hello/hello dry-run failed (InternalError): failed calling webhook "webhook.cert-manager.io"'

test.each([
  [NO_CRD, { status: 'False', reason: 'DependencyNotReady' }, 'progressing', 'apps'],
  [NO_WEBHOOK, { status: 'Unknown', reason: 'Progressing' }, 'progressing', 'apps'],
  [NO_CRD, { status: 'True' }, 'failed', 'apps'],
  [NO_CRD, { status: 'False', reason: 'HealthCheckFailed' }, 'failed', 'traefik'],
  ['kustomize build failed', { status: 'Unknown', reason: 'Progressing' }, 'failed', 'apps'],
])("Flux's apps report '%s' while a component is %j: %s", (message, traefik, state, named) => {
  const kustomization = (name: string, ready: object) => ({
    apiVersion: 'kustomize.toolkit.fluxcd.io/v1',
    kind: 'Kustomization',
    metadata: { name },
    status: { conditions: [{ type: 'Ready', ...ready }] },
  })
  const apps = kustomization('apps', { status: 'False', reason: 'ReconciliationFailed', message })
  expect(
    statusFrom(flux, [kustomization('flux-system', { status: 'True' })], [apps, kustomization('traefik', traefik)]),
  ).toMatchObject({ state, object: `Kustomization ${named}` })
})

/** As kubectl and Helm word it, from k8s.io/cli-runtime. */
const NO_MAPPING =
  'resource mapping not found for name: "redirect" namespace: "hello" from "": no matches for kind "Middleware" in version "traefik.io/v1alpha1"\nensure CRDs are installed first'
const NO_RESOURCE = 'the server could not find the requested resource'

test.each([
  [NO_MAPPING, 'Healthy', 'Progressing', 'progressing', 'apps'],
  [NO_RESOURCE, 'Healthy', 'Missing', 'progressing', 'apps'],
  [NO_WEBHOOK, 'Healthy', 'Progressing', 'progressing', 'apps'],
  // A later sync wave has not created its Applications yet.
  [NO_MAPPING, 'Progressing', 'Healthy', 'progressing', 'apps'],
  [NO_MAPPING, 'Healthy', 'Healthy', 'failed', 'apps'],
  [NO_MAPPING, 'Healthy', 'Degraded', 'failed', 'cert-manager'],
  ['field is immutable', 'Healthy', 'Progressing', 'failed', 'apps'],
])("Argo CD's apps report %j while the root is %s and a component %s: %s", (reason, root, other, state, named) => {
  const message = `one or more objects failed to apply, reason: ${reason}. Retrying attempt #3 at 2:04AM.`
  const apps = application('apps', { ...refused, operationState: { phase: 'Running', message } })
  expect(
    statusFrom(
      argocd,
      [{ ...application('apps', synced(root)), metadata: { name: 'slipway' } }],
      [apps, application('cert-manager', synced(other))],
    ),
  ).toMatchObject({ state, object: `Application argocd/${named}` })
})

test.each([
  [NO_MAPPING, [WAITS], 'progressing', 'apps'],
  [NO_WEBHOOK, [{ bundleState: 'NotReady' }], 'progressing', 'apps'],
  [NO_MAPPING, [], 'failed', 'apps'],
  [NO_MAPPING, [{ bundleState: 'Modified' }], 'failed', 'apps'],
  [NO_MAPPING, [{ bundleState: 'ErrApplied', message: 'chart not found' }], 'failed', '1'],
  ['field is immutable', [WAITS], 'failed', 'apps'],
])("Fleet's apps report %j beside the bundles %j: %s", (message, others, state, named) => {
  const apps = { name: 'slipway-apps', bundleState: 'ErrApplied', message }
  expect(statusFrom(fleet, [gitRepo([apps, ...others])])).toMatchObject({
    state,
    object: `Bundle slipway-${named}`,
  })
})

test.each([
  [[{ bundleState: 'WaitApplied' }], 'progressing'],
  [[{ bundleState: 'NotReady' }], 'progressing'],
  [[WAITS], 'failed'],
  [[], 'failed'],
])('a Fleet component lacks a CRD beside the bundles %j: %s', (others, state) => {
  const component = { name: 'slipway-traefik', bundleState: 'ErrApplied', message: NO_MAPPING }
  expect(statusFrom(fleet, [gitRepo([component, ...others])])?.state).toBe(state)
})
