import type { Machine } from '../spec/cluster-spec.ts'
import { existingHost } from './existing-host/index.ts'
import type { Infrastructure, Provider } from './provider.ts'
import { proxmox } from './proxmox/index.ts'

/** By the kind of machine that each one provides. */
export const providers: { readonly [Kind in Machine['kind']]: Provider<Extract<Machine, { kind: Kind }>> } = {
  vm: proxmox,
  host: existingHost,
}

/** The provider of a machine. Pass its methods only that machine, or its view. */
export function providerOf(machine: Machine): Provider {
  return providers[machine.kind]
}

export const infrastructures: readonly Infrastructure[] = Object.values(providers).flatMap(
  ({ infrastructure }) => infrastructure ?? [],
)
