import type { Component } from '../../src/core/model/component.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { manifest, yamlDocument } from '../../src/core/manifest.ts'

/** The user's own manifests, which the engine syncs from the start. */
export function apps(spec: ClusterSpec, waitsFor: readonly string[]): Component {
  return {
    name: 'apps',
    namespace: 'default',
    source: { from: 'path', path: spec.gitops.apps },
    waitsFor,
    owner: 'engine',
    stateful: false,
    secrets: [],
  }
}

/**
 * Initial files for a missing `apps` directory. Engines fail on a directory that does not exist, and kustomize fails on
 * an empty resource list.
 */
export function appsSeed(spec: ClusterSpec): ReadonlyMap<string, string> {
  const welcome = {
    apiVersion: 'v1',
    kind: 'ConfigMap',
    metadata: { name: 'slipway-welcome', namespace: 'default' },
    data: { message: `Put your manifests into ${spec.gitops.apps} and list them in its kustomization.yaml.` },
  }
  return new Map([
    [
      `${spec.gitops.apps}/kustomization.yaml`,
      yamlDocument({
        apiVersion: 'kustomize.config.k8s.io/v1beta1',
        kind: 'Kustomization',
        resources: ['welcome.yaml'],
      }),
    ],
    [`${spec.gitops.apps}/welcome.yaml`, manifest([welcome])],
  ])
}
