import { describe, expect, test } from 'vitest'
import { wireEvent } from '../../../../../runner/agent/wire-event.ts'
import { gatherFacts } from '../../../../../runner/facts/gather.ts'
import type { Lan } from '../../../../../runner/lan/lan.ts'
import type { ProxmoxApi } from '../../../../../runner/providers/proxmox/api.ts'
import { proxmoxApi } from '../../../../../runner/providers/proxmox/connect.ts'
import { actions } from '../../../../../runner/workflows/actions.ts'
import { executePlan } from '../../../../../runner/workflows/apply/execute-plan.ts'
import { GUIDE_TOKEN } from '../../../../../sim/proxmox/guide-token.ts'
import { Problem } from '../../../../../src/core/base/problem.ts'
import { noFacts } from '../../../../../src/core/model/facts.ts'
import { ownerMark } from '../../../../../src/core/model/owner-mark.ts'
import type { RunEventBody } from '../../../../../src/core/model/run-event.ts'
import { RunEventJson } from '../../../../../src/core/protocol/wire.ts'
import { fastForwardClock } from '../../../../support/fast-clock.ts'
import { clusterText, MAKING, parsed, vmSite } from '../../vm-site.ts'
import { stubClient } from './stub-client.ts'

type Site = Awaited<ReturnType<typeof vmSite>>

const SUCCEEDED = { outcome: 'succeeded' }
const failedWith = (problem: object) => ({ failed: [{ problem }] })

describe('a VM that does not start after a resize', () => {
  const spec = parsed(clusterText({ memory: '900GiB' }))

  async function planResize(site: Site) {
    await site.run(site.lan, site.plan(), MAKING)
    const lan = await site.lanOf(spec)
    return { lan, plan: site.plan(spec, await gatherFacts(spec, lan)) }
  }

  /** Fails the first request that would restore the previous size. */
  function failingUndo(lan: Lan, retry: 'now' | 'later'): Lan {
    const api = proxmoxApi(lan, 'lab')
    let failures = 0
    const change: ProxmoxApi['change'] = async (method, path, body, options) => {
      if (body['memory'] === 4096 && failures++ === 0) throw new Problem({ code: 'proxmox.refused', what: 'no', retry })
      return await api.change(method, path, body, options)
    }
    return { ...lan, providerClient: stubClient({ ...api, change }) }
  }

  test('gets its previous size on the node that HA moved it to, with the way out of the error state', async () => {
    await using site = await vmSite()
    const { control } = site.world.proxmox
    const { lan, plan } = await planResize(site)
    control.manageByHa(401)
    const impatient = { ...lan, clock: fastForwardClock(lan.clock) }
    expect((await site.run(impatient, plan, ['resize-vm'])).outcome).toMatchObject(
      failedWith({ code: 'proxmox.vm-off', remedy: expect.stringContaining('ha-manager set vm:401 --state disabled') }),
    )
    expect(control.vm(401)).toMatchObject({ node: 'pve2', config: { memory: '4096' } })
  })

  test('gets its previous size in the next attempt if the undo fails', async () => {
    await using site = await vmSite()
    const { lan, plan } = await planResize(site)
    const { outcome } = await site.run(failingUndo(lan, 'now'), plan, ['resize-vm'])
    expect(outcome).toMatchObject(failedWith({ code: 'proxmox.resize-undone' }))
    expect(site.world.proxmox.control.vm(401)).toMatchObject({ running: true, config: { memory: '4096' } })
  })

  test('gets its previous size from a new plan after the runner has restarted', async () => {
    await using site = await vmSite()
    const { lan, plan } = await planResize(site)
    await site.run(failingUndo(lan, 'later'), plan, ['resize-vm'])
    // The VM list can be up to ten seconds out of date.
    await lan.clock.sleep(11_000)
    const restarted = await site.lanOf(spec)
    const next = site.plan(spec, await gatherFacts(spec, restarted))
    const { outcome } = await site.run(restarted, next, ['resize-vm', 'start-vm'])
    expect(outcome).toMatchObject(failedWith({ code: 'proxmox.resize-undone' }))
    expect(site.world.proxmox.control.vm(401)).toMatchObject({ running: true, config: { memory: '4096' } })
    expect(restarted.keys.previousSize('cp-1')).toBeUndefined()
  })
})

