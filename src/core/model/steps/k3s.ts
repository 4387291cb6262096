import type { SshTarget } from './host.ts'
import type { ClusterEndpoint } from './endpoint.ts'
import { defineStep } from './definition.ts'

/** Settings for K3s's `config.yaml`, keyed by flag name. They hold no secret: the token has its own file. */
export type K3sConfig = Readonly<Record<string, string | number | boolean | readonly string[]>>

/**
 * Steps for K3s clusters. `prepare-host` installs the binary, the unit and the settings; `init-k3s` and `join-k3s` add
 * the cluster membership and start K3s. The runner generates the token, which is never part of a plan.
 */
export const k3sSteps = {
  /**
   * Joins a machine to the tailnet with the runner's auth key, which is never part of a plan. A machine that is already
   * in the tailnet is left alone.
   */
  'join-tailnet': defineStep<{
    readonly target: SshTarget
    readonly mark: string
    /** The entry in `runner.yaml` that holds the auth key and names the tailnet. */
    readonly connection: string
    readonly interface: string
    /** The assigned address must be in this range. */
    readonly cidr: string
  }>({
    label: ['joining the tailnet', 'joined the tailnet'],
    seconds: 10,
    role: 'configure',
  }),
  /**
   * Creates the cluster on its first server. Never runs on a host with a K3s installation that Slipway did not create.
   */
  'init-k3s': defineStep<{
    readonly target: SshTarget
    readonly mark: string
    readonly cluster: string
    /** With the build and without `v`: `1.36.4+k3s1`. */
    readonly kubernetesVersion: string
    readonly endpoint: ClusterEndpoint
    /** As in `init-control-plane`. */
    readonly anew?: true
    /** Settings that matter only on first start: `cluster-init` and initial taints. */
    readonly config: K3sConfig
    /** The interface whose address the Node uses. If absent, it uses the machine's address. */
    readonly nodeInterface?: string
  }>({
    label: ['starting the control plane', 'control plane started'],
    seconds: 45,
    role: 'init',
  }),
  /** Joins a prepared host as a server or an agent. Servers join one at a time. */
  'join-k3s': defineStep<{
    readonly target: SshTarget
    readonly mark: string
    readonly cluster: string
    readonly role: 'control-plane' | 'worker'
    readonly kubernetesVersion: string
    readonly endpoint: ClusterEndpoint
    /** The `server` to register with, and initial taints. */
    readonly config: K3sConfig
    /** As in `init-k3s`. */
    readonly nodeInterface?: string
  }>({
    label: ['joining', 'joined'],
    seconds: 30,
    role: 'join',
  }),
  /** Sets the `server` of a node that has joined, once the node reaches the API there. Pods keep running. */
  'switch-k3s-endpoint': defineStep<{
    readonly target: SshTarget
    readonly mark: string
    readonly endpoint: ClusterEndpoint
    /** The agent restarts and must report again. Otherwise the setting applies from the next start. */
    readonly restart: boolean
  }>({
    label: ['switching to the new endpoint', 'uses the new endpoint'],
    seconds: 20,
    controlPlaneSeconds: 2,
    role: 'configure',
  }),
  /** Starts a stopped server while the API is unreachable. It changes no file, and does not wait for quorum. */
  'start-k3s': defineStep<{
    readonly target: SshTarget
    readonly mark: string
  }>({
    label: ['starting K3s', 'K3s started'],
    seconds: 5,
    role: 'configure',
  }),
}
