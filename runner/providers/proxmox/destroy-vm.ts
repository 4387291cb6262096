import { Problem } from '../../../src/core/base/problem.ts'
import type { Action } from '../../executor/action.ts'
import type { Lan } from '../../lan/lan.ts'
import { assertEtcdSurvivesRemoval } from '../../cluster/etcd-gate.ts'
import { assertNoVolumeLeftBehind } from '../../cluster/volumes/left-behind.ts'
import type { ProxmoxVm } from './api.ts'
import { ownedDisks } from './disk.ts'
import { hasOwnerMark, ownedVm, unlockedVm, vmPath } from './owned-vm.ts'
import { shutDown } from './power.ts'
import { taskOptions } from './running-tasks.ts'
import { proxmoxApi } from './connect.ts'

const TIMEOUT_MS = 10 * 60_000
/**
 * Time for the guest to shut down before it is powered off, equal to a Pod's default grace period. It protects writes
 * to external shares and databases; the VM's own disks are deleted anyway. systemd would wait 90 s for a container
 * process that ignores SIGTERM.
 */
const SHUTDOWN_S = 30

export const destroyVm: Action<'destroy-vm', Lan> = {
  timeoutMs: TIMEOUT_MS,
  async check(step, lan) {
    return (await ownedVm(proxmoxApi(lan, step.connection), step)) === undefined ? 'done' : 'needed'
  },
  async apply(step, lan, context) {
    const api = proxmoxApi(lan, step.connection)
    const found = await unlockedVm(api, step, lan.clock, context)
    if (found === undefined) return
    if (Number(found.config['protection'] ?? 0) === 1)
      throw new Problem({
        code: 'proxmox.protected',
        what: `VM ${step.vmid} on ${found.node} is protected against removal`,
        where: step.machine,
        remedy: `To allow its removal, run \`qm set ${step.vmid} --protection 0\`.`,
        retry: 'later',
      })
    if (lan.spec.lifecycle !== 'destroy' && lan.keys.kubeconfig() !== undefined)
      await assertNoVolumeLeftBehind(await lan.kube(), lan.spec, step.machine, 'destroy')
    await assertEtcdSurvivesRemoval(step.machine, lan, context)
    if (found.running) await shutDown(api, found, SHUTDOWN_S, lan, context)
    // Check again after the shutdown, because a VM without the marker must never be deleted.
    const vm = await unlockedVm(api, step, lan.clock, context)
    if (vm !== undefined && hasOwnerMark(vm, step.mark)) {
      context.progress(`deleting VM ${step.vmid} and its disks`)
      // Not `destroy-unreferenced-disks`: it deletes every volume with this ID on every storage, even another site's.
      const warnings: string[] = []
      const options = { ...taskOptions(lan, context), warn: (text: string) => void warnings.push(text) }
      await api.change('DELETE', vmPath(vm), { purge: 1 }, options)
      // Proxmox deletes the VM even if its storage is offline, so there is nothing left to retry.
      if (warnings.length > 0) for (const text of [...warnings, leftoverVolumes(vm)]) context.warn?.(text)
    }
    lan.keys.forgetHostKey(step.machine)
    lan.keys.recordPreviousSize(step.machine, undefined)
  },
}

function leftoverVolumes(vm: ProxmoxVm): string {
  const storages = new Set(ownedDisks(vm).map(({ volume }) => volume.replace(/:.*/, '')))
  const lists = [...storages].map((storage) => `\`pvesm list ${storage} --vmid ${vm.vmid}\``).join(' and ')
  return `VM ${vm.vmid} may have left volumes, which keep their data and can block a new VM with this ID. As root on ${vm.node}, find them with ${lists || '`pvesm list`'}, and delete them with \`pvesm free\``
}
