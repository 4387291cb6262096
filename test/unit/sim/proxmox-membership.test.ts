import { expect, test } from 'vitest'
import { simProxmox } from '../../../sim/proxmox/proxmox.ts'
import { caller, fastClock } from './proxmox-call.ts'

test('an offline node is listed with its VMs, and takes the quorum of two nodes with it', async () => {
  await using pve = await simProxmox({ clock: fastClock() })
  const call = caller(pve)
  pve.control.addVm({ vmid: 401, node: 'pve1' })
  pve.control.addVm({ vmid: 402, node: 'pve2', running: true })
  pve.control.setNode('pve2', { offline: true })
  expect((await call('GET', '/nodes')).data).toMatchObject([{ status: 'online' }, { status: 'offline' }])
  expect((await call('GET', '/cluster/resources', { type: 'vm' })).data[1]).toMatchObject({ status: 'unknown' })
  expect(await call('GET', '/nodes/pve2/qemu/402/config')).toMatchObject({ status: 595, reason: 'No route to host' })
  const start = () => call('POST', '/nodes/pve1/qemu/401/status/start', {})
  expect(await start()).toMatchObject({ status: 500, reason: 'cluster not ready - no quorum?' })
  pve.control.setNode('pve1', { votes: 2 })
  expect(await start()).toMatchObject({ status: 200 })
})

test('a storage that is limited to other nodes is listed as disabled', async () => {
  await using pve = await simProxmox({ clock: fastClock() })
  const call = caller(pve)
  pve.control.setStorage({ storage: 'tank', type: 'zfspool', content: ['images'], sizeGiB: 9, nodes: ['pve2'] })
  expect((await call('GET', '/nodes/pve1/storage', { storage: 'tank' })).data).toMatchObject([{ enabled: 0 }])
  expect((await call('GET', '/nodes/pve2/storage', { storage: 'tank' })).data).toMatchObject([{ enabled: 1 }])
  expect((await call('GET', '/nodes/pve1/storage/tank/content')).reason).toContain("not available on node 'pve1'")
})
