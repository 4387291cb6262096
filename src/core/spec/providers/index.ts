// The registry of the providers' schemas and types. It is separate from `core/providers` because `BuiltSpec` is built from
// these types, and the providers' code depends on `BuiltSpec`.
import * as z from 'zod'
import { type ExistingHost, hostSchema } from './existing-host.ts'
import { type ProxmoxProvider, proxmoxSchema, type VirtualMachine, vmSchema } from './proxmox.ts'

export type { ExistingHost } from './existing-host.ts'
export type { ExtraDisk, ProxmoxProvider, VirtualMachine } from './proxmox.ts'
export { placeholderMachine, placeholderProviderFields } from './proxmox.ts'

const provider = z.discriminatedUnion('kind', [proxmoxSchema])
const machine = z.union([vmSchema, hostSchema])

/** The fields of a machine that an existing host does not have. */
export const VM_FIELDS: readonly string[] = Object.keys(vmSchema.shape).filter((field) => !(field in hostSchema.shape))

/** An entry of `spec.providers`, resolved. */
export type Provider = ProxmoxProvider
export type Machine = VirtualMachine | ExistingHost

/** An entry of `spec.providers` as written in the file. */
export type ProviderDocument = z.output<typeof provider>
/** An entry of `spec.machines` as written in the file. It can expand to several machines. */
export type MachineDocument = z.output<typeof machine>

export const providers = z
  .record(
    z.string().regex(/^[a-z0-9][-a-z0-9]{0,62}$/, 'must contain only lowercase letters, digits and hyphens'),
    provider,
  )
  .default({})
  .describe(
    'Where VMs are created, keyed by a name of your choice. Credentials never go here. Changes apply only to VMs that are created afterwards, except for `authorizedKeys`, `nameservers` and `searchDomain`.',
  )

export const machines = z
  .array(machine)
  .min(1)
  .max(200)
  .describe(
    'The machines: VMs (`provider`) or existing hosts (`host`). An entry with a name range expands to several machines, up to 1,000 in total.',
  )
