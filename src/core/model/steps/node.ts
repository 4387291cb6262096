import type { FirewallRule, ProtocolRule, SshTarget } from './host.ts'
import { defineStep } from './definition.ts'

/** On a control plane's Node once its replacement has begun, so that a resumed run keeps the order. */
export const REPLACED_LABEL = 'slipway.dev/replaced'

/** Steps on the nodes of any distribution. */
export const nodeSteps = {
  /**
   * Cordons a node and evicts its pods, respecting PodDisruptionBudgets. Data in `emptyDir` volumes is lost. A pod
   * without a controller stops the step before anything changes.
   */
  'drain-node': defineStep<{
    readonly cluster: string
    readonly node: string
    readonly timeoutSeconds: number
    /** Rules that a leaving host's managed firewall gets first, so that new machines reach its pods until they have moved. */
    readonly admit?: {
      readonly target: SshTarget
      readonly mark: string
      readonly rules: readonly (FirewallRule | ProtocolRule)[]
    }
  }>({
    label: ['draining', 'drained'],
    seconds: 60,
    part: 'any',
    role: 'drain',
  }),
  /** Waits until the node is Ready with the desired kubelet version, then uncordons it if Slipway drained it. */
  'uncordon-node': defineStep<{
    readonly cluster: string
    readonly node: string
    readonly kubernetesVersion: string
  }>({
    label: ['returning to service', 'uncordoned'],
    seconds: 20,
    part: 'any',
    role: 'uncordon',
  }),
  /**
   * Prepares a leaving control plane for its successors: its managed firewall admits them, also to etcd, and its Node gets
   * the label `slipway.dev/replaced`.
   */
  'admit-control-plane': defineStep<{
    readonly cluster: string
    readonly node: string
    readonly target: SshTarget
    readonly mark: string
    readonly rules: readonly (FirewallRule | ProtocolRule)[]
  }>({
    label: ['admitting its successor', 'successor admitted'],
    seconds: 2,
    role: 'configure',
  }),
  /** Removes a drained node from the cluster and resets its host. `target` is absent if the machine is gone. */
  'remove-node': defineStep<{
    readonly cluster: string
    readonly node: string
    readonly role: 'control-plane' | 'worker'
    readonly target?: SshTarget
  }>({
    label: ['leaving the cluster', 'left the cluster'],
    seconds: 10,
    role: 'remove',
  }),
  /** Sets the labels and taints from the spec. Those that Slipway did not set are left alone. */
  'label-node': defineStep<{
    readonly cluster: string
    readonly node: string
    readonly labels: Readonly<Record<string, string>>
    readonly removeLabels: readonly string[]
    readonly taints: readonly { readonly key: string; readonly value?: string; readonly effect: string }[]
    readonly removeTaints: readonly { readonly key: string; readonly effect: string }[]
    /** The host whose GPU model becomes the label `gpu-type`, if the plan does not know it. */
    readonly gpuTypeFrom?: SshTarget
  }>({
    label: ['setting labels and taints', 'labels and taints set'],
    seconds: 2,
    role: 'configure',
  }),
  /** Waits until the GPU operator has partitioned a node's GPUs. */
  'await-mig': defineStep<{
    readonly cluster: string
    readonly node: string
    readonly layout: string
  }>({
    label: ['waiting for the MIG layout', 'MIG layout applied'],
    seconds: 300,
    role: 'observe',
  }),
  /**
   * Waits until every node is Ready, CoreDNS responds, what the runner installed has rolled out, and the GitOps engine, if
   * there is one, reports the commit and no failed component. Your own apps and charts do not count.
   */
  'await-cluster': defineStep<{
    readonly cluster: string
    readonly nodes: readonly string[]
    /** Evict one CoreDNS pod if all of them run on one node, and another node can take it. */
    readonly spreadsDns?: true
  }>({
    label: ['waiting for everything to be ready', 'everything ready'],
    seconds: 30,
    part: 'any',
    role: 'observe',
  }),
}
