import { expect, test } from 'vitest'
import { systemClock } from '../../../runner/clients/system-clock.ts'
import type { Placement, Power, StrayVm } from '../../../runner/lan/provider.ts'
import type { Session } from '../../../runner/workflows/maintenance/session.ts'
import { survey, type Survey } from '../../../runner/workflows/maintenance/survey.ts'

const CP1 = { kind: 'vm', name: 'cp-1', role: 'control-plane', vmid: 401, node: 'pve1', address: '192.0.2.11' }

const stray = (name: string, vmid: number, { isRunning = true, address = '192.0.2.12' } = {}): StrayVm => ({
  name,
  vmid,
  address,
  power: { node: 'pve2', isRunning } as Power,
})

/** Surveys a cluster whose spec lists only cp-1, which responds neither through Proxmox nor over SSH. */
function surveyOf(found: Partial<Placement>): Promise<Survey> {
  const down = () => Promise.reject(new Error('unreachable'))
  const locate = async (): Promise<Placement> => ({ nodes: new Map(), strays: [], unread: new Map(), ...found })
  return survey({
    lan: {
      spec: { name: 'home', machines: [CP1], providers: { pve: { connection: 'lab' } } },
      providers: { vm: { power: down, locate } },
      remote: { run: down },
    },
    config: { connections: { lab: {} }, allow: { vmids: ['400-449'], nodes: ['pve1', 'pve2'] } },
    clock: systemClock,
    signal: new AbortController().signal,
    deadline: Infinity,
  } as unknown as Session)
}

async function surveyed(vm: StrayVm) {
  return (await surveyOf({ strays: [vm] })).machines.find(({ strayId }) => strayId === vm.vmid)
}

test('a VM that the spec does not list counts as a control plane, because it may be an etcd member', async () => {
  expect(await surveyed(stray('old', 402))).toMatchObject({ role: 'control-plane', node: 'pve2' })
})

test('such a VM is off limits unless runner.yaml allows its ID', async () => {
  expect((await surveyed(stray('old', 449)))?.state.kind).toBe('vm')
  expect((await surveyed(stray('old', 450)))?.state.kind).toBe('off-limits')
})

test("such a VM is recognized as the runner's own machine by its address", async () => {
  expect((await surveyed(stray('old', 402, { address: '127.0.0.1' })))?.isOwn).toBe(true)
  expect((await surveyed(stray('old', 402)))?.isOwn).toBe(false)
})

test('a stopped clone does not make its original count as off', async () => {
  expect(await surveyed(stray('cp-1', 402, { isRunning: false }))).toBeUndefined()
  expect(await surveyed(stray('cp-1', 402))).toBeDefined()
  expect(await surveyed(stray('old', 402, { isRunning: false }))).toBeDefined()
})

test('a VM whose marker cannot be read is a gap if its ID is allowed', async () => {
  const { gaps } = await surveyOf({ unread: new Map([[402, 'pve2'] as const, [100, 'pve1'] as const]) })
  expect(gaps.map(({ node }) => node)).toEqual(['pve2'])
})

test('a VM whose state is unknown is placed where Proxmox lists it', async () => {
  const { machines } = await surveyOf({ nodes: new Map([['cp-1', 'pve2']]) })
  expect(machines).toMatchObject([{ name: 'cp-1', node: 'pve2', state: { kind: 'unknown' } }])
})
