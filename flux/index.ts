import { valueAt } from '../src/core/base/records.ts'
import { createsOnlyNamespaces } from '../src/core/gitops/bundle-directory.ts'
import type { Component, KubeObject } from '../src/core/model/component.ts'
import type { EngineKeys, GitopsEngine, WatchedObject } from '../src/core/model/gitops-engine.ts'
import type { ClusterSpec } from '../src/core/spec/cluster-spec.ts'
import { AGE_SECRET, gitRepository, NAMESPACE, REQUESTED, rootKustomization, SYNC } from './objects.ts'
import { renderFlux } from './render.ts'
import { readFluxFetch, readFluxDecryption } from './status.ts'
import { withValues } from '../src/core/gitops/values.ts'
import { fluxUnits } from './units.ts'

/** Flux, from the standard install manifest, which is entirely Apache-2.0. */
export const flux: GitopsEngine = {
  name: 'flux',
  keepsFailure: () => false,
  install: (spec) => [withValues(install(spec), spec.gitops.values)],
  point: (spec) => [gitRepository(spec), rootKustomization(spec)],
  credentials,
  render: renderFlux,
  removalEffect: (unit) => (valueAt(unit, 'spec', 'prune') === false ? 'keeps' : 'uninstalls'),
  watched,
  watchedComponents: (components) =>
    components
      .filter((component) => component.owner === 'engine' && !createsOnlyNamespaces(component))
      .flatMap(({ name, source }) => [
        // The HelmRelease reports the actual error. Its Kustomization only reports that it is waiting.
        ...(source.from === 'chart'
          ? [{ apiVersion: 'helm.toolkit.fluxcd.io/v2', kind: 'HelmRelease', namespace: NAMESPACE, name }]
          : []),
        { apiVersion: 'kustomize.toolkit.fluxcd.io/v1', kind: 'Kustomization', namespace: NAMESPACE, name },
      ]),
  units: fluxUnits,
  readFetch: readFluxFetch,
  decryptors: [{ apiVersion: 'kustomize.toolkit.fluxcd.io/v1', kind: 'Kustomization', read: readFluxDecryption }],
  // Kustomizations reconcile when their source changes.
  requestComponentFetches: () => [],
  requestFetch: (spec, stamp) =>
    watched(spec).map((target) => ({
      target,
      patch: { metadata: { annotations: { [REQUESTED]: stamp } } },
    })),
}

/**
 * Without this gate, a fix waits until the health check of the broken commit times out. An unknown gate stops a controller;
 * both know this one since Flux 2.8. helm-controller's `DefaultToRetryOnFailure` stays off, because it overrides the
 * `remediation` of the user's releases.
 * @see fluxcd/helm-controller, internal/features/features.go, and api/v2/helmrelease_types.go (GetRetry)
 */
const CANCEL_HEALTH_CHECKS = ['--feature-gates=CancelHealthCheckOnNewRevision=true']

function install(spec: ClusterSpec): Component {
  const { version, cancelHealthChecks = true } = spec.gitops
  const url = `https://github.com/fluxcd/flux2/releases/download/v${version}/install.yaml`
  const flags = {
    'Deployment/kustomize-controller': CANCEL_HEALTH_CHECKS,
    'Deployment/helm-controller': CANCEL_HEALTH_CHECKS,
  }
  return {
    name: 'flux',
    namespace: NAMESPACE,
    source: { from: 'url', url, version, ...(cancelHealthChecks && { flags }) },
    waitsFor: [],
    owner: 'runner',
    stateful: false,
    secrets: [],
  }
}

function credentials(spec: ClusterSpec, keys: EngineKeys): readonly KubeObject[] {
  const git: KubeObject = {
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name: SYNC, namespace: NAMESPACE },
    type: 'Opaque',
    stringData: {
      identity: keys.deployKey.privateKey,
      'identity.pub': `${keys.deployKey.publicKey}\n`,
      known_hosts: spec.gitops.repository.knownHosts.map((line) => `${line}\n`).join(''),
    },
  }
  if (keys.ageIdentity === undefined || !spec.gitops.secrets.sops) return [git]
  const age: KubeObject = {
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name: AGE_SECRET, namespace: NAMESPACE },
    type: 'Opaque',
    // The controller reads every key whose name ends in `.agekey`.
    stringData: { 'age.agekey': `${keys.ageIdentity}\n` },
  }
  return [git, age]
}

function watched(_spec: ClusterSpec): readonly WatchedObject[] {
  return [
    { apiVersion: 'source.toolkit.fluxcd.io/v1', kind: 'GitRepository', namespace: NAMESPACE, name: SYNC },
    { apiVersion: 'kustomize.toolkit.fluxcd.io/v1', kind: 'Kustomization', namespace: NAMESPACE, name: SYNC },
  ]
}
