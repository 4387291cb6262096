import type { NodeFacts } from '../model/facts.ts'
import type { ProblemFields } from '../base/problem.ts'
import type { Step, StepFields, StepId } from '../model/step.ts'
import type { MachineView, PlanContext } from '../planning/context.ts'
import type { PlanDraft } from '../planning/draft.ts'
import type { EndpointMove } from '../planning/endpoint-move.ts'
import type { Kubernetes, Role } from '../spec/cluster-spec.ts'
import type { DistributionSpec } from './distribution-spec.ts'

/** Software that some distributions install by themselves. */
export type BundledAddon = 'flannel' | 'traefik' | 'servicelb' | 'local-storage' | 'metrics-server'

/**
 * What differs between Kubernetes distributions. The planner decides which machines change and in what order, and asks
 * the distribution for the steps. `K` is the distribution's section of the spec.
 */
export interface Distribution<K extends Kubernetes = Kubernetes> {
  /** Name in messages. */
  readonly title: string
  readonly spec: DistributionSpec<K>
  /** Resolves a minor (`1.36`) or an exact version. Returns `undefined` if it is malformed or unsupported. */
  resolveVersion(requested: string): string | undefined
  /** True if a node that reports this kubelet version runs this distribution. */
  matchesKubelet(kubeletVersion: string): boolean
  /** True if the distribution ships the add-on and the spec does not disable it. */
  bundles(kubernetes: K, addon: BundledAddon): boolean
  /** True if traffic between nodes goes through a VPN, not through the machines' own network. */
  usesNodeVpn(kubernetes: K): boolean
  /** Properties of the cluster that components adapt to. */
  environment(kubernetes: K): ClusterEnvironment

  /** Errors that prevent a plan. Called only if all nodes run this distribution. */
  preflight(context: PlanContext<K>): readonly ProblemFields[]
  /** Errors for this distribution's settings that cannot change after the cluster is created. */
  checkImmutableSettings(context: PlanContext<K>): readonly ProblemFields[]
  /** An error if a member's Node has a different address than the spec implies. */
  checkNodeAddress(context: PlanContext<K>, view: MachineView, nodeAddress: string): readonly ProblemFields[]
  /** Notes for the plan: one sentence each, without a final period. */
  notes(context: PlanContext<K>): readonly string[]

  /** Summary of a `prepare-host` step that installs or restarts the distribution. */
  describePreparation(context: PlanContext<K>, view: MachineView): string
  /** Connects prepared machines to the network that carries node traffic, before Kubernetes starts on them. */
  planNodeNetwork(context: PlanContext<K>, draft: PlanDraft): void
  /** Creates the cluster on the first control plane. */
  initStep(context: PlanContext<K>, view: MachineView, fields: InitFields): Step
  /** Joins a prepared machine to the cluster. */
  joinStep(context: PlanContext<K>, view: MachineView, fields: JoinFields): Step
  /**
   * Plans the part of a node's upgrade that precedes its drain and `prepare-host`.
   * @returns the steps that the rest of the upgrade must wait for.
   */
  planUpgrade(context: PlanContext<K>, draft: PlanDraft, view: MachineView, order: UpgradeOrder): readonly StepId[]
  /** Updates the control planes' settings and whatever serves the API endpoint. Runs after all other changes. */
  planControlPlane(context: PlanContext<K>, draft: PlanDraft): void
  /** Plans what may bring an unreachable API back over SSH. The context has only the machines that were nodes. */
  planRepairs(context: PlanContext<K>, draft: PlanDraft): void

  readonly endpoint: EndpointRules<K>
  readonly certificates: CertificateRules
  readonly removal: RemovalRules<K>
}

export interface ClusterEnvironment {
  /** kube-proxy's mode. Absent if the spec cannot choose it. */
  readonly proxyMode?: 'iptables' | 'nftables' | 'ipvs'
  /** True if the kubelets' serving certificates are known to be self-signed. */
  readonly selfSignedKubeletCertificates?: boolean
  /** True if CoreDNS has more than one pod. */
  readonly replicatesDns?: boolean
  /** A proxy to the API servers on every node. Pods that use it keep working while the API endpoint is down. */
  readonly localApiServer?: { readonly host: string; readonly port: number }
  /** MTU of the network between nodes, if that is not the LAN. */
  readonly nodeMtu?: number
  /** The CIDR of the VPN between nodes, if there is one. */
  readonly vpnRange?: string
  /** The runtime handler of pods that name no RuntimeClass. Absent: `runc`. */
  readonly defaultRuntimeHandler?: string
  /** True if the container runtime has the Node Resource Interface turned off. */
  readonly lacksNri?: boolean
  /** True if the distribution creates the RuntimeClass `nvidia`. */
  readonly hasNvidiaRuntimeClass?: boolean
}

/** Fields that the init steps of all distributions share. */
export type InitFields = Omit<StepFields['init-control-plane'], 'config' | 'files'>
/** Fields that the join steps of all distributions share. */
export type JoinFields = Omit<StepFields['join-node'], 'config' | 'files'>

export interface UpgradeOrder {
  readonly after: readonly StepId[]
  /** True for the first control plane of the cluster to reach the new version. */
  readonly isFirst: boolean
}

/** The two halves of a move of the API endpoint. Each runs after all earlier steps, and before all later ones. */
export interface EndpointRules<K extends Kubernetes> {
  /** Makes the control planes serve the new endpoint as well as the old ones. */
  planServing(context: PlanContext<K>, draft: PlanDraft, move: EndpointMove): void
  /** Points the nodes and the distribution's own clients at the new endpoint, which is known to respond. */
  planClients(context: PlanContext<K>, draft: PlanDraft, move: EndpointMove): void
}

export interface CertificateRules {
  /** Roles whose certificates Slipway has to renew, in renewal order. */
  readonly renewedRoles: readonly Role[]
  /** Completes the `renew-certificates` step for a machine of this role. */
  renewalStep(common: Step<'renew-certificates'>, role: Role): Step<'renew-certificates'>
  describeRenewal(role: Role): string
  /**
   * How several control planes with expired certificates restart.
   * - `together`: all at once.
   * - `in-turn`: one at a time, and each becomes ready.
   * - `towards-quorum`: one at a time, but none becomes ready until a majority has valid certificates.
   */
  recovery(expired: number, total: number): 'together' | 'in-turn' | 'towards-quorum'
  /** What happens to workers after expired control plane certificates are renewed. */
  readonly workerRecovery: string
  /** URL of the upstream guide to CA rotation. */
  readonly caRotationGuide: string
}

export interface RemovalRules<K extends Kubernetes> {
  /** True if the node has to be stopped over SSH when it is removed, even if its machine is destroyed afterwards. */
  mustStop(node: NodeFacts): boolean
  /** Set if a control plane can leave etcd and keep running its pods, with the step `demote-control-plane`. */
  readonly demotes?: boolean
  /** What `remove-node` does to a host that it can reach. */
  describeNodeReset(kubernetes: K): string
  /** What `reset-host` removes and keeps. */
  describeHostReset(kubernetes: K): string
}
