import { Problem } from '../../../src/core/base/problem.ts'
import type { Action } from '../../executor/action.ts'
import type { Lan } from '../../lan/lan.ts'
import { missingVm, ownedVm, existingVm } from './owned-vm.ts'
import { startOrRestore } from './previous-size.ts'
import { proxmoxApi } from './connect.ts'

/** Proxmox allows one second per GiB of memory, or four with PCI passthrough, which pins all memory. */
const TIMEOUT_MS = 15 * 60_000

export const startVm: Action<'start-vm', Lan> = {
  timeoutMs: TIMEOUT_MS,
  async check(step, lan) {
    const vm = await ownedVm(proxmoxApi(lan, step.connection), step)
    if (vm === undefined) throw missingVm(step)
    return vm.running ? 'done' : 'needed'
  },
  async apply(step, lan, context) {
    const api = proxmoxApi(lan, step.connection)
    const vm = await existingVm(api, step, lan.clock, context)
    if (vm.running) return
    if (lan.keys.hostKey(step.machine) === undefined) await assertAddressFree(step.machine, lan)
    // After an interrupted resize, a new plan has only this step, because the stopped VM has its new size.
    await startOrRestore(api, step, lan, context)
  },
}

/** Checked before a VM's first start, so that it never takes the address of another device. */
async function assertAddressFree(name: string, lan: Lan): Promise<void> {
  const machine = lan.spec.machines.find((one) => one.name === name)
  if (machine === undefined || !(await lan.remote.isAddressInUse(machine.address, 22))) return
  throw new Problem({
    code: 'host.address-in-use',
    what: `another device already uses ${machine.address}, the address of ${name}`,
    where: name,
    remedy: `Give ${name} a free address, or turn the other device off.`,
    retry: 'later',
  })
}
