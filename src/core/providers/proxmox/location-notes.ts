import type { VmView } from './vm-view.ts'

/** Slipway moves no VM and no disk, so the provider's `connection` and `storage` cannot take an existing one along. */
export function locationNotes({ machine: { name }, provider, vm }: VmView): readonly string[] {
  const { connection = provider.connection, disks = [] } = vm ?? {}
  const [, storage = provider.storage] = /^([^:]+):/.exec(disks[0]?.volume ?? '') ?? []
  return [
    ...(connection === provider.connection
      ? []
      : [
          `${name} was found through connection "${connection}", and the spec says "${provider.connection}". The VM is not moved, so both must reach the same Proxmox cluster. Otherwise replace the node with one of another provider`,
        ]),
    ...(storage === provider.storage
      ? []
      : [
          `The disk of ${name} stays on ${storage}, although the spec says ${provider.storage}. Move it in Proxmox VE, replace the node, or update the spec`,
        ]),
  ]
}
