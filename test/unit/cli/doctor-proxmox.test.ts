import { expect, test } from 'vitest'
import type { Control } from '../../../sim/proxmox/control.ts'
import { GUIDE_TOKEN } from '../../../sim/proxmox/guide-token.ts'
import { proxmoxFindings } from '../../../runner/providers/proxmox/doctor.ts'
import { clusterText, parsed, vmSite } from '../runner/vm-site.ts'

const IN_POOL = clusterText({ source: 'image: debian-13\n      pool: slipway' })
const ON_VNET = IN_POOL.replace('vmbr0', 'k8s')
const ON_PVE2 = IN_POOL.replace('node: pve1', 'node: pve2')
const CLONED = clusterText({ source: 'template: 9000\n      pool: slipway' })
const USE = ['SDN.Use']

/** Problems and warnings for the guide's token with changed ACLs. Template 9000 is in the pool, on bridge vmbr1. */
async function complaints(text: string, acls: Record<string, string[]> = {}): Promise<readonly string[]> {
  const tokens = [{ ...GUIDE_TOKEN, privileges: { ...GUIDE_TOKEN.privileges, ...acls } }]
  await using site = await vmSite({ world: { proxmox: { tokens, vnets: { k8s: 'lab' } } } })
  const { control } = site.world.proxmox
  control.setNode('pve1', { bridges: ['vmbr0', 'vmbr1'] })
  control.addVm({ vmid: 9000, node: 'pve1', pool: 'slipway', config: { template: 1, net0: 'virtio,bridge=vmbr1' } })
  const config = { ...site.config, allow: { ...site.config.allow, nodes: ['pve1', 'pve2'] } }
  const findings = await proxmoxFindings(parsed(text), site.lan, config)
  // The simulated clock runs fast.
  return findings.flatMap(({ state, what }) => (state === 'fine' || what.includes('clock') ? [] : `${state}: ${what}`))
}

test('accepts the token from the guide on every node', async () => {
  expect(await complaints(IN_POOL)).toEqual([])
  expect(await complaints(ON_PVE2)).toEqual([])
})

test('reports a node on which the token cannot download the image', async () => {
  expect(await complaints(ON_PVE2, { '/nodes/pve2': ['Sys.Audit'] })).toEqual([
    'problem: the token lacks Sys.AccessNetwork on /nodes/pve2',
  ])
})

test('checks a VNet under its own zone', async () => {
  expect(await complaints(ON_VNET, { '/sdn/zones/lab/k8s': USE })).toEqual([])
  expect(await complaints(ON_VNET, { '/sdn': USE })).toEqual([])
  expect(await complaints(ON_VNET)).toEqual([expect.stringMatching(/^problem: .*SDN\.Use on "k8s"/)])
  expect(await complaints(ON_VNET, { '/sdn/zones/localnetwork/k8s': USE })).toEqual([
    expect.stringMatching(/^warning: pve1 does not list "k8s"/),
  ])
})

test('checks the bridge of a template', async () => {
  expect(await complaints(CLONED)).toEqual([expect.stringMatching(/^problem: .*SDN\.Use on "vmbr1".*template 9000/)])
  expect(await complaints(CLONED, { '/sdn/zones/localnetwork/vmbr1': USE })).toEqual([])
})

/** Problems with their remedies, after `prepare` has changed the node. */
async function problems(text: string, acls: Record<string, string[]>, prepare?: (control: Control) => void) {
  const tokens = [{ ...GUIDE_TOKEN, privileges: { ...GUIDE_TOKEN.privileges, ...acls } }]
  await using site = await vmSite({ world: { proxmox: { tokens } } })
  prepare?.(site.world.proxmox.control)
  const findings = await proxmoxFindings(parsed(text), site.lan, site.config)
  return findings.flatMap(({ state, what, remedy }) => (state === 'problem' ? `${what} → ${remedy}` : []))
}

const LOCAL = { storage: 'local', type: 'dir', content: ['backup', 'iso'], sizeGiB: 100 } as const

test("prints `pvesm set` only with a storage's complete list of content types", async () => {
  expect(await problems(IN_POOL, {}, (control) => control.setStorage(LOCAL))).toEqual([
    expect.stringMatching(/pvesm set local --content backup,iso,import$/),
  ])
  const unseen = await problems(IN_POOL, { '/storage/local': [] })
  expect(unseen.join()).toContain('storage "local"')
  expect(unseen.join()).not.toContain('pvesm set')
})

test('reports a disabled image storage', async () => {
  const disabled = await problems(IN_POOL, {}, (control) => control.setStorage({ ...LOCAL, disabled: true }))
  expect(disabled).toEqual([expect.stringMatching(/"local" is disabled.*imageStorage/)])
})

test('names the nodes and storages that exist', async () => {
  expect(await problems(IN_POOL.replace('node: pve1', 'node: pve9'), {})).toEqual([
    expect.stringMatching(/no node "pve9".*pve1, pve2/),
  ])
  const everywhere = { '/storage': ['Datastore.AllocateSpace', 'Datastore.Audit'] }
  const extraDisk = 'extraDisks: [{ storage: tank, size: 5GiB, purpose: data }], cores'
  for (const text of [IN_POOL.replace('local-lvm', 'tank'), IN_POOL.replace('cores', extraDisk)])
    expect(await problems(text, everywhere)).toEqual([expect.stringMatching(/"tank".*local-lvm, local-zfs/)])
})

test.each([
  ['outside the pool', {}],
  ['in the pool', { pool: 'slipway' }],
])('reports an id that another VM %s has', async (_, place) => {
  const found = await problems(IN_POOL, {}, (control) => control.addVm({ vmid: 401, node: 'pve1', ...place }))
  expect(found).toEqual([expect.stringMatching(/ID 401 of cp-1 is taken/)])
})
