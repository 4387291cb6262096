import { listAt, textAt } from '../src/core/base/records.ts'
import { ARGOCD_NO_PRUNE, createsOnlyNamespaces, marks } from '../src/core/gitops/bundle-directory.ts'
import type { ChartSource, Component, KubeObject } from '../src/core/model/component.ts'
import type { RemovalEffect } from '../src/core/model/gitops-engine.ts'
import type { Values } from '../src/core/spec/document/values.ts'
import { gitopsDirectory } from '../src/core/spec/layout.ts'
import { yamlDocument } from '../src/core/gitops/manifest.ts'
import type { ClusterSpec } from '../src/core/spec/cluster-spec.ts'
import { isAlteredByKustomize } from '../src/core/spec/helm-yaml.ts'
import { GATES_WAVE, type Wave } from './waves.ts'

export const NAMESPACE = 'argocd'
const projectName = ({ gitops }: ClusterSpec): string => gitops.argocd?.project ?? 'slipway'
/** The Application that syncs the bundle and thereby creates all others. */
export const ROOT = 'slipway'
/** Annotation that requests a refresh from the repository. The controller removes it. */
export const REFRESH = 'argocd.argoproj.io/refresh'
/** Lists an Application's dependencies. Argo CD itself only has sync waves. */
export const WAITS_FOR = 'slipway.dev/waits-for'
/** Makes deleting an Application delete its resources, as Flux and Fleet do. Without it they are orphaned. */
const CASCADE = 'resources-finalizer.argocd.argoproj.io'
export const IN_CLUSTER = 'https://kubernetes.default.svc'

/** A dedicated project, so that other projects in the same Argo CD keep their own rules. */
export function project(spec: ClusterSpec): KubeObject {
  return {
    apiVersion: 'argoproj.io/v1alpha1',
    kind: 'AppProject',
    metadata: { name: projectName(spec), namespace: NAMESPACE },
    spec: {
      description: `Applications of the cluster ${spec.name}`,
      sourceRepos: ['*'],
      destinations: [{ server: IN_CLUSTER, namespace: '*' }],
      clusterResourceWhitelist: [{ group: '*', kind: '*' }],
    },
  }
}

/** The root of the app-of-apps pattern. */
export function rootApplication(spec: ClusterSpec): KubeObject {
  return {
    apiVersion: 'argoproj.io/v1alpha1',
    kind: 'Application',
    metadata: { name: ROOT, namespace: NAMESPACE },
    spec: {
      project: projectName(spec),
      source: gitSource(spec, gitopsDirectory(spec)),
      destination: { server: IN_CLUSTER, namespace: NAMESPACE },
      syncPolicy: syncPolicy({ prune: true, retry: RETRY_FOREVER }),
    },
  }
}

/** A component's Application, in a sync wave after its dependencies. */
export function application(spec: ClusterSpec, component: Component, { wave, gates }: Wave): KubeObject {
  // A spec change never removes the user's manifests, so their Application does not cascade.
  const cascades = component.owner === 'engine' && component.source.from !== 'path' && !component.stateful
  // Deleting an Application runs its chart's delete hooks even without cascading, and Longhorn's uninstalls it. The
  // Application of a directory has no hooks and may go: it would only report that its directory is missing.
  const stays = component.stateful && component.source.from === 'chart'
  return {
    apiVersion: 'argoproj.io/v1alpha1',
    kind: 'Application',
    metadata: {
      name: component.name,
      namespace: NAMESPACE,
      annotations: {
        ...marks(component),
        'argocd.argoproj.io/sync-wave': String(wave),
        ...(stays ? ARGOCD_NO_PRUNE : {}),
        ...(gates ? { [GATES_WAVE]: 'true' } : {}),
        ...(component.waitsFor.length === 0 ? {} : { [WAITS_FOR]: component.waitsFor.join(',') }),
      },
      ...(cascades ? { finalizers: [CASCADE] } : {}),
    },
    spec: {
      project: projectName(spec),
      source: sourceOf(spec, component),
      destination: { server: IN_CLUSTER, namespace: component.namespace },
      ...(createsOnlyNamespaces(component) ? { ignoreDifferences: [IGNORE_NAMESPACE_METADATA] } : {}),
      syncPolicy: syncPolicy({
        prune: !component.stateful,
        retry: component.source.from === 'chart' ? CHART_RETRY : RETRY_FOREVER,
        options: createsOnlyNamespaces(component) ? ['ApplyOutOfSyncOnly=true'] : [],
      }),
    },
  }
}

/**
 * The root reads `Prune=false` from the live Application. The controller adds the finalizer for delete hooks by itself.
 * @see argoproj/argo-cd, gitops-engine/pkg/sync/sync_context.go (pruneObject), controller/appcontroller.go
 */
export function removalEffect(unit: unknown): RemovalEffect {
  const options = textAt(unit, 'metadata', 'annotations', 'argocd.argoproj.io/sync-options').split(',')
  if (options.some((option) => option.trim() === 'Prune=false')) return 'keeps'
  if (listAt(unit, 'metadata', 'finalizers').includes(CASCADE)) return 'uninstalls'
  return textAt(unit, 'spec', 'source', 'chart') === '' ? 'keeps' : 'runs-hooks'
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
    // Argo CD expects OCI registries without the scheme.
    repoURL: source.repository.replace(/^oci:\/\//, ''),
    chart: source.chart,
    targetRevision: source.version,
    helm: { releaseName: component.name, ...helmValues(source.values) },
  }
}

/**
 * Argo CD stores a running sync's source with a JSON merge patch, which drops every `null` from `valuesObject`. Values
 * with one are therefore passed as text, like those that Kustomize would alter in the Application.
 * @see https://github.com/argoproj/argo-cd/issues/16312
 */
function helmValues(values: Values): Readonly<Record<string, unknown>> {
  return needsText(values) ? { values: yamlDocument(values) } : { valuesObject: values }
}

function needsText(value: unknown): boolean {
  if (value === null) return true
  if (typeof value === 'string') return isAlteredByKustomize(value, 'value')
  return (
    typeof value === 'object' &&
    Object.entries(value).some(([key, inner]) => isAlteredByKustomize(key, 'key') || needsText(inner))
  )
}

function gitSource(spec: ClusterSpec, path: string): Readonly<Record<string, unknown>> {
  return { repoURL: spec.gitops.repository.sshUrl, targetRevision: spec.gitops.repository.branch, path }
}

/**
 * An existing namespace counts as in sync and is not applied, because another Application may own it and its labels.
 */
const IGNORE_NAMESPACE_METADATA = { kind: 'Namespace', jsonPointers: ['/metadata/annotations', '/metadata/labels'] }

interface Retry {
  readonly limit: number
  readonly backoff: { readonly duration: string; readonly factor: number; readonly maxDuration: string }
}

/** A dependency can take an hour to become ready, so retry without limit and at least once a minute. */
const RETRY_FOREVER: Retry = { limit: -1, backoff: { duration: '10s', factor: 2, maxDuration: '1m' } }
/**
 * Every retry of a sync uses the chart version and values that it started with, so a fix only applies after the last
 * retry.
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
    // Large CRDs exceed the annotation limit of client-side apply. An earlier wave may define a resource's CRD.
    syncOptions: ['CreateNamespace=true', 'ServerSideApply=true', 'SkipDryRunOnMissingResource=true', ...options],
    // Retry with the newest commit. Otherwise a fixed manifest waits until the broken one has used up its retries.
    retry: { ...retry, refresh: true },
  }
}
