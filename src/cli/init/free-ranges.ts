import { STARTER } from '../../../templates/starters/cluster.ts'
import type { ClusterSpec, VirtualMachine } from '../../core/spec/cluster-spec.ts'
import { servicePool } from '../../core/derived/exposure.ts'
import {
  formatAddress,
  type NumberRange,
  numbersOf,
  overlap,
  parseAddress,
  parseInterface,
  subnetOf,
} from '../../core/base/ipv4.ts'

/** The first VM id, counting from `from`, that starts a range which no other cluster uses. */
export function freeId(others: readonly ClusterSpec[], from: number, count: number): number {
  return firstFree(
    from,
    takenVmIds(others).map((id) => ({ first: id, last: id })),
    count,
  )
}

/** Like {@link freeId}, for addresses. Includes the prefix length. */
export function freeAddress(others: readonly ClusterSpec[], count: number): string {
  const usual = parseInterface(STARTER.firstAddress)
  if (usual === undefined) return STARTER.firstAddress
  return `${formatAddress(firstFree(usual.address, takenAddresses(others), count))}/${usual.prefix}`
}

/**
 * The first address after a VM's that no cluster, gateway or Proxmox node uses, with its prefix length. `undefined` at
 * the end of the subnet: the addresses before the cluster's often belong to DHCP.
 * @param all - Every cluster of the repository.
 * @param count - How many consecutive addresses must be free.
 */
export function freeAddressNear(
  { address, prefixLength }: VirtualMachine,
  all: readonly ClusterSpec[],
  alsoTaken: readonly string[],
  count = 1,
): string | undefined {
  const from = parseAddress(address)
  if (from === undefined) return undefined
  const free = firstFree(from, [...takenAddresses(all), ...single(alsoTaken)], count)
  const broadcast = subnetOf(from, prefixLength).base + 2 ** (32 - prefixLength) - 1
  return free + count <= broadcast ? `${formatAddress(free)}/${prefixLength}` : undefined
}

/**
 * A VM with the highest id of its provider and the highest address of its subnet. Counting from there skips the gaps,
 * which may belong to a machine that the spec no longer has but that still runs.
 */
export function highestLike(vm: VirtualMachine, { machines }: ClusterSpec): VirtualMachine {
  const vms = machines.filter((machine) => machine.kind === 'vm')
  const numberOf = ({ address }: VirtualMachine): number => parseAddress(address) ?? 0
  const subnet = (one: VirtualMachine): number => subnetOf(numberOf(one), vm.prefixLength).base
  return {
    ...vm,
    vmid: Math.max(...vms.filter(({ provider }) => provider === vm.provider).map(({ vmid }) => vmid)),
    address: formatAddress(Math.max(...vms.filter((one) => subnet(one) === subnet(vm)).map(numberOf))),
  }
}

/** The first of the starter cluster's addresses that is in use, if any. */
export function takenStarterAddress(
  first: number,
  count: number,
  others: readonly ClusterSpec[],
  alsoTaken: readonly string[],
): string | undefined {
  const taken = [...takenAddresses(others), ...single(alsoTaken)]
  const found = Array.from({ length: count }, (_, i) => first + i).find((one) => firstFree(one, taken, 1) !== one)
  return found === undefined ? undefined : formatAddress(found)
}

export function takenVmIds(specs: readonly ClusterSpec[]): readonly number[] {
  return specs.flatMap(({ machines }) => machines.flatMap((machine) => (machine.kind === 'vm' ? machine.vmid : [])))
}

function takenAddresses(specs: readonly ClusterSpec[]): readonly NumberRange[] {
  return specs.flatMap((spec) => [
    ...single([
      spec.endpoint?.host,
      ...spec.machines.flatMap((machine) => [machine.address, machine.kind === 'vm' ? machine.gateway : undefined]),
      ...Object.values(spec.providers).flatMap(({ gateway, nameservers }) => [gateway, ...nameservers]),
    ]),
    ...servicePool(spec).map(numbersOf),
  ])
}

function single(addresses: readonly (string | undefined)[]): readonly NumberRange[] {
  return addresses.flatMap((text) => {
    const address = parseAddress(text ?? '')
    return address === undefined ? [] : { first: address, last: address }
  })
}

function firstFree(from: number, taken: readonly NumberRange[], count: number): number {
  let first = from
  for (const range of taken.toSorted((a, b) => a.first - b.first))
    if (overlap(range, { first, last: first + count - 1 })) first = range.last + 1
  return first
}
