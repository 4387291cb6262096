import { describe, expect, test } from 'vitest'
import { blueprint } from '../../../src/blueprint/blueprint.ts'
import { noFacts, type Facts, type NodeFacts } from '../../../src/core/model/facts.ts'
import { planCluster } from '../../../src/core/planner/plan-cluster.ts'
import type { Plan } from '../../../src/core/model/plan.ts'
import type { BuiltSpec, Machine } from '../../../src/core/spec/cluster-spec.ts'
import { applied, homeSpec, host, planOf, vm } from './plan-spec.ts'

const plane = (n: number): Machine => vm(`cp-${n}`, { role: 'control-plane', vmid: 400 + n, address: `10.4.0.1${n}` })
const W_1 = vm('w-1', { vmid: 411, address: '10.4.0.21' })
const ha = (planes: readonly number[], change: Partial<BuiltSpec> = {}): BuiltSpec =>
  homeSpec({
    machines: [...planes.map(plane), W_1],
    endpoint: { host: '10.4.0.10', port: 6443, keptBy: 'external', certSANs: [] },
    ...change,
  })
const running = (spec: BuiltSpec): Facts => {
  const facts = applied(planOf(spec), noFacts('home'))
  // Add the VM's location, which a hypervisor reports but a dry run omits.
  return {
    ...facts,
    machines: Object.fromEntries(
      Object.entries(facts.machines).map(([name, machine]) => [
        name,
        machine.vm === undefined ? machine : { ...machine, vm: { ...machine.vm, connection: 'lab' } },
      ]),
    ),
  }
}
const ids = (plan: Plan) => plan.steps.map(({ id }) => id)
const codes = (spec: BuiltSpec, facts: Facts) =>
  planCluster(spec, blueprint(spec), facts).problems.map(({ code }) => code)

test("a control plane joins after the members' firewalls admit it to etcd", () => {
  const { kubernetes } = homeSpec()
  const managed = { kubernetes: { ...kubernetes, firewall: 'managed' } as BuiltSpec['kubernetes'] }
  const plan = planOf(ha([1, 2, 3], managed), running(ha([1], managed)))
  expect(plan.steps.find(({ id }) => id === 'join-node/cp-2')?.after).toEqual([
    'prepare-host/cp-1',
    'prepare-host/cp-2',
  ])
})

describe('removing a control plane', () => {
  const facts = running(ha([1, 2, 3]))

  test('removes one at a time, each after the previous one has left etcd', () => {
    const plan = planOf(ha([2]), facts)
    expect(ids(plan)).toEqual([
      'drain-node/cp-1',
      'remove-node/cp-1',
      'destroy-vm/cp-1',
      'drain-node/cp-3',
      'remove-node/cp-3',
      'destroy-vm/cp-3',
      'await-cluster/home',
    ])
    expect(plan.steps.find(({ id }) => id === 'drain-node/cp-3')?.after).toEqual(['destroy-vm/cp-1'])
    expect(plan.steps.find(({ id }) => id === 'remove-node/cp-1')?.summary).toBe('leaves etcd and the cluster')
    expect(planOf(ha([2]), applied(plan, facts)).steps).toEqual([])
  })

  test('joins its replacement first', () => {
    const plan = planOf(ha([2, 3, 4]), facts)
    expect(ids(plan).indexOf('join-node/cp-4')).toBeLessThan(ids(plan).indexOf('remove-node/cp-1'))
    expect(plan.steps.find(({ id }) => id === 'drain-node/cp-1')?.after).toContain('join-node/cp-4')
  })

  test('removes a failed one first, because etcd accepts no member while one is down', () => {
    const lost = unready(facts, 'cp-1')
    const plan = planOf(ha([2, 3, 4]), lost)
    const after = (id: string) => plan.steps.find((step) => step.id === id)?.after
    expect(after('drain-node/cp-1')).toEqual([])
    expect(after('join-node/cp-4')).toContain('remove-node/cp-1')
    expect(planOf(ha([2, 3, 4]), applied(plan, lost)).steps).toEqual([])
  })

  test('is rejected for the last ones without a login, for the endpoint, or without a majority', () => {
    expect(codes(ha([4]), facts)).toEqual(['plan.no-control-plane-stays'])
    const endpoint = { host: '10.4.0.12', port: 6443, keptBy: 'control-plane', certSANs: [] } as const
    expect(codes(ha([1], { endpoint }), facts)).toEqual(['plan.endpoint-leaves'])
    expect(codes(ha([2], { endpoint }), facts)).toEqual([])
    expect(codes(ha([2, 3, 4]), unready(facts, 'cp-2'))).toEqual(['plan.quorum'])
    expect(codes(ha([1, 3, 4]), unready(facts, 'cp-2'))).toEqual([])
  })

  test('resets an existing host if its login is known', () => {
    const spec = ha([1], { machines: [plane(1), W_1, host('nuc')] })
    const seen = running(spec)
    const nuc = seen.machines['nuc']!
    const login = { address: '10.4.0.31', port: 22, user: 'admin' }
    const known = { ...nuc, host: { ...nuc.host!, hostKey: 'ssh-ed25519 AAAA', login } }
    const plan = planOf(ha([1]), { ...seen, machines: { ...seen.machines, nuc: known } })
    expect(plan.steps.find(({ id }) => id === 'remove-node/nuc')).toMatchObject({
      step: { target: { machine: 'nuc', ...login, hostKey: { from: 'spec', key: 'ssh-ed25519 AAAA' } } },
      summary: 'leaves the cluster; kubeadm is reset on the host',
    })
  })
})

