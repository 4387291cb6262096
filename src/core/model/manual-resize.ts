// A VM that was resized in Proxmox instead of in the spec. The next run would set its size back.
import { getOwn } from '../base/records.ts'
import type { ClusterSpec, VirtualMachine } from '../spec/cluster-spec.ts'
import type { Facts, VmFacts } from './facts.ts'

type Size = Pick<VmFacts, 'cores' | 'memoryMiB'>

/**
 * Sets `resizedFrom` on each VM whose size has changed since the previous facts, until it matches its spec again.
 * Slipway itself only ever sets the spec's size.
 */
export function withManualResizes(
  spec: ClusterSpec,
  machines: Facts['machines'],
  before: Facts | undefined,
): Facts['machines'] {
  const isSame = (a: Size, b: Size): boolean => a.cores === b.cores && a.memoryMiB === b.memoryMiB
  const resized = spec.machines.flatMap((machine) => {
    const now = getOwn(machines, machine.name)
    const earlier = getOwn(before?.machines ?? {}, machine.name)?.vm
    if (machine.kind !== 'vm' || now?.vm === undefined || earlier?.vmid !== now.vm.vmid) return []
    const { cores, memoryMiB } = earlier.resizedFrom ?? earlier
    const resizedFrom = { cores, memoryMiB }
    if (isSame(now.vm, machine) || isSame(now.vm, resizedFrom)) return []
    return [[machine.name, { ...now, vm: { ...now.vm, resizedFrom } }] as const]
  })
  return { ...machines, ...Object.fromEntries(resized) }
}

/**
 * Says that applying the spec undoes a resize, and how to keep it. It has no final period.
 * @param from - The VM's earlier size. A field that still has that value differs because the spec was edited.
 */
export function describeManualResize(
  cluster: string,
  machine: VirtualMachine,
  vm: Size,
  from: Size,
): string | undefined {
  const memory = vm.memoryMiB % 1024 === 0 ? `${vm.memoryMiB / 1024}GiB` : `${vm.memoryMiB}MiB`
  const settings = [
    { field: 'cores', setting: `cores ${vm.cores}` },
    { field: 'memoryMiB', setting: `memory ${memory}` },
  ] as const
  const commands = settings
    .filter(({ field }) => vm[field] !== machine[field] && vm[field] !== from[field])
    .map(({ setting }) => `\`slipway config set ${cluster} machines.${machine.name}.${setting}\``)
  if (commands.length === 0) return undefined
  return `${machine.name} was resized in Proxmox, and applying the spec undoes that. To keep its size, run ${commands.join(' and ')}, then merge that change`
}
