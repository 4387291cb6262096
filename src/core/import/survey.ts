import type { EngineName } from '../spec/cluster-spec.ts'
import type { Sync } from './syncs.ts'

/** What `slipway import cluster` reads from a cluster. It holds nothing from a Secret. */
export interface ClusterSurvey {
  readonly version: string
  readonly caFingerprint: string
  readonly nodes: readonly { readonly name: string; readonly version: string; readonly os: string }[]
  /** Absent if it is not a well-known one. */
  readonly cni?: string | undefined
  readonly storageClasses: readonly {
    readonly name: string
    readonly reclaimPolicy: string
    readonly isDefault: boolean
  }[]
  /** The kinds that the kubeconfig may not list. What the survey takes from them is unknown, not absent. */
  readonly forbidden?: readonly string[]
  /** The installed engines, whether or not they sync anything. */
  readonly engines: readonly EngineName[]
  readonly syncs: readonly Sync[]
  /** The image tag of Argo CD's repo server, such as `v3.1.0`. */
  readonly argocdVersion?: string | undefined
  /** The Secret that kustomize-controller decrypts with if a Kustomization names none. */
  readonly defaultDecryptionSecret?: string | undefined
}

/** The clone that the cluster is imported into. */
export interface Checkout {
  /** The URL of `origin`, and its default branch. */
  readonly url: string
  readonly branch: string
  readonly paths: readonly string[]
  /** The text of each `.sourceignore` and `.fleetignore`, and of Slipway's files that exist. */
  readonly texts: ReadonlyMap<string, string>
}

/** Something about the cluster that the cluster file cannot express, and what follows from that. */
export interface Unsupported {
  readonly reason: string
  readonly what: string
  readonly remedy: string
}

const SYNC_KINDS: Readonly<Record<EngineName, string>> = {
  flux: 'Kustomization',
  argocd: 'Application',
  fleet: 'GitRepo',
}

/** `Kustomization flux-system/apps` */
export const titleOf = ({ engine, namespace, name }: Pick<Sync, 'engine' | 'namespace' | 'name'>): string =>
  `${SYNC_KINDS[engine]} ${namespace}/${name}`
