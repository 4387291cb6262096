import type { Step } from '../../src/core/model/step.ts'
import type { BuiltSpec, ClusterSpec, Machine } from '../../src/core/spec/cluster-spec.ts'
import type { Action, ActionContext, Actions } from '../executor/action.ts'
import type { SnapshotSource, BackupContents, RestoreRequest } from './backup.ts'

/**
 * Everything the runner does differently for each Kubernetes distribution. `Lan` is a type parameter because the LAN
 * holds its distribution, and the two files must not import each other.
 */
export interface Distribution<Lan> {
  /** Actions for the step kinds that only this distribution plans. */
  readonly actions: Partial<Actions<Lan>>
  readonly renewCertificates: Omit<Action<'renew-certificates', Lan>, 'timeoutMs'>
  readonly facts: DistributionFacts<Lan>
  readonly etcd: EtcdGates<Lan>
  readonly nodes: NodeLifecycle<Lan>
  readonly backup: DistributionBackup<Lan>
}

export interface DistributionFacts<Lan> {
  /** Prints a control plane's admin kubeconfig, and any other credentials that the runner stores. */
  readonly readCredentialsScript: string
  /** Stores the output of {@link readCredentialsScript} in the keystore. */
  storeCredentials(stdout: string, lan: Lan): void
  /** Updates the stored admin kubeconfig if the distribution has renewed it on its own. */
  refreshCredentials(lan: Lan): Promise<void>
  /** True if the stored admin kubeconfig counts towards the certificate expiry of this machine. */
  renewsStoredKubeconfig(spec: ClusterSpec, machine: Machine): boolean
  /** The systemd units, without `.service`, that must be active on a node. */
  nodeUnits(spec: ClusterSpec, machine: Machine): readonly string[]
  /** The Tailscale interface that carries node traffic, if there is one. */
  tailnetInterface(spec: ClusterSpec): string | undefined
  /** True if Slipway joins the machine to a tailnet and the address is in that tailnet's range. */
  isTailnetAddress(spec: BuiltSpec, machine: Machine, address: string): boolean
}

/** Checks that protect etcd quorum. They throw Problem `etcd.quorum` or `etcd.silent`. */
export interface EtcdGates<Lan> {
  /** Waits until every member other than `machine` is healthy, so that `machine` can go down. */
  assertQuorumWithout(machine: string, lan: Lan, context: ActionContext): Promise<void>
  /** Waits until every member is healthy. */
  awaitHealthy(lan: Lan, context: ActionContext, withinMs: number): Promise<void>
  /** The names of all members, whether or not the spec lists them. The machines in `off` are not contacted. */
  members(off: readonly string[], lan: Lan, context: ActionContext): Promise<readonly string[]>
  /** What is wrong with the members other than `absent`, whose machines are not contacted. It does not wait. */
  faultsWithout(absent: readonly string[], lan: Lan, context: ActionContext): Promise<readonly string[]>
  /** Returns only if `machine` is not an etcd member, after removing its member if that is safe. */
  ensureNotMember(machine: string, lan: Lan, context: ActionContext): Promise<void>
}

export interface NodeLifecycle<Lan> {
  /** The command that runs kubectl with the kubelet's credentials on any node. */
  readonly kubectl: string
  /** Runs host preparation, with quorum and readiness checks if preparation can restart the node. */
  guardPreparation(
    step: Step<'prepare-host'>,
    lan: Lan,
    context: ActionContext,
    prepare: () => Promise<void>,
  ): Promise<void>
  /** True if etcd still has a member for a node whose Node object is gone. */
  hasEtcdMember(step: Step<'remove-node'>, lan: Lan, context: ActionContext): Promise<boolean>
  /** Removes the node's etcd member, resets its host and deletes its Node. */
  remove(step: Step<'remove-node'>, lan: Lan, context: ActionContext): Promise<void>
  /** Uninstalls the distribution and Slipway's state from a host. Expects FENCE, MARK, DIALED and VIP. */
  readonly resetHostScript: string
  /** The progress line shown while {@link resetHostScript} runs. */
  readonly resetProgress: string
}

export interface DistributionBackup<Lan> {
  snapshotSource(spec: BuiltSpec): SnapshotSource
  /** Throws a Problem if the backup cannot be restored on this machine. Needs no access to the machine. */
  assertRestorable(contents: BackupContents, machine: string): void
  /** Restores a backup on a prepared host as the only control plane. Safe to repeat after any failure. */
  restore(lan: Lan, request: RestoreRequest): Promise<void>
  /** A command for the user that wipes a former control plane, so that it can join the restored cluster. */
  wipeControlPlaneCommand(spec: BuiltSpec): string
}
