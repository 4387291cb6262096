import type { Facts, HostFacts, MachineFacts } from '../../src/core/model/facts.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import type { Lan } from '../lan/lan.ts'
import type { Inventory, OnRefusal, ProviderFacts } from '../lan/provider.ts'

/** By kind of machine. */
type Inventories = ReadonlyMap<string, Inventory>

export async function readInventories(
  spec: ClusterSpec,
  lan: Lan,
  before: Facts | undefined,
  onRefusal: OnRefusal,
): Promise<Inventories> {
  return new Map(
    await Promise.all(
      Object.entries(lan.providers).map(
        async ([kind, provider]) => [kind, await provider.inventory(spec, lan, before, onRefusal)] as const,
      ),
    ),
  )
}

/** The facts of each machine in the spec. A machine whose state is unknown is left out. */
export function machineFacts(
  spec: ClusterSpec,
  inventories: Inventories,
  hosts: ReadonlyMap<string, HostFacts>,
): Record<string, MachineFacts> {
  return Object.fromEntries(
    spec.machines.flatMap((machine) => {
      const facts = inventories.get(machine.kind)?.machineFacts(machine.name, hosts.get(machine.name))
      return facts === undefined ? [] : [[machine.name, facts]]
    }),
  )
}

/** Merges the facts that belong to no machine. Keys contain the connection's name, so providers cannot collide. */
export function providerFacts(inventories: Inventories): ProviderFacts {
  const all = [...inventories.values()].map(({ facts }) => facts)
  const devices = merge(all.map((facts) => facts.devices))
  const withoutIommu = merge(all.map((facts) => facts.withoutIommu))
  const templates = merge(all.map((facts) => facts.templates))
  const capacity = merge(all.map((facts) => facts.capacity))
  const offers = merge(all.map((facts) => facts.offers))
  const providerErrors = merge(all.map((facts) => facts.providerErrors))
  const unreachableVms = all.flatMap((facts) => facts.unreachableVms ?? [])
  return {
    images: merge(all.map((facts) => facts.images)) ?? {},
    ...(devices === undefined ? {} : { devices }),
    ...(withoutIommu === undefined ? {} : { withoutIommu }),
    ...(templates === undefined ? {} : { templates }),
    ...(capacity === undefined ? {} : { capacity }),
    ...(offers === undefined ? {} : { offers }),
    ...(providerErrors === undefined ? {} : { providerErrors }),
    strays: all.flatMap((facts) => facts.strays),
    ...(unreachableVms.length === 0 ? {} : { unreachableVms }),
  }
}

/** Returns `undefined` if there are no entries. */
function merge<T>(records: readonly (Readonly<Record<string, T>> | undefined)[]): Record<string, T> | undefined {
  const entries = records.flatMap((record) => Object.entries(record ?? {}))
  return entries.length === 0 ? undefined : Object.fromEntries(entries)
}
