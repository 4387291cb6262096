import { stubClient } from './stub-client.ts'
import { expect, test } from 'vitest'
import type { ProxmoxApi } from '../../../../../runner/providers/proxmox/api.ts'
import type { Lan } from '../../../../../runner/lan/lan.ts'
import type { Plan } from '../../../../../src/core/model/plan.ts'
import { simulatedSite, CP_1, impatient, only, type Site } from '../../simulated-site.ts'

const HA = {
  machines: [
    CP_1,
    ...[2, 3].map((n) => ({ name: `cp-${n}`, address: `10.4.0.1${n}`, role: 'control-plane' as const })),
  ],
  endpoint: '{ address: 10.4.0.10, port: 6443, keptBy: external }',
}
const MAKING = only('await-host', 'prepare-host', 'init-control-plane', 'apply-component', 'join-node', 'await-cluster')
const failures = ({ outcome }: Awaited<ReturnType<Site['run']>>) =>
  outcome.outcome === 'stopped' ? outcome.failed.map(({ step, problem }) => `${step}: ${problem.code}`) : []

const MARK = 'slipway:cluster=home;machine=cp-1;repo=git.example/jane/homelab'
const GROWS: Plan['steps'][number] = {
  id: 'resize-vm/cp-1',
  step: {
    kind: 'resize-vm',
    connection: 'lab',
    machine: 'cp-1',
    vmid: 401,
    mark: MARK,
    cores: 4,
    memoryMiB: 8192,
    diskGiB: 40,
    restart: true,
  },
  after: [],
  impact: 'reboot',
  summary: '',
  uses: [],
}

/** A fake hypervisor for a site's hosts. Shutdown cuts the power, and a started machine boots when the runner waits. */
function hypervisor({ lan, world }: Site) {
  const changes: string[] = []
  const size = { cores: 4, sockets: 1, memory: '8192', scsi0: 'local-lvm:vm-401-disk-0,size=40G' }
  let [config, runsWith]: object[] = [
    { ...size, memory: '4096' },
    { ...size, memory: '4096' },
  ]
  let off = false
  let running = true
  const api = {
    findVm: async () => ({ vmid: 401, node: 'pve1', name: 'cp-1', running, description: MARK, config }),
    get: async () => runsWith,
    async change(_method: string, path: string) {
      changes.push(path)
      config = size
      if (path.endsWith('/config')) return
      runsWith = size
      running = path.endsWith('/start')
      if (running) off = true
      else await world.hosts.crash('cp-1')
    },
  } as unknown as ProxmoxApi
  const clock: Lan['clock'] = {
    now: () => lan.clock.now(),
    async sleep(ms, signal) {
      if (off) await world.hosts.start('cp-1')
      off = false
      await lan.clock.sleep(ms, signal)
    },
  }
  const fakeLan: Lan = { ...lan, clock, providerClient: stubClient(api) }
  return { fakeLan, changes }
}

test('reboots a control plane only if etcd keeps quorum, then waits for etcd to be healthy', async () => {
  await using site = await simulatedSite(HA)
  const plan = site.firstPlan()
  expect(failures(await site.run(plan, MAKING))).toEqual([])
  const { fakeLan, changes } = hypervisor(site)
  const resized = { ...plan, steps: [GROWS] }
  await site.world.hosts.crash('cp-3')
  expect(failures(await site.run(resized, undefined, impatient(fakeLan)))).toEqual(['resize-vm/cp-1: etcd.quorum'])
  expect(changes).toEqual([])
  await site.world.hosts.start('cp-3')
  const { outcome, events } = await site.run(resized, undefined, fakeLan)
  expect(outcome).toEqual({ outcome: 'succeeded' })
  expect(changes).toEqual(['config', 'status/shutdown', 'status/start'].map((call) => `/nodes/pve1/qemu/401/${call}`))
  expect(events).toContainEqual(
    expect.objectContaining({ text: expect.stringMatching(/^waiting for etcd: member cp-1 is not healthy/) }),
  )
})

test('reboot-host has the same gate', async () => {
  await using site = await simulatedSite(HA)
  const plan = site.firstPlan()
  expect(failures(await site.run(plan, MAKING))).toEqual([])
  const init = plan.steps.map(({ step }) => step).find((step) => step.kind === 'init-control-plane')!
  const { bootId } = site.world.hosts.host('cp-1')
  const step = { kind: 'reboot-host', target: init.target, mark: init.mark, bootId } as const
  const reboot = { ...plan, steps: [{ ...GROWS, id: 'reboot-host/cp-1', step }] }
  await site.world.hosts.crash('cp-3')
  expect(failures(await site.run(reboot, undefined, impatient(site.lan)))).toEqual(['reboot-host/cp-1: etcd.quorum'])
  expect(site.world.hosts.host('cp-1').bootId).toBe(bootId)
  await site.world.hosts.start('cp-3')
  expect(failures(await site.run(reboot))).toEqual([])
  expect(site.world.hosts.host('cp-1').bootId).not.toBe(bootId)
})

test('skips the quorum check before the cluster exists', async () => {
  await using site = await simulatedSite(HA)
  const { fakeLan, changes } = hypervisor(site)
  expect(failures(await site.run({ ...site.firstPlan(), steps: [GROWS] }, undefined, fakeLan))).toEqual([])
  expect(changes).toHaveLength(3)
})
