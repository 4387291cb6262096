import { valueAt } from '../src/core/base/records.ts'
import type { Component, KubeObject } from '../src/core/model/component.ts'
import { conditionOf, lacksCrdOrWebhook } from '../src/core/model/conditions.ts'
import type { EngineKeys, FetchRequest, GitopsEngine, WatchedObject } from '../src/core/model/gitops-engine.ts'
import type { ClusterSpec } from '../src/core/spec/cluster-spec.ts'
import { sopsOperatorIdentity, sopsOperatorDecryptor } from '../src/core/gitops/sops-operator.ts'
import {
  DEPLOYMENTS_NAMESPACE,
  fetchNow,
  fleetBundleName,
  GIT_REPO,
  gitRepo,
  KEY_SECRET,
  NAMESPACE,
  SYSTEM_NAMESPACE,
} from './objects.ts'
import { renderFleet } from './render.ts'
import { keepsFleetFailure, readFleetFetch } from './status.ts'
import { withValues } from '../src/core/gitops/values.ts'
import { fleetUnits } from './units.ts'

const CHARTS = 'https://rancher.github.io/fleet-helm-charts/'

/** Fleet, standalone or as part of Rancher, managing the cluster that it runs on. */
export const fleet: GitopsEngine = {
  name: 'fleet',
  keepsFailure: keepsFleetFailure,
  install,
  point: (spec, components) => [gitRepo(spec, components)],
  credentials,
  render: renderFleet,
  removalEffect: (unit) => (valueAt(unit, 'keepResources') === true ? 'keeps' : 'uninstalls'),
  watched,
  watchedComponents: (components) =>
    components
      .filter(({ owner }) => owner === 'engine')
      .map((component) => ({
        apiVersion: 'fleet.cattle.io/v1alpha1',
        kind: 'BundleDeployment',
        namespace: DEPLOYMENTS_NAMESPACE,
        name: fleetBundleName(component),
      })),
  units: fleetUnits,
  readFetch: readFleetFetch,
  decryptors: [sopsOperatorDecryptor],
  // The GitRepo's fetch starts a job that recreates the bundles.
  requestComponentFetches: () => [],
  requestRetries,
  requestFetch: (spec, stamp) =>
    watched(spec).map((target) => ({
      target,
      patch: (live) => fetchNow(spec, stamp, live),
    })),
}

/** Rancher installs Fleet minutes after its own start. The namespace and the other CRDs appear earlier. */
const CREATED_BY_RANCHER = [
  { apiVersion: 'apiextensions.k8s.io/v1', kind: 'CustomResourceDefinition', name: 'gitrepos.fleet.cattle.io' },
  { apiVersion: 'fleet.cattle.io/v1alpha1', kind: 'Cluster', namespace: NAMESPACE, name: 'local' },
]

function install(spec: ClusterSpec, components: readonly Component[] = []): readonly Component[] {
  const rancher = components.find(({ name, owner }) => name === 'rancher' && owner === 'runner')
  if (rancher !== undefined) return [{ ...rancher, creates: CREATED_BY_RANCHER }]
  return [chart('fleet-crd', spec, []), withValues(chart('fleet', spec, ['fleet-crd']), spec.gitops.values)]
}

function chart(name: string, spec: ClusterSpec, waitsFor: readonly string[]): Component {
  const values = name === 'fleet' ? { bootstrap: { enabled: true }, insecureSkipHostKeyChecks: false } : {}
  return {
    name,
    namespace: SYSTEM_NAMESPACE,
    source: { from: 'chart', repository: CHARTS, chart: name, version: spec.gitops.version, values },
    waitsFor,
    owner: 'runner',
    stateful: false,
    secrets: [],
  }
}

function credentials(spec: ClusterSpec, keys: EngineKeys): readonly KubeObject[] {
  return [
    // Fleet also creates this namespace, but only some time after its controllers start.
    { apiVersion: 'v1', kind: 'Namespace', metadata: { name: NAMESPACE } },
    {
      apiVersion: 'v1',
      kind: 'Secret',
      metadata: { name: KEY_SECRET, namespace: NAMESPACE },
      type: 'kubernetes.io/ssh-auth',
      stringData: {
        'ssh-privatekey': keys.deployKey.privateKey,
        // This replaces Fleet's built-in known hosts, so it must be complete.
        known_hosts: spec.gitops.repository.knownHosts.map((line) => `${line}\n`).join(''),
      },
    },
    ...(keys.ageIdentity === undefined || !spec.gitops.secrets.sops ? [] : sopsOperatorIdentity(keys.ageIdentity)),
  ]
}

function watched(_spec: ClusterSpec): readonly WatchedObject[] {
  return [{ apiVersion: 'fleet.cattle.io/v1alpha1', kind: 'GitRepo', namespace: NAMESPACE, name: GIT_REPO }]
}

/**
 * The agent doubles its delay after each failure, up to 17 minutes, and a fetch of the same commit does not reset it. A
 * changed annotation makes it try at once.
 * @see rancher/fleet, internal/cmd/agent/controller/bundledeployment_controller.go (SetupWithManager)
 */
function requestRetries(deployments: readonly KubeObject[], stamp: string): readonly FetchRequest[] {
  return deployments
    .filter((deployment) => {
      const deployed = conditionOf(deployment, 'Deployed')
      return deployed?.status === 'False' && lacksCrdOrWebhook(deployed.message)
    })
    .map(({ apiVersion, kind, metadata: { name } }) => ({
      target: { apiVersion, kind, namespace: DEPLOYMENTS_NAMESPACE, name },
      patch: { metadata: { annotations: { 'slipway.dev/retry-requested-at': stamp } } },
    }))
}
