import type { Component, KubeObject } from './model/component.ts'
import { manifest, yamlDocument } from './manifest.ts'

/** Marks of a component on whatever object or file stands for it in a bundle. */
export function marks(component: Component): Readonly<Record<string, string>> {
  return { 'slipway.dev/component': component.name, 'slipway.dev/version': versionOf(component) }
}

/** The version a component is at; a folder of the repository has the repository's. */
export function versionOf(component: Component): string {
  return component.source.from === 'path' ? 'repository' : component.source.version
}

/** Whether a component makes namespaces and nothing else, each only where there is none: what others say of one counts. */
export function createsOnlyNamespaces({ source }: Component): boolean {
  return source.from === 'objects' && source.objects.every(({ kind }) => kind === 'Namespace')
}

/**
 * What each engine looks for before it deletes an object that the repository no longer has: Flux, Argo CD, and Helm, which
 * Fleet makes a release of everything with. Argo CD would count what it keeps as out of sync for ever, but for the third.
 * @see https://fluxcd.io/flux/components/kustomize/kustomizations/#controlling-the-apply-behavior-of-resources
 * @see https://argo-cd.readthedocs.io/en/stable/user-guide/sync-options/
 * @see https://helm.sh/docs/howto/charts_tips_and_tricks/#tell-helm-not-to-uninstall-a-resource
 */
const KEPT = {
  'kustomize.toolkit.fluxcd.io/prune': 'disabled',
  // Flux would take off labels that another Kustomization has put there.
  'kustomize.toolkit.fluxcd.io/ssa': 'IfNotPresent',
  'argocd.argoproj.io/sync-options': 'Prune=false,Delete=false',
  'argocd.argoproj.io/compare-options': 'IgnoreExtraneous',
  'helm.sh/resource-policy': 'keep',
}

/** A volume may grow, so Flux goes on applying what is said of it. */
const { 'kustomize.toolkit.fluxcd.io/ssa': _, ...KEPT_VOLUME } = KEPT

/** A namespace stays when its component goes, since what others have put there would go with it; and a volume with its data. */
function kept(object: KubeObject): KubeObject {
  const { kind, metadata } = object
  const marks = { Namespace: KEPT, PersistentVolumeClaim: KEPT_VOLUME }[kind]
  if (marks === undefined) return object
  return { ...object, metadata: { ...metadata, annotations: { ...metadata.annotations, ...marks } } }
}

/**
 * A kustomize folder for manifests, which every engine reads alike: our own objects as one file beside it, or upstream's
 * file by its URL. Charts and folders of the repository need none.
 */
export function kustomizeDirectory(component: Component, folder: string): Readonly<Record<string, string>> {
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
        [`${folder}/kustomization.yaml`]: kustomization(['objects.yaml']),
        // What the runner applies is shown as it is.
        [`${folder}/objects.yaml`]: manifest(component.owner === 'engine' ? source.objects.map(kept) : source.objects),
      }
    case 'url':
      return { [`${folder}/kustomization.yaml`]: kustomization([source.url]) }
    case 'chart':
    case 'path':
      return {}
    default:
      return source satisfies never
  }
}

/** First line of files that the runner, not the engine, puts on the cluster. */
export const RUNNER_OWNED =
  'Installed and kept up to date by the Slipway runner. Shown here, not applied by the GitOps engine.'
/** First line of files that are written again whenever the spec changes. */
export const GENERATED = 'Written by Slipway from cluster.yaml; edit that file instead.'
