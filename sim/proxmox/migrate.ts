import { failed } from './errors.ts'
import { assertUnlocked, type Vm } from './vm.ts'
import type { World } from './world.ts'

/** Moves a VM and its local volumes to another node. It has the lock `migrate` meanwhile, and keeps its power state. */
export async function migrateVm(world: World, vm: Vm, target: string): Promise<void> {
  world.node(target)
  if (target === vm.node) throw failed('target is local node.')
  assertUnlocked(vm)
  vm.config.set('lock', 'migrate')
  await world.clock.work(world.durations.migrate)
  moveVm(world, vm, target)
  vm.config.delete('lock')
}

/** The moment of a migration from which the old node says that the VM's configuration file does not exist. */
export function moveVm({ storages }: World, vm: Vm, node: string): void {
  for (const volume of storages.volumes(vm.node).filter(({ vmid }) => vmid === vm.vmid)) {
    storages.remove(volume)
    storages.add({ ...volume, node })
  }
  vm.node = node
}
