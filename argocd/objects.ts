import { createsOnlyNamespaces, marks } from '../src/core/bundle-folder.ts'
import type { ChartSource, Component, KubeObject } from '../src/core/model/component.ts'
import { gitopsDirectory } from '../src/core/layout.ts'
import type { ClusterSpec } from '../src/core/spec/cluster-spec.ts'

export const NAMESPACE = 'argocd'
export const PROJECT = 'slipway'
/** The application that follows the bundle and so makes all others. */
export const ROOT = 'slipway'
/** Annotation that asks for a comparison with a fresh look at the repository; the controller takes it off. */
export const REFRESH = 'argocd.argoproj.io/refresh'
/** Names of the Applications that one waits for: Argo CD itself knows only waves, and starts each without a look at the one before. */
export const WAITS_FOR = 'slipway.dev/waits-for'
/** With it an Application takes along what it has applied, as parts of Flux and Fleet do; without it all of that stays. */
const CASCADE = 'resources-finalizer.argocd.argoproj.io'
const IN_CLUSTER = 'https://kubernetes.default.svc'

/** One project for what Slipway renders, so that other projects of the same Argo CD keep their own rules. */
export function project(spec: ClusterSpec): KubeObject {
  return {
    apiVersion: 'argoproj.io/v1alpha1',
    kind: 'AppProject',
    metadata: { name: PROJECT, namespace: NAMESPACE },
    spec: {
      description: `Applications of the cluster ${spec.name}`,
      sourceRepos: ['*'],
      destinations: [{ server: IN_CLUSTER, namespace: '*' }],
      clusterResourceWhitelist: [{ group: '*', kind: '*' }],
    },
  }
}

/** The application of applications: what Argo CD follows first. */
export function rootApplication(spec: ClusterSpec): KubeObject {
  return {
    apiVersion: 'argoproj.io/v1alpha1',
    kind: 'Application',
    metadata: { name: ROOT, namespace: NAMESPACE },
    spec: {
      project: PROJECT,
      source: gitSource(spec, gitopsDirectory(spec)),
      destination: { server: IN_CLUSTER, namespace: NAMESPACE },
      syncPolicy: syncPolicy({ prune: true, retry: UNTIL_IT_WORKS }),
    },
  }
}

/** A component as an Application of its own, in the wave after what it waits for. */
export function application(spec: ClusterSpec, component: Component, wave: number): KubeObject {
  // The user's own folder is no component that a spec could take away.
  const cascades = component.owner === 'engine' && component.source.from !== 'path' && !component.stateful
  return {
    apiVersion: 'argoproj.io/v1alpha1',
    kind: 'Application',
    metadata: {
      name: component.name,
      namespace: NAMESPACE,
      annotations: {
        ...marks(component),
        'argocd.argoproj.io/sync-wave': String(wave),
        ...(component.waitsFor.length === 0 ? {} : { [WAITS_FOR]: component.waitsFor.join(',') }),
      },
      ...(cascades ? { finalizers: [CASCADE] } : {}),
    },
    spec: {
      project: PROJECT,
      source: sourceOf(spec, component),
      destination: { server: IN_CLUSTER, namespace: component.namespace },
      ...(createsOnlyNamespaces(component) ? { ignoreDifferences: [NAMESPACE_OF_OTHERS] } : {}),
      syncPolicy: syncPolicy({
        prune: !component.stateful,
        retry: component.source.from === 'chart' ? CHART_RETRY : UNTIL_IT_WORKS,
        options: createsOnlyNamespaces(component) ? ['ApplyOutOfSyncOnly=true'] : [],
      }),
    },
  }
}

function sourceOf(spec: ClusterSpec, component: Component): Readonly<Record<string, unknown>> {
  const { source } = component
  switch (source.from) {
    case 'chart':
      return chartSource(component, source)
    case 'path':
      return gitSource(spec, source.path)
    case 'url':
    case 'objects':
      return gitSource(spec, `${gitopsDirectory(spec)}/objects/${component.name}`)
    default:
      return source satisfies never
  }
}

function chartSource(component: Component, source: ChartSource): Readonly<Record<string, unknown>> {
  return {
    // Argo CD writes OCI registries without their scheme.
    repoURL: source.repository.replace(/^oci:\/\//, ''),
    chart: source.chart,
    targetRevision: source.version,
    helm: { releaseName: component.name, valuesObject: source.values },
  }
}

function gitSource(spec: ClusterSpec, path: string): Readonly<Record<string, unknown>> {
  return { repoURL: spec.gitops.repository.sshUrl, targetRevision: spec.gitops.repository.branch, path }
}

/** A namespace that is there is in sync, and so is not applied: another Application may own it and its labels. */
const NAMESPACE_OF_OTHERS = { kind: 'Namespace', jsonPointers: ['/metadata/annotations', '/metadata/labels'] }

interface Retry {
  readonly limit: number
  readonly backoff: { readonly duration: string; readonly factor: number; readonly maxDuration: string }
}

/** What a component waits for may take an hour to come; a minute later at most, it is tried again. */
const UNTIL_IT_WORKS: Retry = { limit: -1, backoff: { duration: '10s', factor: 2, maxDuration: '1m' } }
/**
 * All tries of a sync are made with the version and the values that it began with: mended ones count only after the last.
 * @see argoproj/argo-cd, controller/sync.go (newSyncOperationResult)
 */
const CHART_RETRY: Retry = { limit: 10, backoff: { duration: '10s', factor: 2, maxDuration: '3m' } }

interface SyncPolicy {
  readonly prune: boolean
  readonly retry: Retry
  readonly options?: readonly string[]
}

function syncPolicy({ prune, retry, options = [] }: SyncPolicy): Readonly<Record<string, unknown>> {
  return {
    automated: { prune, selfHeal: true },
    // Large definitions do not fit into the annotation of client-side apply; kinds may be defined by an earlier wave.
    syncOptions: ['CreateNamespace=true', 'ServerSideApply=true', 'SkipDryRunOnMissingResource=true', ...options],
    // Each retry takes the newest commit: without it a mended manifest waits until the broken one was tried ten times.
    retry: { ...retry, refresh: true },
  }
}