test('finds a VM that migrates while it is read', async () => {
  const moves: string[] = []
  await using site: Site = await vmSite({
    world: {
      proxmox: {
        observe({ route }) {
          const node = route === '/cluster/resources' ? moves.shift() : undefined
          if (node !== undefined) site.world.proxmox.control.migrate(433, node)
        },
      },
    },
  })
  site.world.proxmox.control.addVm({ vmid: 433, node: 'pve1' })
  const api = proxmoxApi(site.lan, 'lab')
  moves.push('pve2')
  expect(await api.findVm(433)).toMatchObject({ node: 'pve2' })
  moves.push('pve1')
  expect((await api.vms()).read).toMatchObject([{ vmid: 433, node: 'pve1' }])
  moves.push('pve2', 'pve1', 'pve2')
  await expect(api.findVm(433)).rejects.toMatchObject({ code: 'proxmox.refused', retry: 'now' })
})

test('reports a disk that Proxmox could not remove, as a warning and in the notes of the run', async () => {
  await using site = await vmSite()
  const { lan, spec } = site
  const plan = site.plan()
  await site.run(lan, plan, ['fetch-image', 'create-vm'])
  site.world.proxmox.control.setFaults({ diskNotRemoved: { match: 'disk-0', probability: 1 } })
  const mark = ownerMark(spec, 'cp-1')
  const step = { kind: 'destroy-vm', connection: 'lab', machine: 'cp-1', vmid: 401, mark } as const
  const events: RunEventBody[] = []
  const { outcome, notes } = await executePlan({
    job: 'job-1',
    runner: 'test',
    plan: { ...plan, steps: [{ ...plan.steps[0]!, id: 'destroy-vm/cp-1', step, after: [] }] },
    actions,
    lan,
    clock: lan.clock,
    journal: { record: async () => undefined, entries: async () => [] },
    emit: (event) => void events.push(event),
    signal: new AbortController().signal,
    refreshFacts: async () => noFacts('home'),
    notes: () => [],
  })
  expect(outcome).toEqual(SUCCEEDED)
  expect(notes).toEqual([
    expect.stringContaining("Could not remove disk 'local-lvm:vm-401-disk-0'"),
    expect.stringContaining('pvesm list local-lvm --vmid 401'),
  ])
  const warning = events.find((event) => 'warning' in event)!
  expect(
    RunEventJson.safeParse({ ...wireEvent(warning), seq: 1, at: '2026-01-01T00:00:00.000Z' }).error,
  ).toBeUndefined()
})

describe('first-boot settings', () => {
  const WRONG = ['mtu: 9000', 'firewall: true', 'cpuType: EPYC', 'nameservers: [10.4.0.9]', 'searchDomain: old.test']

  async function create(site: Site, ...fields: string[]) {
    const spec = parsed(clusterText({ source: fields.join('\n      ') }))
    const { outcome } = await site.run(await site.lanOf(spec), site.plan(spec), ['fetch-image', 'create-vm'])
    expect(outcome).toEqual(SUCCEEDED)
    const { net0, ...config } = site.world.proxmox.control.vm(401)!.config
    return { ...config, net0: String(net0).replace(/^[^,]+,/, '') }
  }

  test('follow each correction of the spec until the VM has accepted SSH', async () => {
    await using site = await vmSite()
    const original = await create(site, 'image: debian-13')
    for (const field of WRONG) {
      expect(await create(site, 'image: debian-13', field)).not.toEqual(original)
      expect(await create(site, 'image: debian-13')).toEqual(original)
    }
    site.lan.keys.recordHostKey('cp-1', 'ssh-ed25519 AAAA')
    expect(await create(site, 'image: debian-13', ...WRONG)).toEqual(original)
  })

  test("of a clone return to the template's, keep its agent options and lack its password", async () => {
    await using site = await vmSite({ world: { proxmox: { tokens: [GUIDE_TOKEN] } } })
    const { control } = site.world.proxmox
    await control.addTemplate({ vmid: 9000, node: 'pve1', storage: 'local-lvm', image: 'debian-13.qcow2' })
    control.setPool(9000, 'slipway')
    control.setConfig(9000, {
      cipassword: 'changeme',
      agent: '0,freeze-fs-on-backup=0',
      searchdomain: 'template.test',
      net0: 'virtio=BC:24:11:00:00:01,bridge=vmbr0,mtu=1450',
    })
    expect(await create(site, 'template: 9000', 'pool: slipway', ...WRONG)).not.toHaveProperty('cipassword')
    expect(await create(site, 'template: 9000', 'pool: slipway')).toMatchObject({
      agent: 'enabled=1,freeze-fs-on-backup=0',
      searchdomain: 'template.test',
      net0: 'bridge=vmbr0,mtu=1450',
    })
  })
})
