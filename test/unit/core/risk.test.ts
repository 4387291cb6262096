import { expect, test } from 'vitest'
import { noFacts } from '../../../src/core/model/facts.ts'
import { addedRisk } from '../../../src/core/policy/risk.ts'
import { applied, homeSpec, planOf, vm } from './plan-spec.ts'

const spec = homeSpec()
const grown = homeSpec({ machines: [...spec.machines, vm('w-3', { vmid: 413, address: '10.4.0.23' })] })
const larger = homeSpec({
  machines: grown.machines.map((m) => (m.kind === 'vm' && m.name === 'w-1' ? { ...m, memoryMiB: 16_384 } : m)),
})
const running = applied(planOf(spec), noFacts('home'))

test('the same plan, or a smaller one, adds no risk', () => {
  const reviewed = planOf(grown, running)
  expect(addedRisk(reviewed, reviewed)).toEqual([])
  const first = reviewed.steps
    .slice(0, 2)
    .reduce((seen, step) => applied({ ...reviewed, steps: [step] }, seen), running)
  const later = planOf(grown, first)
  expect(later.digest).not.toBe(reviewed.digest)
  expect(addedRisk(reviewed, later)).toEqual([])
})

test('a plan reviewed for new machines does not cover upgrading existing nodes', () => {
  const older = homeSpec({ kubernetes: { ...spec.kubernetes, version: '1.35.4' } as typeof spec.kubernetes })
  const living = applied(planOf(older), noFacts('home'))
  expect(addedRisk(planOf(spec), planOf(spec, living))).toEqual([
    'cp-1 was reviewed as a new machine, but is already a node with a different Kubernetes version',
    'w-1 was reviewed as a new machine, but is already a node with a different Kubernetes version',
    'w-2 was reviewed as a new machine, but is already a node with a different Kubernetes version',
  ])
})

test('destroying a different machine with the reviewed name is reported', () => {
  const old = { connection: 'lab', node: 'pve1', vmid: 413, name: 'w-3', disks: [{ volume: 'a', sizeGiB: 40 }] }
  const restored = { ...old, vmid: 499, disks: [{ volume: 'b', sizeGiB: 900 }] }
  const reviewed = planOf(spec, { ...running, strays: [old] })
  expect(addedRisk(reviewed, reviewed)).toEqual([])
  expect(addedRisk(reviewed, planOf(spec, { ...running, strays: [restored] }))).toEqual([
    'machine w-3 would be destroyed: VM 499 on pve1 with its disk b (900 GiB)',
  ])
})

test("a reviewed destruction still applies when the machine's volumes change or its Node is gone", () => {
  const member = applied(planOf(grown, running), running)
  const { 'w-3': _, ...machines } = member.machines
  const { 'w-3': node, ...nodes } = member.kubernetes!.nodes
  const strays = [{ connection: 'lab', node: 'pve1', vmid: 413, name: 'w-3', disks: [] }]
  const seen = (kept: typeof nodes) =>
    planOf(spec, { ...member, machines, strays, kubernetes: { ...member.kubernetes!, nodes: { ...nodes, ...kept } } })
  const reviewed = seen({ 'w-3': { ...node!, volumes: [{ name: 'pvc-1', claim: 'apps/data-0', size: '20Gi' }] } })
  expect(reviewed.destroys).toMatchObject([{ name: 'w-3', volumes: 'apps/data-0 (20Gi)' }])
  expect(addedRisk(reviewed, seen({}))).toEqual([])
  expect(addedRisk(seen({ 'w-3': node! }), reviewed)).toEqual([])
})

test('an unreviewed reboot, removal or destruction is reported', () => {
  expect(addedRisk(planOf(grown, running), planOf(larger, running))).toEqual([
    'w-1: the reviewed impact was nothing, but it is now reboot',
  ])
  const member = applied(planOf(grown, running), running)
  const { 'w-3': _, ...machines } = member.machines
  const stray = { connection: 'lab', node: 'pve1', vmid: 413, name: 'w-3', disks: [] }
  const leaving = planOf(spec, { ...member, machines, strays: [stray] })
  expect(addedRisk(planOf(spec, running), leaving)).toEqual([
    'machine w-3 would be destroyed: VM 413 on pve1',
    'w-3: the reviewed impact was nothing, but it is now data-loss',
    'w-3 would leave the cluster',
  ])
})
