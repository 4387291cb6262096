import { failed, PveError } from './errors.ts'
import type { World } from './world.ts'

export function isOnline(world: World, node: string): boolean {
  return world.nodes.get(node)?.offline !== true
}

/** True if the online nodes have more than half of the votes. */
export function isQuorate(world: World): boolean {
  const balance = [...world.nodes.values()].map(({ offline, votes = 1 }) => (offline === true ? -votes : votes))
  return balance.reduce((sum, votes) => sum + votes, 0) > 0
}

/** @throws {@link PveError} 595 for a request to an offline node, and 500 for a change to a VM without quorum. */
export function checkMembership(world: World, method: string, route: string, node: string | undefined): void {
  if (node !== undefined && !isOnline(world, node)) throw new PveError(595, 'No route to host')
  // Proxmox lets a VM be stopped without quorum, because that does not write to /etc/pve.
  const writesConfig = method !== 'GET' && route.includes('/qemu') && !/\/status\/(stop|shutdown)$/.test(route)
  if (writesConfig && !isQuorate(world)) throw failed('cluster not ready - no quorum?')
}
