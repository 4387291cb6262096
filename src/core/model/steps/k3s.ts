import type { SshTarget } from './host.ts'
import type { ClusterEndpoint } from './kubeadm.ts'

/** Keys of K3s' `config.yaml`, which are its flags by name. Never a secret: the token is in a file of its own. */
export type K3sConfig = Readonly<Record<string, string | number | boolean | readonly string[]>>

/**
 * Steps that make a K3s cluster. Program, unit and settings come with `prepare-host`; `init-k3s` and `join-k3s` say
 * where a machine belongs and start it. The token is made by the runner, never planned.
 */
export interface K3sSteps {
  /**
   * Has a machine join the tailnet with the runner's auth key, which is never planned. One that is in it already, by
   * whatever way, is left alone.
   */
  'join-tailnet': {
    readonly target: SshTarget
    readonly mark: string
    /** In `runner.yaml`: the key, and whose tailnet it is. */
    readonly connection: string
    readonly interface: string
    /** The address that it is given has to be one of these. */
    readonly cidr: string
  }
  /** Starts the cluster on its first server; never on a host where somebody else has run K3s. */
  'init-k3s': {
    readonly target: SshTarget
    readonly mark: string
    readonly cluster: string
    /** With the build and without `v`: `1.36.4+k3s1`. */
    readonly kubernetesVersion: string
    readonly endpoint: ClusterEndpoint
    /** As in `init-control-plane`. */
    readonly anew?: true
    /** What only matters when the machine comes to the cluster: `cluster-init`, taints to register with. */
    readonly config: K3sConfig
    /** Interface whose address the node takes, found on the machine; absent: the machine's own address. */
    readonly nodeInterface?: string
  }
  /** Takes a prepared host into the cluster as server or agent; servers one at a time. */
  'join-k3s': {
    readonly target: SshTarget
    readonly mark: string
    readonly cluster: string
    readonly role: 'control-plane' | 'worker'
    readonly kubernetesVersion: string
    readonly endpoint: ClusterEndpoint
    /** `server` to register at, taints to register with. */
    readonly config: K3sConfig
    /** As in `init-k3s`. */
    readonly nodeInterface?: string
  }
}
