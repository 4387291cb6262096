import type { Bundle } from './bundle.ts'
import type { Component, KubeObject } from './component.ts'
import type { HostRecipe } from './steps/host.ts'
import type { K3sConfig } from './steps/k3s.ts'
import type { KubeadmDocument } from './steps/kubeadm.ts'

/** A file that has to be on a node before kubeadm runs there. */
export interface NodeFile {
  readonly path: string
  readonly mode: string
  readonly content: string
}

/** What kubeadm is given on a machine. */
export interface NodeDocuments {
  readonly config: readonly KubeadmDocument[]
  /** What the first control plane joins with, when it comes anew to a cluster that others have kept. */
  readonly join?: readonly KubeadmDocument[]
  readonly files: readonly NodeFile[]
}

/** What K3s is given on a machine when it comes to the cluster, beside the settings that preparation leaves. */
export interface K3sMembership {
  /** For the first server alone. */
  readonly init?: K3sConfig
  readonly join: K3sConfig
}

/** A machine's recipe as an earlier release of Slipway built it from the same spec. */
export interface EarlierRecipe {
  readonly recipe: HostRecipe
  /** Descriptions of the fixes that it lacks. */
  readonly pendingFixes: readonly string[]
}

/**
 * Everything that a spec implies, worked out by templates and the engine's renderer, before any facts are known.
 * Planning compares this with the facts; nothing in it depends on a clock, a network or the machine it is made on.
 */
export interface Blueprint {
  /** By machine name. */
  readonly recipes: Readonly<Record<string, HostRecipe>>
  /** Newest first. Computed on demand, because most nodes have the current recipe. */
  readonly earlierRecipes: (machine: string) => readonly EarlierRecipe[]
  /** kubeadm documents and files by machine name: the first control plane's are for init, the others' for join. */
  readonly kubeadm: Readonly<Record<string, NodeDocuments>>
  /** The same for K3s; absent with another distribution. */
  readonly k3s?: Readonly<Record<string, K3sMembership>>
  /** Everything on the cluster, in dependency order. */
  readonly components: readonly Component[]
  readonly engine: { readonly install: readonly Component[]; readonly point: readonly KubeObject[] }
  readonly bundle: Bundle
  /** First content of the folder that is the user's own: committed once, when nothing is there, and never again. */
  readonly seed: Bundle
}
