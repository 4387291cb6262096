import type { Machine } from '../../../src/core/spec/cluster-spec.ts'
import type { HostFixes } from '../host-fixes.ts'

/**
 * Cloud images lack the QEMU guest agent, and without it Proxmox backups skip the filesystem freeze. Its unit is not among
 * a recipe's services: the package and udev start it where the virtio port exists, and it cannot run anywhere else.
 */
export function guestAgentPackages({ kind }: Machine, fixes: HostFixes): readonly string[] {
  return kind === 'vm' && fixes.has('guest-agent') ? ['qemu-guest-agent'] : []
}