describe('a control plane whose VM is gone', () => {
  const facts = running(ha([1, 2, 3]))
  const lost = (name: string): Facts => ({ ...facts, machines: { ...facts.machines, [name]: {} } })

  test('is removed from etcd, recreated and joined, even if it is the first', () => {
    const plan = planOf(ha([1, 2, 3]), unready(lost('cp-1'), 'cp-1'))
    expect(ids(plan)).toEqual([
      'remove-node/cp-1',
      'create-vm/cp-1',
      'start-vm/cp-1',
      'await-host/cp-1',
      'prepare-host/cp-1',
      'join-node/cp-1',
      'await-cluster/home',
    ])
    const join = plan.steps.find(({ id }) => id === 'join-node/cp-1')?.step
    expect(join?.kind === 'join-node' ? join.config.map(({ kind }) => kind) : []).toEqual(['JoinConfiguration'])
    expect(planOf(ha([1, 2, 3]), applied(plan, lost('cp-1'))).steps).toEqual([])
  })

  test('leaves etcd even if the spec makes it a worker', () => {
    const machines = [plane(1), plane(2), { ...plane(3), role: 'worker' as const }, plane(4), W_1]
    const plan = planOf(ha([], { machines }), unready(lost('cp-3'), 'cp-3'))
    expect(plan.steps[0]).toMatchObject({
      step: { kind: 'remove-node', node: 'cp-3', role: 'control-plane' },
      summary: 'its VM is gone: its etcd member and its node are removed',
    })
  })

  test('needs a restore if it was the only one', () => {
    const single = running(homeSpec())
    const { problems } = planCluster(homeSpec(), blueprint(homeSpec()), {
      ...single,
      machines: { ...single.machines, 'cp-1': {} },
    })
    expect(problems).toEqual([
      expect.objectContaining({
        code: 'plan.no-control-plane-stays',
        remedy: 'Restore it from a backup: `slipway backup restore`.',
      }),
    ])
  })
})

test('a control plane whose removal was interrupted rejoins, even as the second of two', () => {
  const facts = running(ha([1, 2]))
  const plan = planOf(ha([1, 2]), withNode(facts, 'cp-2', { leaving: true, drained: true, unschedulable: true }))
  expect(ids(plan)).toEqual(['remove-node/cp-2', 'join-node/cp-2', 'await-cluster/home'])
  expect(plan.steps[0]?.summary).toBe('its removal was interrupted: its etcd member and its node are removed')
  expect(plan.machines[1]).toMatchObject({ machine: 'cp-2', change: 'joins', impact: 'replace' })
})

test('two of three control planes that were reset by hand rejoin while the API responds', () => {
  const reset = (facts: Facts, name: string): Facts => ({
    ...withNode(facts, name, { ready: false }),
    machines: { ...facts.machines, [name]: { ...facts.machines[name], host: { reachable: true, kubeadm: 'none' } } },
  })
  const plan = planOf(ha([1, 2, 3]), reset(reset(running(ha([1, 2, 3])), 'cp-2'), 'cp-3'))
  expect(ids(plan)).toEqual(expect.arrayContaining(['remove-node/cp-2', 'prepare-host/cp-2', 'join-node/cp-3']))
})

const unready = (facts: Facts, name: string): Facts => withNode(facts, name, { ready: false })

function withNode(facts: Facts, name: string, change: Partial<NodeFacts>): Facts {
  const kubernetes = facts.kubernetes!
  const node = { ...kubernetes.nodes[name]!, ...change }
  return { ...facts, kubernetes: { ...kubernetes, nodes: { ...kubernetes.nodes, [name]: node } } }
}
