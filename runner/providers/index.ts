import type { Lan } from '../lan/lan.ts'
import { existingHost } from './existing-host/index.ts'
import { proxmox } from './proxmox/index.ts'

export { proxmoxSetup } from './proxmox/setup.ts'

export const providersByKind: Lan['providers'] = { vm: proxmox, host: existingHost }

export const providers = Object.values(providersByKind)

/** Actions for the step kinds that belong to a single provider. */
export const providerActions = { ...proxmox.actions, ...existingHost.actions }
