import { STARTER } from '../../../templates/starters/cluster.ts'
import type { ClusterSpec } from '../../core/spec/cluster-spec.ts'
import { servicePool } from '../../core/spec/exposure.ts'
import {
  formatAddress,
  type NumberRange,
  numbersOf,
  overlap,
  parseAddress,
  parseInterface,
} from '../../core/spec/ipv4.ts'

/** The number of machines in the starter cluster. */
const MACHINES = 3

/** The first VM id, counting from the default, that starts a range which no other cluster uses. */
export function freeId(others: readonly ClusterSpec[]): number {
  return firstFree(STARTER.firstId, takenIds(others), MACHINES)
}

/** Like {@link freeId}, for addresses. Includes the prefix length. */
export function freeAddress(others: readonly ClusterSpec[]): string {
  const usual = parseInterface(STARTER.firstAddress)
  if (usual === undefined) return STARTER.firstAddress
  return `${formatAddress(firstFree(usual.address, takenAddresses(others), MACHINES))}/${usual.prefix}`
}

/**
 * The id and address for another VM: the first unused ones after those of the last VM with this role, or else the last VM.
 * @param all - Every cluster of the repository.
 */
export function nextVm(
  spec: ClusterSpec,
  role: string,
  all: readonly ClusterSpec[],
): { readonly id: number; readonly address: string } | undefined {
  const vms = spec.machines.filter((machine) => 'vmid' in machine)
  const last = vms.findLast((machine) => machine.role === role) ?? vms.at(-1)
  const address = parseAddress(last?.address ?? '')
  if (last === undefined || address === undefined) return undefined
  return {
    id: firstFree(last.vmid, takenIds(all), 1),
    address: `${formatAddress(firstFree(address, takenAddresses(all), 1))}/${last.prefixLength}`,
  }
}

function takenIds(specs: readonly ClusterSpec[]): readonly NumberRange[] {
  return specs.flatMap(({ machines }) =>
    machines.flatMap((machine) => ('vmid' in machine ? { first: machine.vmid, last: machine.vmid } : [])),
  )
}

function takenAddresses(specs: readonly ClusterSpec[]): readonly NumberRange[] {
  return specs.flatMap((spec) => [
    ...[...spec.machines.map(({ address }) => address), spec.endpoint?.host ?? ''].flatMap((text) => {
      const address = parseAddress(text)
      return address === undefined ? [] : { first: address, last: address }
    }),
    ...servicePool(spec).map(numbersOf),
  ])
}

function firstFree(from: number, taken: readonly NumberRange[], count: number): number {
  let first = from
  for (const range of taken.toSorted((a, b) => a.first - b.first))
    if (overlap(range, { first, last: first + count - 1 })) first = range.last + 1
  return first
}
