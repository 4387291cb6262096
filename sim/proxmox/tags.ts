import type { Access } from './access.ts'
import { forbidden, PveError } from './errors.ts'
import type { Vm } from './vm.ts'
import type { World } from './world.ts'

/**
 * Checks a change of tags. Privileges on a pool count only once the VM is a member of it.
 * @see assert_tag_permissions in PVE/GuestHelpers.pm
 */
export function assertTagPermissions(world: World, access: Access, vm: Vm, tags: string): void {
  const path = `/vms/${vm.vmid}`
  if (!access.may(path, ['VM.Config.Options'], vm.pool)) throw forbidden(path, ['VM.Config.Options'])
  const { allowedTags } = world
  if (allowedTags === undefined || access.may('/', ['Sys.Modify'])) return
  const [before, after] = [tagSet(String(vm.config.get('tags') ?? '')), tagSet(tags)]
  const denied = [...before, ...after].find((tag) => before.has(tag) !== after.has(tag) && !allowedTags.includes(tag))
  if (denied !== undefined)
    throw new PveError(403, `Permission check failed (/, Sys.Modify for modifying tag '${denied}')`)
}

function tagSet(tags: string): Set<string> {
  return new Set(tags.split(/[;, ]+/).filter((tag) => tag !== ''))
}
