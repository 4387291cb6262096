import type { AptRepository, SshTarget } from './host.ts'

/**
 * Steps that bring a running cluster to another Kubernetes version: control planes one at a time, then workers. Between
 * `upgrade-node` and `uncordon-node` a node is drained, and `prepare-host` installs its kubelet.
 */
export interface UpgradeSteps {
  /**
   * Installs the wanted kubeadm on a node and lets it upgrade what it runs there: `kubeadm upgrade apply` on the first
   * control plane, `kubeadm upgrade node` on every other node. On a control plane etcd itself is asked before and after
   * whether every member is healthy. The kubelet is not touched yet.
   */
  'upgrade-node': {
    readonly target: SshTarget
    readonly mark: string
    readonly cluster: string
    readonly role: 'control-plane' | 'worker'
    /** `apply` moves the version of the cluster itself; once in an upgrade. */
    readonly command: 'apply' | 'node'
    /** Without `v`. */
    readonly kubernetesVersion: string
    /** Where kubeadm of this minor comes from. */
    readonly repository: AptRepository
  }
  /** Waits until a node is Ready with the wanted kubelet, then lets pods onto it again if it was drained by us. */
  'uncordon-node': { readonly cluster: string; readonly node: string; readonly kubernetesVersion: string }
}
