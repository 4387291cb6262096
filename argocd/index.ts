import type { Component, KubeObject } from '../src/core/model/component.ts'
import type { EngineKeys, FetchRequest, GitopsEngine, WatchedObject } from '../src/core/model/gitops-engine.ts'
import type { ClusterSpec } from '../src/core/spec/cluster-spec.ts'
import { sopsOperatorIdentity, sopsOperatorDecryptor } from '../src/core/gitops/sops-operator.ts'
import { NAMESPACE, project, REFRESH, removalEffect, ROOT, rootApplication } from './objects.ts'
import { renderArgocd } from './render.ts'
import { readArgocdFetch, readArgocdDecryption } from './status.ts'
import { install } from './install.ts'
import { argocdUnits } from './units.ts'

/** Argo CD, from the upstream manifests, in the namespace `argocd`. */
export const argocd: GitopsEngine = {
  name: 'argocd',
  keepsFailure: () => true,
  install: (spec) => [install(spec)],
  point: (spec) => [project(spec), rootApplication(spec)],
  credentials,
  render: renderArgocd,
  removalEffect,
  watched,
  watchedComponents,
  units: argocdUnits,
  readFetch: readArgocdFetch,
  decryptors: [
    { apiVersion: 'argoproj.io/v1alpha1', kind: 'Application', read: readArgocdDecryption },
    sopsOperatorDecryptor,
  ],
  // A normal refresh may be served from the repo server's cache, so request a hard one. Argo CD defines the
  // annotation's values, so it cannot carry the stamp.
  requestFetch: (spec) => watched(spec).map(hardRefresh),
  // Each Application polls the repository independently, every two to three minutes.
  requestComponentFetches: (components) => watchedComponents(components).map(hardRefresh),
}

function watchedComponents(components: readonly Component[]): readonly WatchedObject[] {
  return components
    .filter(({ owner }) => owner === 'engine')
    .map(({ name }) => ({ apiVersion: 'argoproj.io/v1alpha1', kind: 'Application', namespace: NAMESPACE, name }))
}

const hardRefresh = (target: WatchedObject): FetchRequest => ({
  target,
  patch: { metadata: { annotations: { [REFRESH]: 'hard' } } },
  pendingAnnotation: REFRESH,
})

function credentials(spec: ClusterSpec, keys: EngineKeys): readonly KubeObject[] {
  const { repository } = spec.gitops
  return [
    {
      apiVersion: 'v1',
      kind: 'Secret',
      metadata: {
        name: 'slipway-repository',
        namespace: NAMESPACE,
        labels: { 'argocd.argoproj.io/secret-type': 'repository' },
      },
      type: 'Opaque',
      stringData: { type: 'git', url: repository.sshUrl, sshPrivateKey: keys.deployKey.privateKey },
    },
    {
      apiVersion: 'v1',
      kind: 'ConfigMap',
      // Argo CD ignores its ConfigMaps unless they have the `part-of` label.
      metadata: {
        name: 'argocd-ssh-known-hosts-cm',
        namespace: NAMESPACE,
        labels: { 'app.kubernetes.io/name': 'argocd-ssh-known-hosts-cm', 'app.kubernetes.io/part-of': 'argocd' },
      },
      data: { ssh_known_hosts: repository.knownHosts.map((line) => `${line}\n`).join('') },
    },
    ...(keys.ageIdentity === undefined || !spec.gitops.secrets.sops ? [] : sopsOperatorIdentity(keys.ageIdentity)),
  ]
}

function watched(_spec: ClusterSpec): readonly WatchedObject[] {
  return [{ apiVersion: 'argoproj.io/v1alpha1', kind: 'Application', namespace: NAMESPACE, name: ROOT }]
}
