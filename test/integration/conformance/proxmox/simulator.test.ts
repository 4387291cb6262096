import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { parse } from 'yaml'
import type { CloudInit } from '../../../../sim/machine.ts'
import { memoryMachines } from '../../../../sim/proxmox/memory-machines.ts'
import { upstream } from '../../upstream.ts'
import { differences } from './compare.ts'
import { INSTANT, replay } from './replay.ts'

/** Tasks that failed for a cause outside the simulator's model. The replay makes them fail too. */
const FORCED_FAILURES = {
  '02/44': 'the wrapper around QEMU broke `qemu-img dd`',
  '02/46': 'the same',
  '02/50': 'the same',
  '06/43': 'the wrapper around QEMU kept a write lock on the disk',
  '07/27': 'the file is not a VMDK, and simulated images have no content',
  '09/107': 'the mapped PCI device did not exist',
}

const cloudInitFile = (name: string) =>
  parse(readFileSync(upstream('vectors/proxmox/pve-9.2/cloud-init', name), 'utf8'))

test('the simulator responds as Proxmox VE 9.2 did, and gives a guest the same cloud-init values', async () => {
  const machines = memoryMachines(INSTANT)
  const guests = new Map<string, CloudInit>()
  const { compared, found } = await replay('9.2', new Set(Object.keys(FORCED_FAILURES)), {
    ...machines,
    powerOn: async ({ id, cloudInit }) => void guests.set(id, cloudInit),
  })
  expect(compared).toBe(1_143)
  expect(found).toEqual({
    // Two tags are denied, and Perl's hash order decides which one the error names.
    '11/53': [expect.stringMatching(/^reason: .*'tags'.*'slipway'/), expect.stringMatching(/^message: .*'tags'/)],
    // The VM was paused, a state that the simulator does not have.
    '12/13': ['data qmpstatus: recorded "paused", simulated "running"'],
    // Read in the middle of a deletion, which is one step in the simulator.
    '12/103': [expect.stringMatching(/^data qemu\/414: recorded .*"lock":"destroyed"/)],
  })

  const { user, ssh_authorized_keys: sshKeys, package_upgrade: upgradePackages = false } = cloudInitFile('user-data')
  const [device, dns] = cloudInitFile('network-config').config
  expect(guests.get('pve/401')).toEqual({
    user,
    sshKeys,
    upgradePackages,
    address: `${device.subnets[0].address}/24`,
    gateway: device.subnets[0].gateway,
    nameservers: dns.address,
    searchDomain: dns.search.join(' '),
  })
})

test('the simulator responds as Proxmox VE 8.4 did', async () => {
  const { compared, found } = await replay('8.4', new Set())
  expect(compared).toBe(176)
  // The recording has no time zone. It was made on Debian 13, which Proxmox VE 8 is not built for.
  expect(found).toEqual({ '01/14': ['data timezone: recorded null, simulated "Etc/UTC"'] })
})

test.each([
  ['a value', '/config', { cpu: 'host' }, { cpu: 'kvm64' }],
  ['a type', '/config', { memory: '512' }, { memory: 512 }],
  ['a missing key', '/config', { balloon: 0 }, {}],
  ['an invented field', '/cluster/resources', [{ id: 'qemu/1' }], [{ id: 'qemu/1', pool: 'a' }]],
  ['a missing row', '/cluster/resources', [{ id: 'qemu/1' }], []],
  ['the type of a measurement', '/status/current', { uptime: 1 }, { uptime: '1' }],
])('the comparison detects %s', (_, path, real, simulated) => {
  expect(differences(path, { data: real }, { data: simulated })).toHaveLength(1)
})
