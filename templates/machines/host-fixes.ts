import type { EarlierRecipe } from '../../src/core/model/blueprint.ts'
import { canonical } from '../../src/core/base/canonical.ts'
import type { HostRecipe } from '../../src/core/model/steps/host.ts'

/**
 * Every change to a host recipe since format version 1, oldest first.
 *
 * A host records the digest of its recipe, so an unguarded change to a template would restart every node after an
 * upgrade of Slipway. Append an entry here and guard the change with `fixes.has(id)`, keeping the old output in the
 * other branch. New machines then get the fix at once, and existing nodes when a spec change next restarts them.
 * Never reorder or remove a released entry: hosts are matched against each prefix of this list.
 */
const HOST_FIXES = [
  { id: 'guest-agent', description: 'install the QEMU guest agent' },
  { id: 'k3s-agent-notify', description: 'make systemd wait until the K3s agent is ready' },
  { id: 'mirror-path', description: 'correct the path of a registry mirror' },
  { id: 'snapshot-sunday', description: 'write Sunday as 0 in the K3s snapshot schedule' },
  { id: 'k3s-nvidia-handler', description: 'add the runtime handler for pods with `runtimeClassName: nvidia`' },
  { id: 'pod-search-domain', description: "keep the Proxmox node's search domain away from pods" },
  { id: 'swap-service', description: 'turn off swap that a service enables at boot' },
  { id: 'keep-host-name', description: 'stop cloud-init from resetting the host name at boot' },
  { id: 'k3s-flannel-interface', description: "run Flannel on the interface that has the node's address" },
  { id: 'node-shutdown', description: 'stop the pods when the node shuts down' },
  { id: 'flannel-boot', description: 'start pods only once Flannel runs after a reboot' },
  { id: 'k3s-vip-interface', description: 'announce the virtual IP on the interface of its subnet' },
] as const

/** The fixes that a recipe includes. */
export type HostFixes = ReadonlySet<(typeof HOST_FIXES)[number]['id']>

export const ALL_HOST_FIXES: HostFixes = firstFixes(HOST_FIXES.length)

/** The recipes that earlier releases built for a machine, newest first. Fixes that do not affect it are left out. */
export function earlierRecipes(build: (fixes: HostFixes) => HostRecipe): readonly EarlierRecipe[] {
  const earlier: EarlierRecipe[] = []
  let newer = canonical(build(ALL_HOST_FIXES))
  for (const [index, { description }] of [...HOST_FIXES.entries()].toReversed()) {
    const recipe = build(firstFixes(index))
    const text = canonical(recipe)
    if (text === newer) continue
    earlier.push({ recipe, pendingFixes: [description, ...(earlier.at(-1)?.pendingFixes ?? [])] })
    newer = text
  }
  return earlier
}

function firstFixes(count: number): HostFixes {
  return new Set(HOST_FIXES.slice(0, count).map(({ id }) => id))
}
