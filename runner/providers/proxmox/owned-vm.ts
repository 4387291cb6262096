import { Problem } from '../../../src/core/base/problem.ts'
import type { Clock } from '../../../src/ports/clock.ts'
import { pending, waitFor } from '../../clients/wait-for.ts'
import type { ActionContext } from '../../executor/action.ts'
import type { ProxmoxApi, ProxmoxVm } from './api.ts'

/** Identifies the VM of a step. */
export interface VmName {
  readonly machine: string
  readonly vmid: number
  readonly mark: string
}

/** True if one line of the VM's notes is the ownership marker. */
export function hasOwnerMark(vm: ProxmoxVm, mark: string): boolean {
  return vm.description.split('\n').some((line) => line.trim() === mark)
}

/**
 * While a VM is being created, it shows only its lock and, for a clone, a placeholder description. Its owner is unknown
 * until the task finishes.
 * @see PVE/API2/Qemu.pm, clone_vm
 */
export function isBeingCreated({ lock, description }: ProxmoxVm): boolean {
  return (lock === 'create' || lock === 'clone') && ['', 'qmclone temporary file'].includes(description.trim())
}

/**
 * The step's VM, or `undefined` if no VM has its ID.
 * @throws Problem `proxmox.vmid-taken` if the VM with this ID lacks the ownership marker.
 */
export async function ownedVm(api: ProxmoxApi, { machine, vmid, mark }: VmName): Promise<ProxmoxVm | undefined> {
  const vm = await api.findVm(vmid)
  if (vm === undefined || hasOwnerMark(vm, mark) || isBeingCreated(vm)) return vm
  throw new Problem({
    code: 'proxmox.vmid-taken',
    what: `VM ${vmid} on ${vm.node} ("${vm.name}") is not machine ${machine} of this cluster: its notes lack "${mark}"`,
    where: machine,
    remedy: `Give ${machine} another ID, or delete that VM if it is not needed.`,
    retry: 'later',
  })
}

/**
 * Waits until the step's VM is unlocked, and returns it.
 * @throws Problem `proxmox.locked` at the step's deadline.
 */
export async function unlockedVm(
  api: ProxmoxApi,
  name: VmName,
  clock: Clock,
  context: ActionContext,
): Promise<ProxmoxVm | undefined> {
  return await waitFor(clock, context, async () => {
    const vm = await ownedVm(api, name)
    if (vm?.lock === undefined) return vm
    return pending(`VM ${name.vmid} is locked (${vm.lock}), waiting`, {
      code: 'proxmox.locked',
      what: `VM ${name.vmid} on ${vm.node} is still locked (${vm.lock})`,
      where: name.machine,
      remedy: `If no task is running for it, run as root on ${vm.node}: qm unlock ${name.vmid}`,
    })
  })
}

/**
 * Like {@link unlockedVm}, but the VM must exist.
 * @throws Problem `proxmox.no-vm`
 */
export async function existingVm(
  api: ProxmoxApi,
  name: VmName,
  clock: Clock,
  context: ActionContext,
): Promise<ProxmoxVm> {
  const vm = await unlockedVm(api, name, clock, context)
  if (vm !== undefined) return vm
  throw missingVm(name)
}

export function missingVm({ machine, vmid }: VmName): Problem {
  return new Problem({
    code: 'proxmox.no-vm',
    what: `VM ${vmid} of ${machine} does not exist`,
    where: machine,
    remedy: 'A new plan does without that VM.',
    next: 'plan',
    retry: 'later',
  })
}

/** Path of a VM in the API. */
export function vmPath(vm: Pick<ProxmoxVm, 'node' | 'vmid'>): string {
  return `/nodes/${vm.node}/qemu/${vm.vmid}`
}
