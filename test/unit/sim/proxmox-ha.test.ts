import { expect, onTestFinished, test } from 'vitest'
import { simProxmox } from '../../../sim/proxmox/proxmox.ts'
import { caller, ended, fastClock } from './proxmox-call.ts'

async function managedVm(memory: number) {
  const pve = await simProxmox({ clock: fastClock() })
  onTestFinished(() => pve.close())
  const { control } = pve
  control.addVm({ vmid: 401, node: 'pve1', config: { memory, scsi0: 'local-lvm:vm-401-disk-0,size=4G' } })
  await control.addDisks(401)
  control.manageByHa(401)
  const call = caller(pve)
  const power = async (action: string, node = 'pve1') =>
    ended(call, (await call('POST', `/nodes/${node}/qemu/401/status/${action}`)).data)
  return { control, call, power }
}

test('starts and stops a managed VM through the HA manager, which restarts it if it stops by itself', async () => {
  const { control, call, power } = await managedVm(512)
  expect([await power('start'), await control.settledHaState(401)]).toEqual(['OK', 'started'])
  control.setRunning(401, false)
  await control.settledHaState(401)
  expect((await call('GET', '/nodes/pve1/qemu/401/status/current')).data).toMatchObject({
    status: 'running',
    ha: { managed: 1, state: 'started' },
  })
  expect([await power('shutdown'), await control.settledHaState(401)]).toEqual(['OK', 'stopped'])
  const tasks = control.tasks().map(({ type }) => type)
  expect(tasks.toReversed()).toEqual(['hastart', 'qmstart', 'qmstart', 'hastop', 'qmshutdown'])
})

test('relocates a VM that does not start, and then refuses to start it', async () => {
  const { control, call, power } = await managedVm(2 ** 20)
  expect([await power('start'), await control.settledHaState(401)]).toEqual(['OK', 'error'])
  expect((await call('GET', '/nodes/pve1/qemu/401/config')).message).toContain('does not exist')
  expect(control.disks('pve2')).toMatchObject([{ vmid: 401 }])
  expect(await power('start', 'pve2')).toContain('exit code 255')
})

test('ends a task with warnings if a disk cannot be removed', async () => {
  const { control, call } = await managedVm(512)
  control.setFaults({ diskNotRemoved: { probability: 1 } })
  expect(await ended(call, (await call('DELETE', '/nodes/pve1/qemu/401', { purge: 1 })).data)).toBe('WARNINGS: 1')
  expect([control.vms().length, control.disks('pve1').length]).toEqual([0, 1])
})
