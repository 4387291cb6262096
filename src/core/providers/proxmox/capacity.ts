import { getOwn } from '../../base/records.ts'
import type { VmFacts } from '../../model/facts.ts'
import type { ProblemFields } from '../../base/problem.ts'
import type { ProxmoxProvider, VirtualMachine } from '../../spec/cluster-spec.ts'
import { deviceKey } from './devices.ts'
import type { PlanFacts } from '../../model/facts/observations.ts'

/** A machine of the spec, and its VM if that exists. */
export interface Placement {
  readonly machine: VirtualMachine
  readonly provider: ProxmoxProvider
  readonly vm: VmFacts | undefined
}

export interface Shortage {
  readonly what: string
  readonly remedy: string
}

interface Demand {
  /** Demands with the same key draw on the same resource. */
  readonly key: string
  readonly resource: string
  readonly remedy: string
  readonly neededGiB: number
  readonly freeGiB: number | undefined
}

const MEMORY_REMEDY =
  'Reduce `memory`, use another node or stop other VMs, unless the node can free a cache such as the ZFS ARC'
const STORAGE_REMEDY =
  'Reduce the disks, use another storage or free space. Thin-provisioned disks fit until they fill up'

/** The memory and storage that new, stopped and growing VMs need beyond what their node has free. */
export function shortages(placements: readonly Placement[], capacity: PlanFacts['capacity']): readonly Shortage[] {
  const totals = new Map<string, Demand>()
  for (const demand of placements.flatMap((placement) => demandsOf(placement, capacity ?? {})))
    if (demand.neededGiB > 0)
      totals.set(demand.key, { ...demand, neededGiB: demand.neededGiB + (totals.get(demand.key)?.neededGiB ?? 0) })
  const format = (size: number): string => `${Math.round(size * 10) / 10} GiB`
  return [...totals.values()].flatMap(({ resource, neededGiB, freeGiB, remedy }) =>
    freeGiB === undefined || neededGiB <= freeGiB
      ? []
      : [{ what: `The VMs need another ${format(neededGiB)} ${resource}, which has ${format(freeGiB)} free`, remedy }],
  )
}

/**
 * Proxmox accepts any number of cores in a config, but does not start a VM that has more than the node has threads.
 * @see config_to_command in PVE/QemuServer.pm
 */
export function checkCores(
  placements: readonly Placement[],
  capacity: PlanFacts['capacity'],
): readonly ProblemFields[] {
  return placements.flatMap(
    ({ machine: { name, cores, node: desiredNode }, provider, vm }): readonly ProblemFields[] => {
      const node = vm?.node ?? desiredNode
      const cpus = getOwn(capacity ?? {}, deviceKey(provider.connection, node))?.cpus
      const runsAlready = vm?.running === true && vm.cores === cores
      if (cpus === undefined || cores <= cpus || runsAlready) return []
      return [
        {
          code: 'plan.too-many-cores',
          what: `"${name}" has ${cores} cores, but ${node} cannot start a VM with more than its ${cpus} CPU threads`,
          where: name,
          remedy: `Set \`cores\` to ${cpus} or fewer, or use another node.`,
          retry: 'later',
        },
      ]
    },
  )
}

function demandsOf(
  { machine, provider, vm }: Placement,
  capacity: NonNullable<PlanFacts['capacity']>,
): readonly Demand[] {
  if (vm !== undefined && vm.owner !== 'this-cluster') return []
  const node = vm?.node ?? machine.node
  const nodeKey = deviceKey(provider.connection, node)
  const free = getOwn(capacity, nodeKey)
  const disk = (name: string, sizeGiB: number, presentGiB = 0): Demand => {
    const storage = getOwn(free?.storages ?? {}, name)
    const shared = storage?.shared === true
    return {
      key: `${shared ? provider.connection : nodeKey}:${name}`,
      resource: `of storage "${name}"${shared ? '' : ` on ${node}`}`,
      remedy: STORAGE_REMEDY,
      neededGiB: sizeGiB - presentGiB,
      freeGiB: storage?.freeGiB,
    }
  }
  return [
    {
      key: nodeKey,
      resource: `of memory on ${node}`,
      remedy: MEMORY_REMEDY,
      neededGiB: (machine.memoryMiB - (vm?.running === true ? vm.memoryMiB : 0)) / 1024,
      freeGiB: free?.freeMemoryMiB === undefined ? undefined : free.freeMemoryMiB / 1024,
    },
    disk(provider.storage, machine.diskGiB, vm?.disks[0]?.sizeGiB),
    ...machine.extraDisks.map(({ storage, sizeGiB, purpose }) =>
      disk(storage, sizeGiB, vm?.disks.find((one) => one.purpose === purpose)?.sizeGiB),
    ),
  ]
}
