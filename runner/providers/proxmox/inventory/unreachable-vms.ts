import { getOwn } from '../../../../src/core/base/records.ts'
import type { Facts, VmIdentity } from '../../../../src/core/model/facts.ts'
import type { VirtualMachine } from '../../../../src/core/spec/cluster-spec.ts'

/** What Proxmox reported about the VMs that it could not inspect. */
export interface Unread {
  /** Their nodes by VM ID. */
  readonly vms: ReadonlyMap<number, string>
  /** The members of the Proxmox cluster. */
  readonly nodes: readonly string[]
}

/**
 * The cluster's VMs on one connection whose state is unknown. Their owner markers cannot be read, so they are recognized by
 * the previous facts. A VM is forgotten only when Proxmox no longer lists it or its node (`pvecm delnode`).
 * @param hasHostKey - A machine that the runner has logged in to has a VM, even if the previous facts lack it.
 * @param unread - `undefined` if Proxmox itself is unreachable.
 */
export function unreachableVms(
  connection: string,
  before: Facts | undefined,
  desired: readonly VirtualMachine[],
  hasHostKey: (machine: string) => boolean,
  unread: Unread | undefined,
): readonly VmIdentity[] {
  const earlier = (before === undefined ? [] : knownVms(before))
    .filter((vm) => vm.connection === connection)
    .map((vm) => withAddress(vm, desired))
  if (unread === undefined) return earlier
  const unrecorded = desired
    .filter(({ name, vmid }) => hasHostKey(name) && !earlier.some((vm) => vm.name === name || vm.vmid === vmid))
    .map(({ name, vmid, node, address }) => ({ connection, node, vmid, name, address }))
  return [...earlier, ...unrecorded]
    .flatMap((vm) => {
      const node = unread.vms.get(vm.vmid)
      return node !== undefined && unread.nodes.includes(node) ? [{ ...vm, node }] : []
    })
    .toSorted((a, b) => a.vmid - b.vmid)
}

/** A VM that never accepted SSH has no address in the facts. */
function withAddress(vm: VmIdentity, desired: readonly VirtualMachine[]): VmIdentity {
  const machine = desired.find(({ name, vmid }) => name === vm.name && vmid === vm.vmid)
  return machine === undefined ? vm : { address: machine.address, ...vm }
}

function knownVms({ machines, strays, unreachableVms: unreachable = [], kubernetes }: Facts): readonly VmIdentity[] {
  const desired = Object.entries(machines).flatMap(([name, { vm }]): readonly VmIdentity[] =>
    vm?.owner === 'this-cluster' && vm.connection !== undefined ? [{ ...vm, connection: vm.connection, name }] : [],
  )
  return [...desired, ...strays, ...unreachable].map(({ connection, node, vmid, name, address: configured }) => {
    const address =
      configured ?? getOwn(machines, name)?.host?.login?.address ?? getOwn(kubernetes?.nodes ?? {}, name)?.address
    return { connection, node, vmid, name, ...(address !== undefined && address !== '' && { address }) }
  })
}
