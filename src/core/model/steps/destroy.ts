import type { SshTarget } from './host.ts'

/** Steps that end a cluster, beside `destroy-vm`: planned only when its spec says `lifecycle: destroy`. */
export interface DestroySteps {
  /**
   * Gives an existing machine back: `kubeadm reset`, and everything that carries Slipway's name is removed. Packages,
   * container images and what others put there stay. A machine with another cluster's mark is left alone.
   */
  'reset-host': { readonly target: SshTarget; readonly mark: string; readonly cluster: string }
  /** Has the cluster's deploy key removed from the repository, that one and no other. */
  'remove-deploy-key': { readonly cluster: string; readonly fingerprint: string }
}
