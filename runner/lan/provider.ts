import type { Facts, HostFacts, MachineFacts } from '../../src/core/model/facts.ts'
import type { Finding } from '../../src/core/health/finding.ts'
import type { Step } from '../../src/core/model/step.ts'
import type { ClusterSpec, Machine } from '../../src/core/spec/cluster-spec.ts'
import type { RunnerConfig } from '../config.ts'
import type { ActionContext, Actions } from '../executor/action.ts'

/** Everything the runner does differently depending on where a machine comes from. */
export interface Provider<Lan> {
  /** Labels the provider in `slipway doctor`. If it has connections in `runner.yaml`, this is their `kind`. */
  readonly name: string
  /** Actions for the step kinds that only this provider plans. */
  readonly actions: Partial<Actions<Lan>>
  /** Reads the current state of the provider's part of a cluster. `before` are the previous facts. */
  inventory(spec: ClusterSpec, lan: Lan, before?: Facts, onRefusal?: OnRefusal): Promise<Inventory>
  /** True if nothing of the cluster remains on a machine. `facts` is `undefined` if its state is unknown. */
  isDestroyed(machine: Machine, facts: MachineFacts | undefined): boolean
  /** Checks connectivity and permissions. Empty if the spec does not use the provider. */
  doctor(spec: ClusterSpec, lan: Lan, config: RunnerConfig): Promise<readonly Finding[]>
  /** The ownership markers that the provider stores for a machine, or `undefined` if it has no record of the machine. */
  ownerMarkers(machine: Machine, lan: Lan): Promise<OwnerMarkers | undefined>
  /** Removes Slipway's markers and the runner's key from the provider's record of a machine. Returns warnings. */
  release(machine: Machine, lan: Lan, signal: AbortSignal): Promise<readonly string[]>
  /**
   * The MAC address that a machine must show before its host key is trusted on first use, or `undefined` if it has none.
   * @throws Problem if the provider cannot vouch for the machine.
   */
  expectedMacAddress(step: Step<'await-host'>, lan: Lan): Promise<string | undefined>
  /** True if the provider created the machine, and did not authorize this runner's SSH key on it. */
  wasCreatedForAnotherKey(machine: Machine, lan: Lan): Promise<boolean>
  /**
   * The power switch of a machine, or `undefined` if the provider has none for it.
   * @throws Problem if the machine lacks this cluster's ownership marker.
   */
  power(machine: Machine, lan: Lan): Promise<Power | undefined>
  /** Finds this cluster's VMs behind a connection, also those that the spec does not list. */
  locate(connection: string, lan: Lan): Promise<Placement>
  /** What the user should check when a machine does not accept SSH connections. */
  readonly unreachableRemedy: string
}

export type ProviderFacts = Pick<
  Facts,
  | 'images'
  | 'devices'
  | 'withoutIommu'
  | 'templates'
  | 'capacity'
  | 'offers'
  | 'providerErrors'
  | 'strays'
  | 'unreachableVms'
>

export interface Inventory {
  /** Facts that belong to no machine of the spec. */
  readonly facts: ProviderFacts
  /** Combines the provider's view of a machine with its host facts. `undefined` means that its state is unknown. */
  machineFacts(name: string, host: HostFacts | undefined): MachineFacts | undefined
}

export interface Power {
  /** The hypervisor that the machine is on now. */
  readonly node: string
  readonly isRunning: boolean
  start(context: ActionContext): Promise<void>
  /** Waits until the guest has shut down. A slow guest keeps its power, because it may still be writing. */
  shutDown(context: ActionContext): Promise<void>
  /** True if a high-availability manager starts the machine again when it powers itself off. Not read for a stray. */
  readonly isHaManaged: boolean
}

/** A VM with this cluster's marker that the spec does not list, such as one that is being replaced. */
export interface StrayVm {
  readonly name: string
  readonly vmid: number
  readonly address: string | undefined
  readonly power: Power
}

export interface Placement {
  /** The hypervisor of each machine of the spec that was found, by name. It is also known if that hypervisor is offline. */
  readonly nodes: ReadonlyMap<string, string>
  readonly strays: readonly StrayVm[]
  /** The hypervisor of each other VM whose marker could not be read, by ID. */
  readonly unread: ReadonlyMap<number, string>
}

export interface OwnerMarkers {
  readonly markers: readonly string[]
  /** Replaces all markers with this one. */
  replace(marker: string, signal: AbortSignal): Promise<void>
}

/**
 * What a permanent failure of a provider does, such as an expired token. Facts for the app record it, because the app would
 * otherwise go on planning from older facts.
 */
export type OnRefusal = 'throw' | 'record'
