import { Problem } from '../../../src/core/model/problem.ts'
import type { Action } from '../../executor/action.ts'
import type { Lan } from '../../clients/lan.ts'
import { assertEtcdSurvivesRemoval } from '../../cluster/etcd-gate.ts'
import { hasOwnerMark, ownedVm, unlockedVm, vmPath } from './owned-vm.ts'
import { shutDown } from './power.ts'
import { proxmoxApi } from './connect.ts'

const TIMEOUT_MS = 10 * 60_000
/**
 * What the guest has for shutting down before its power is cut: as long as Kubernetes gives a Pod to end. It is for what
 * writes to somewhere else, a share or a database elsewhere. systemd alone would wait 90 s for a program in a container
 * that does not listen to its signal, and nothing on its own disks is kept.
 */
const SHUTDOWN_S = 30

export const destroyVm: Action<'destroy-vm', Lan> = {
  timeoutMs: TIMEOUT_MS,
  async check(step, lan) {
    return (await ownedVm(proxmoxApi(lan, step.connection), step)) === undefined ? 'done' : 'needed'
  },
  async apply(step, lan, context) {
    const api = proxmoxApi(lan, step.connection)
    const options = () => ({ timeoutMs: context.deadline - lan.clock.now(), signal: context.signal })
    const found = await unlockedVm(api, step, lan.clock, context)
    if (found === undefined) return
    if (Number(found.config['protection'] ?? 0) === 1)
      throw new Problem({
        code: 'proxmox.protected',
        what: `VM ${step.vmid} on ${found.node} is protected against removal`,
        where: step.machine,
        remedy: `Take the protection away if it may go: qm set ${step.vmid} --protection 0`,
        retry: 'later',
      })
    await assertEtcdSurvivesRemoval(step.machine, lan, context)
    if (found.running) await shutDown(api, found, SHUTDOWN_S, lan, context)
    // Looked at once more: shutting down took its time, and nothing without the mark may ever be deleted.
    const vm = await unlockedVm(api, step, lan.clock, context)
    if (vm !== undefined && hasOwnerMark(vm, step.mark)) {
      context.progress(`deleting VM ${step.vmid} and its disks`)
      // Not `destroy-unreferenced-disks`: it takes every volume with this number on every storage, another site's too.
      await api.change('DELETE', vmPath(vm), { purge: 1 }, options())
    }
    lan.keys.forgetHostKey(step.machine)
  },
}
