import type { Bundle } from './bundle.ts'
import type { Component, KubeObject } from './component.ts'
import type { HostNeeds } from './facts/host-requirements.ts'
import type { HostRecipe } from './steps/host.ts'
import type { K3sConfig } from './steps/k3s.ts'
import type { KubeadmDocument } from './steps/kubeadm.ts'

/** A file that must exist on a node before kubeadm runs. */
export interface NodeFile {
  readonly path: string
  readonly mode: string
  readonly content: string
}

/** The kubeadm configuration and files for one machine. */
export interface NodeDocuments {
  readonly config: readonly KubeadmDocument[]
  /** The join configuration of the first control plane, used when it is recreated in an existing cluster. */
  readonly join?: readonly KubeadmDocument[]
  readonly files: readonly NodeFile[]
}

/** The K3s settings for entering the cluster, in addition to those that host preparation writes. */
export interface K3sMembership {
  /** Only for the first server. */
  readonly init?: K3sConfig
  readonly join: K3sConfig
}

/** A machine's recipe as an earlier release of Slipway built it from the same spec. */
export interface EarlierRecipe {
  readonly recipe: HostRecipe
  /** Descriptions of the fixes that it lacks. */
  readonly pendingFixes: readonly string[]
}

/** A concern about a valid spec, in sentences without final periods. The plan shows it as a note. */
export interface Advisory {
  readonly what: string
  readonly remedy: string
  /** If set, a new cluster gets a problem with this code instead. A running cluster may already have the setting. */
  readonly code?: string
  /** The setting in the cluster file. */
  readonly path?: readonly (string | number)[]
  /** Its position, if the parser found the problem. */
  readonly line?: number
  readonly column?: number
}

/** A runner-owned component as an earlier release built it from the same spec. A cluster that has it keeps it. */
export interface EarlierComponent {
  readonly component: Component
  /** The plan note about the fix that it lacks. Absent if the fix makes no difference to this cluster. */
  readonly note?: string
}

/**
 * The desired state that the templates and the engine's renderer derive from a spec. The planner compares it with the
 * facts. It does not depend on the clock, the network or the machine that computes it.
 */
export interface Blueprint {
  /** By machine name. */
  readonly recipes: Readonly<Record<string, HostRecipe>>
  /** Newest first. Computed on demand, because most nodes have the current recipe. */
  readonly earlierRecipes: (machine: string) => readonly EarlierRecipe[]
  /** The recipes with firewalls that also admit these addresses as nodes. Absent without a managed firewall. */
  readonly admitting?: (addresses: readonly string[]) => Pick<Blueprint, 'recipes' | 'earlierRecipes'>
  /** What a machine must offer to become a node. Absent for an imported cluster. */
  readonly hostNeeds?: (machine: string) => HostNeeds | undefined
  /** kubeadm documents and files by machine name: the first control plane's are for init, the others' for join. */
  readonly kubeadm: Readonly<Record<string, NodeDocuments>>
  /** The files with which kube-vip announces these addresses. Absent unless kubeadm runs behind kube-vip. */
  readonly kubeVipFiles?: (addresses: readonly string[]) => readonly NodeFile[]
  /** K3s settings by machine name. Absent for other distributions. */
  readonly k3s?: Readonly<Record<string, K3sMembership>>
  /** All components of the cluster, in dependency order. */
  readonly components: readonly Component[]
  readonly earlierComponents?: readonly EarlierComponent[]
  readonly advisories?: readonly Advisory[]
  readonly engine: { readonly install: readonly Component[]; readonly point: readonly KubeObject[] }
  readonly bundle: Bundle
  /** The initial contents of the user's own directory. They are committed once, and only if it is empty. */
  readonly seed: Bundle
}
