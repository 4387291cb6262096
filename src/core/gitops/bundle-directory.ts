import type { Component, KubeObject } from '../model/component.ts'
import { manifest, yamlDocument } from './manifest.ts'

/** The annotations that identify a component's objects and files in a bundle. */
export function marks(component: Component): Readonly<Record<string, string>> {
  return { 'slipway.dev/component': component.name, 'slipway.dev/version': versionOf(component) }
}

/** The version with which a rendered bundle marks a component. */
export function markedVersion(bundle: ReadonlyMap<string, string>, component: string): string | undefined {
  const mark = new RegExp(`slipway\\.dev/component: ${component}\\s+slipway\\.dev/version: (\\S+)`)
  return [...bundle.values()].flatMap((text) => mark.exec(text)?.[1] ?? [])[0]
}

/** A component's version, or `repository` for a directory of the user's repository. */
export function versionOf(component: Component): string {
  return component.source.from === 'path' ? 'repository' : component.source.version
}

/** True if a component consists only of namespaces. These are created if missing and never overwritten. */
export function createsOnlyNamespaces({ source }: Component): boolean {
  return source.from === 'objects' && source.objects.every(({ kind }) => kind === 'Namespace')
}

/** Without `IgnoreExtraneous`, Argo CD would report a retained object as out of sync forever. */
export const ARGOCD_NO_PRUNE = {
  'argocd.argoproj.io/sync-options': 'Prune=false,Delete=false',
  'argocd.argoproj.io/compare-options': 'IgnoreExtraneous',
}

/**
 * Annotations that stop Flux, Argo CD and Helm (which Fleet uses for everything) from pruning an object.
 * @see https://fluxcd.io/flux/components/kustomize/kustomizations/#controlling-the-apply-behavior-of-resources
 * @see https://argo-cd.readthedocs.io/en/stable/user-guide/sync-options/
 * @see https://helm.sh/docs/howto/charts_tips_and_tricks/#tell-helm-not-to-uninstall-a-resource
 */
const NO_PRUNE = {
  'kustomize.toolkit.fluxcd.io/prune': 'disabled',
  // Otherwise Flux would remove labels that another Kustomization set.
  'kustomize.toolkit.fluxcd.io/ssa': 'IfNotPresent',
  ...ARGOCD_NO_PRUNE,
  'helm.sh/resource-policy': 'keep',
}

/** Volumes can be expanded, so Flux must keep applying their claims. */
const { 'kustomize.toolkit.fluxcd.io/ssa': _, ...NO_PRUNE_VOLUME } = NO_PRUNE

/** Retains namespaces, which may hold other objects, and volumes when their component is removed. */
function withNoPrune(object: KubeObject): KubeObject {
  const { kind, metadata } = object
  const annotations = { Namespace: NO_PRUNE, PersistentVolumeClaim: NO_PRUNE_VOLUME }[kind]
  if (annotations === undefined) return object
  return { ...object, metadata: { ...metadata, annotations: { ...metadata.annotations, ...annotations } } }
}

/**
 * A kustomize directory, which works with every engine, for inline objects or an upstream URL. Charts and repository
 * directories need none.
 */
export function kustomizeDirectory(component: Component, directory: string): Readonly<Record<string, string>> {
  const { source } = component
  const kustomization = (resources: readonly string[]): string =>
    yamlDocument({
      apiVersion: 'kustomize.config.k8s.io/v1beta1',
      kind: 'Kustomization',
      metadata: { name: component.name, annotations: marks(component) },
      resources,
    })
  switch (source.from) {
    case 'objects':
      return {
        [`${directory}/kustomization.yaml`]: kustomization(['objects.yaml']),
        // Runner-owned objects are shown exactly as they are applied.
        [`${directory}/objects.yaml`]: manifest(
          component.owner === 'engine' ? source.objects.map(withNoPrune) : source.objects,
        ),
      }
    case 'url':
      return { [`${directory}/kustomization.yaml`]: kustomization([source.url]) }
    case 'chart':
    case 'path':
      return {}
    default:
      return source satisfies never
  }
}

/** Header of files that the runner applies instead of the engine. */
export const RUNNER_OWNED =
  'Installed and kept up to date by the Slipway runner. Shown here, not applied by the GitOps engine.'
/** Header of files that are regenerated when the spec changes. */
export const GENERATED = 'Written by Slipway from cluster.yaml; edit that file instead.'
