import { expect, test } from 'vitest'
import { blueprint } from '../../../src/blueprint/blueprint.ts'
import { factsAfter } from './apply-step.ts'
import { noFacts, type Facts } from '../../../src/core/model/facts.ts'
import { planCluster } from '../../../src/core/planner/plan-cluster.ts'
import type { BuiltSpec, Machine, VirtualMachine } from '../../../src/core/spec/cluster-spec.ts'
import { applied, homeSpec, host, planOf, vm } from './plan-spec.ts'

const [first] = homeSpec().machines
const withMachines = (...machines: readonly Machine[]): BuiltSpec => homeSpec({ machines: [first!, ...machines] })
const gpuBox = (name: string, vmid: number, change: Partial<VirtualMachine> = {}): VirtualMachine =>
  vm(name, { vmid, address: `10.4.0.${vmid - 300}`, passthrough: ['gpu'], ...change })

const refusalsOf = (spec: BuiltSpec, facts: Facts) =>
  planCluster(spec, blueprint(spec), facts).problems.map(({ code, where, what }) => `${code} ${where}: ${what}`)

const seeing = (gpu: number): Facts => ({ ...noFacts('home'), devices: { 'lab/pve1': { gpu } } })

test('assigns no more devices than a node has', () => {
  const two = withMachines(gpuBox('gpu-1', 421), gpuBox('gpu-2', 422))
  expect(refusalsOf(two, seeing(2))).toEqual([])
  expect(refusalsOf(two, seeing(1))).toEqual([
    'plan.no-device gpu-2: cannot pass "gpu" through to "gpu-2": all of its devices on pve1 are assigned to other VMs',
  ])
})

test('rejects an unknown device, unless the node was not inspected', () => {
  const spec = withMachines(gpuBox('gpu-1', 421, { passthrough: ['gpu', 'constructor'] }))
  expect(refusalsOf(spec, seeing(1))).toEqual([
    expect.stringContaining('"constructor" through to "gpu-1": the runner sees no such resource mapping on pve1'),
  ])
  expect(refusalsOf(spec, noFacts('home'))).toEqual([])
})

test('a partially created VM already has its device', () => {
  const spec = withMachines(gpuBox('gpu-1', 421))
  const making = planOf(spec, seeing(1)).steps.filter(({ id }) => id === 'create-vm/gpu-1')
  const facts = making.reduce((seen, { step }) => factsAfter(step, seen), seeing(0))
  expect(planOf(spec, facts).steps.map(({ id }) => id)).toContain('start-vm/gpu-1')
})

test('rejects adding a device to an existing VM and shows the manual command', () => {
  const made = withMachines(gpuBox('gpu-1', 421))
  const facts = applied(planOf(made, seeing(1)), seeing(0))
  expect(refusalsOf(made, facts)).toEqual([])
  const more = withMachines(gpuBox('gpu-1', 421, { passthrough: ['nic', 'gpu'] }))
  expect(planCluster(more, blueprint(more), facts).problems).toMatchObject([
    {
      code: 'plan.passthrough-changed',
      remedy: expect.stringContaining('qm set 421 --hostpciN mapping=nic,pcie=1'),
    },
  ])
})

test('keeps devices that the spec does not list, and notes the mappings among them', () => {
  const made = withMachines(gpuBox('gpu-1', 421))
  const facts = applied(planOf(made, seeing(1)), seeing(0))
  const seen = facts.machines['gpu-1']!
  const given: Facts = {
    ...facts,
    machines: { ...facts.machines, 'gpu-1': { ...seen, vm: { ...seen.vm!, passthrough: ['0000:00:02.0', 'gpu'] } } },
  }
  expect(planOf(made, given)).toEqual(planOf(made, facts))
  const without = withMachines(gpuBox('gpu-1', 421, { passthrough: [] }))
  expect(planOf(without, given)).toMatchObject({
    steps: [],
    notes: [expect.stringContaining('VM 421 of gpu-1 keeps gpu passed through')],
  })
})

test("rejects the GPU operator's driver on Debian", () => {
  const gpus = { vendor: 'nvidia', count: 'all', driver: 'operator', driverBranch: 'latest' } as const
  const spec = withMachines(host('box', { gpus }))
  const running = (id: string): Facts => ({
    ...noFacts('home'),
    machines: { box: { host: { reachable: true, kubeadm: 'none', os: { id, version: '1', arch: 'amd64' } } } },
  })
  expect(refusalsOf(spec, running('ubuntu'))).toEqual([])
  expect(refusalsOf(spec, running('debian'))).toEqual([expect.stringContaining('plan.no-gpu-driver box')])
})

test('sets the time-slicing label, and removes it with the setting', () => {
  const gpus = { vendor: 'nvidia', count: 1, driver: 'none', driverBranch: 'latest' } as const
  const shared = withMachines(gpuBox('gpu-1', 421, { gpus: { ...gpus, sharing: { timeSlicing: 4 } } }))
  const facts = applied(planOf(shared, seeing(1)), seeing(0))
  const label = 'nvidia.com/device-plugin.config'
  expect(facts.kubernetes?.nodes['gpu-1']?.labels).toMatchObject({ [label]: 'shared-by-4' })
  const plan = planOf(withMachines(gpuBox('gpu-1', 421, { gpus })), facts)
  expect(plan.steps.find(({ id }) => id === 'label-node/gpu-1')?.step).toMatchObject({ removeLabels: [label] })
})
