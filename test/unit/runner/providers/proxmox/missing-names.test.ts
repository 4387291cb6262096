import { expect, test } from 'vitest'
import { gatherFacts } from '../../../../../runner/facts/gather.ts'
import { planWithFacts } from '../../../../../src/blueprint/versions.ts'
import { FactsJson } from '../../../../../src/core/protocol/wire.ts'
import { clusterText, MAKING, parsed, vmSite } from '../../vm-site.ts'

const edited = (from: string, to: string) => parsed(clusterText().replace(from, to))
const STORAGE = edited('storage: local-lvm', 'storage: tank')

test('the plan rejects names that Proxmox does not have, and lists those that it has', async () => {
  await using site = await vmSite()
  await site.world.proxmox.control.addTemplate({
    vmid: 9000,
    node: 'pve1',
    storage: 'local-lvm',
    image: 'debian.qcow2',
  })
  const facts = await gatherFacts(site.spec, site.lan)
  expect(FactsJson.parse(facts)).toEqual(facts)
  for (const [spec, code, existing] of [
    [STORAGE, 'plan.no-storage', 'local-lvm'],
    [
      edited('cores', 'extraDisks: [{ storage: tank, size: 5GiB, purpose: data }], cores'),
      'plan.no-storage',
      'local-lvm',
    ],
    [parsed(clusterText({ source: 'template: 9999' })), 'plan.no-template', '9000'],
    [edited('bridge: vmbr0', 'bridge: vmbr9'), 'plan.no-bridge', 'vmbr0'],
  ] as const) {
    const remedy = expect.stringMatching(new RegExp(`: [^:]*${existing}[^:]*$`))
    expect(planWithFacts(spec, facts).problems).toMatchObject([{ code, remedy }])
    expect(planWithFacts(spec, { ...facts, offers: { lab: { nodes: {} } } }).problems).toEqual([])
  }
  const unread = { ...facts, offers: { lab: { ...facts.offers!['lab']!, unread: ['bridges of pve2'] } } }
  expect(planWithFacts(site.spec, unread).plan?.outages).toEqual(['Proxmox "lab" did not list the bridges of pve2'])
  expect(planWithFacts(STORAGE, unread).problems).toMatchObject([
    { code: 'plan.no-storage' },
    { code: 'plan.provider-unreadable' },
  ])
  // Listing the images of such a storage would fail.
  const spec = parsed(clusterText({ source: 'image: debian-13\n      imageStorage: isos' }))
  expect(planWithFacts(spec, await gatherFacts(spec, site.lan)).problems).toMatchObject([{ code: 'plan.no-storage' }])
})

test('an existing VM needs neither its storage nor its bridge to be listed', async () => {
  await using site = await vmSite()
  await site.run(site.lan, site.plan(), MAKING)
  site.world.proxmox.control.setNode('pve1', { bridges: ['vmbr1'] })
  const facts = await gatherFacts(site.spec, site.lan)
  expect(facts.offers?.['lab']?.nodes['pve1']?.bridges).toEqual(['vmbr0', 'vmbr1'])
  expect(planWithFacts(STORAGE, facts).problems).toEqual([])
})
