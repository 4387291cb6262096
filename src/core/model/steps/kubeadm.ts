import type { GateFlags } from '../facts.ts'
import type { AptRepository, SshTarget } from './host.ts'
import { defineStep } from './definition.ts'
import type { ClusterEndpoint } from './endpoint.ts'

/** Steps for kubeadm clusters. The runner generates tokens and certificate keys, which are never part of a plan. */
export const kubeadmSteps = {
  /** Creates the cluster on its first control plane with `kubeadm init`. Never runs on a host of another cluster. */
  'init-control-plane': defineStep<{
    readonly target: SshTarget
    readonly mark: string
    readonly cluster: string
    readonly kubernetesVersion: string
    readonly endpoint: ClusterEndpoint
    /** Replaces a lost cluster. Without this flag, the step refuses to run where a cluster existed. */
    readonly anew?: true
    /** The documents of `kubeadm init --config`, without secrets. */
    readonly config: readonly KubeadmDocument[]
    readonly files: readonly { readonly path: string; readonly mode: string; readonly content: string }[]
  }>({
    label: ['starting the control plane', 'control plane started'],
    seconds: 75,
    role: 'init',
  }),
  /** Joins a prepared host with `kubeadm join`. Control planes join one at a time. */
  'join-node': defineStep<{
    readonly target: SshTarget
    readonly mark: string
    readonly cluster: string
    readonly role: 'control-plane' | 'worker'
    readonly kubernetesVersion: string
    readonly endpoint: ClusterEndpoint
    /** `JoinConfiguration` without its discovery section and certificate key. */
    readonly config: readonly KubeadmDocument[]
    readonly files: readonly { readonly path: string; readonly mode: string; readonly content: string }[]
  }>({
    label: ['joining', 'joined'],
    seconds: 30,
    // A joining control plane pulls the same images as the first one.
    controlPlaneSeconds: 75,
    role: 'join',
  }),
  /**
   * Takes a replaced control plane out of service, while its pods keep running. Once its successor is Ready and a healthy
   * etcd member, its kube-vip and API server stop, it hands over etcd's leadership, and its member is removed. If the
   * endpoint does not respond without it, it serves the API again and the step fails.
   */
  'demote-control-plane': defineStep<{
    readonly cluster: string
    readonly node: string
    readonly target: SshTarget
    readonly mark: string
  }>({
    label: ['handing over the control plane', 'control plane handed over'],
    seconds: 60,
    role: 'configure',
  }),
  /**
   * Installs the new kubeadm and runs `kubeadm upgrade apply` on the first control plane, or `kubeadm upgrade node` on
   * any other node. On a control plane, the health of every etcd member is checked before and after. The kubelet is
   * upgraded later, by `prepare-host` on the drained node.
   */
  'upgrade-node': defineStep<{
    readonly target: SshTarget
    readonly mark: string
    readonly cluster: string
    readonly role: 'control-plane' | 'worker'
    /** `apply` changes the version of the cluster itself and runs once per upgrade. */
    readonly command: 'apply' | 'node'
    /** Without `v`. */
    readonly kubernetesVersion: string
    /** The apt repository of the new minor. */
    readonly repository: AptRepository
  }>({
    label: ['upgrading Kubernetes', 'Kubernetes upgraded'],
    seconds: 30,
    // kubeadm restarts four static pods in turn, which took 173 s on each of three idle machines.
    controlPlaneSeconds: 180,
    role: 'upgrade',
  }),
  /**
   * Updates kube-vip on one control plane, or removes it if `files` is empty. The image is pulled first. If the new pod
   * does not stay up, the previous manifest is restored.
   */
  'update-kube-vip': defineStep<{
    readonly target: SshTarget
    readonly mark: string
    readonly cluster: string
    readonly files: readonly { readonly path: string; readonly mode: string; readonly content: string }[]
    /** The manifest has an address that no control plane announces yet. The step stops if another device has it. */
    readonly claimsAddress?: true
  }>({
    label: ['updating kube-vip', 'kube-vip updated'],
    seconds: 30,
    role: 'configure',
  }),
  /** Adds names to one API server's certificate, keeps those that it has, and waits until the server has reloaded it. */
  'certify-endpoint': defineStep<{
    readonly target: SshTarget
    readonly mark: string
    readonly cluster: string
    /** The new endpoint's address or name. */
    readonly host: string
    readonly names: readonly string[]
  }>({
    label: ['extending its certificate', 'certificate extended'],
    seconds: 5,
    role: 'configure',
  }),
  /** Points one node's kubeconfigs at the new endpoint. If the kubelet's changes, it restarts and must report again. */
  'switch-endpoint': defineStep<{
    readonly target: SshTarget
    readonly mark: string
    readonly cluster: string
    readonly role: 'control-plane' | 'worker'
    readonly endpoint: ClusterEndpoint
  }>({
    label: ['switching to the new endpoint', 'uses the new endpoint'],
    seconds: 15,
    controlPlaneSeconds: 2,
    role: 'configure',
  }),
  /**
   * Checks that every node has switched, stores the new endpoint in the ConfigMaps `kubeadm-config`, `cluster-info` and
   * `kube-proxy`, and restarts kube-proxy.
   */
  'store-endpoint': defineStep<{
    readonly cluster: string
    readonly endpoint: ClusterEndpoint
    /** For the certificates of control planes that join later. */
    readonly names: readonly string[]
    readonly nodes: readonly { readonly role: 'control-plane' | 'worker'; readonly target: SshTarget }[]
  }>({
    label: ['storing the new endpoint', 'new endpoint stored'],
    seconds: 20,
    role: 'configure',
  }),
  /**
   * Sets the feature gates in the static pods of one control plane. Each changed pod restarts and must become ready, or
   * its previous manifest is restored. etcd does not restart.
   */
  'set-feature-gates': defineStep<{
    readonly target: SshTarget
    readonly mark: string
    readonly cluster: string
    readonly gates: GateFlags
  }>({
    label: ['setting feature gates', 'feature gates set'],
    seconds: 120,
    role: 'configure',
  }),
  /** Stores the feature gates in kubeadm's ConfigMaps, for later joins and upgrades, and restarts kube-proxy if needed. */
  'store-feature-gates': defineStep<{
    readonly cluster: string
    readonly gates: GateFlags
  }>({
    label: ['storing feature gates', 'feature gates stored'],
    seconds: 2,
    role: 'configure',
  }),
  /** Sets the OIDC flags of one API server. It restarts and must become ready, or its previous manifest is restored. */
  'set-oidc': defineStep<{
    readonly target: SshTarget
    readonly mark: string
    readonly cluster: string
    /** `name=value`, sorted. Empty: OIDC is turned off. */
    readonly flags: readonly string[]
  }>({
    label: ['setting OIDC', 'OIDC set'],
    seconds: 45,
    role: 'configure',
  }),
  /** Stores the OIDC flags in kubeadm's ConfigMap, for later joins and upgrades. */
  'store-oidc': defineStep<{
    readonly cluster: string
    readonly flags: readonly string[]
  }>({
    label: ['storing OIDC settings', 'OIDC settings stored'],
    seconds: 2,
    role: 'configure',
  }),
}

export interface KubeadmDocument {
  readonly apiVersion: string
  readonly kind: string
  readonly [field: string]: unknown
}
