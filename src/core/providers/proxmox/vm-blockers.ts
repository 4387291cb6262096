import type { ProblemFields } from '../../base/problem.ts'
import type { OwnedVm } from './instances.ts'

/** The locks of Slipway's own tasks. An interrupted run resumes by waiting for them. */
const OWN_LOCKS = new Set(['create', 'clone', 'destroyed'])

/** Proxmox refuses to delete a protected or locked VM, which a run would find out only after it has removed the node. */
export function checkDestroyable(vm: OwnedVm): readonly ProblemFields[] {
  if (vm.protected !== true) return checkUnlocked(vm, 'destroy')
  return [
    {
      code: 'plan.vm-protected',
      what: `cannot destroy "${vm.name}": VM ${vm.vmid} on ${vm.node} is protected against removal`,
      where: vm.name,
      remedy: `To allow it, run \`qm set ${vm.vmid} --protection 0\` on ${vm.node}, then plan again.`,
      retry: 'later',
    },
    ...checkUnlocked(vm, 'destroy'),
  ]
}

export function checkUnlocked(
  { name, vmid, node, locked }: Pick<OwnedVm, 'name' | 'vmid' | 'node' | 'locked'>,
  action: 'destroy' | 'resize',
): readonly ProblemFields[] {
  if (locked === undefined || OWN_LOCKS.has(locked)) return []
  return [
    {
      code: 'plan.vm-locked',
      what: `cannot ${action} "${name}": VM ${vmid} on ${node} is locked (${locked})`,
      where: name,
      remedy: `Plan again when its task has finished. If none is running, run \`qm unlock ${vmid}\` as root on ${node}.`,
      retry: 'later',
    },
  ]
}
