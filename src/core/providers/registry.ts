import { existingHostSpec } from './existing-host/spec.ts'
import type { ProviderSpec } from './provider-spec.ts'
import { proxmoxSpec } from './proxmox/spec.ts'
import type { Machine } from './schemas.ts'

/** By the kind of machine that each one provides. */
export const providers = { vm: { spec: proxmoxSpec }, host: { spec: existingHostSpec } }

export function providerOf(machine: Machine): { readonly spec: ProviderSpec } {
  return providers[machine.kind]
}
