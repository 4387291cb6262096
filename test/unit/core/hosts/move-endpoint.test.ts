import { describe, expect, test } from 'vitest'
import { stillNeeded } from '../../../../runner/agent/verification/still-needed.ts'
import { blueprint } from '../../../../src/blueprint/blueprint.ts'
import { digest } from '../../../../src/core/base/canonical.ts'
import { type Facts, type HostFacts, noFacts } from '../../../../src/core/model/facts.ts'
import type { Plan } from '../../../../src/core/model/plan.ts'
import type { RunnerPolicy } from '../../../../src/core/model/runner-policy.ts'
import { planCluster } from '../../../../src/core/planner/plan-cluster.ts'
import { planDenials } from '../../../../src/core/policy/runner-denials.ts'
import { clusterChange } from '../../../../src/core/report/plan-summary.ts'
import type { BuiltSpec, Endpoint, Machine } from '../../../../src/core/spec/cluster-spec.ts'
import { parsed } from '../../runner/vm-site.ts'
import { applied, homeSpec, host, planOf, vm } from '../plan-spec.ts'

const plane = (n: number): Machine => host(`cp-${n}`, { role: 'control-plane', address: `10.4.0.1${n}` })
const W_1 = host('w-1', { address: '10.4.0.21' })
const at = (address: string, keptBy: Endpoint['keptBy']): Endpoint => ({
  host: address,
  port: 6443,
  keptBy,
  certSANs: [],
})
const HOST_KEY = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIHalvLsOM8VYTNhEtfZLFoCg19AkdOiAURTTC9DR7VVh'
const OWN = at('10.4.0.11', 'control-plane')
const VIP = at('10.4.0.10', 'kube-vip')
const MANAGED = { kubernetes: { ...homeSpec().kubernetes, firewall: 'managed' } as BuiltSpec['kubernetes'] }

const cluster = (endpoint: Endpoint, machines = [plane(1), W_1], change: Partial<BuiltSpec> = {}): BuiltSpec =>
  homeSpec({ endpoint, machines, ...change })

function running(spec: BuiltSpec): Facts {
  const facts = applied(planOf(spec), noFacts('home'))
  const { host: address, port, keptBy } = spec.endpoint
  return spec.machines.reduce<Facts>(
    (all, machine) =>
      withHost(all, machine.name, {
        hostKey: `ssh-ed25519 ${machine.name}`,
        login: { address: machine.address, port: 22, user: 'admin' },
        ...(keptBy === 'kube-vip' && machine.role === 'control-plane' && { virtualIps: [address] }),
      }),
    { ...facts, kubernetes: { ...facts.kubernetes!, made: { endpoint: `${address}:${port}` } } },
  )
}

function withHost(facts: Facts, name: string, change: Partial<HostFacts>): Facts {
  const machine = facts.machines[name]!
  return { ...facts, machines: { ...facts.machines, [name]: { ...machine, host: { ...machine.host!, ...change } } } }
}

const ids = ({ steps }: Plan) => steps.map(({ id }) => id)
const stepOf = ({ steps }: Plan, id: string) => steps.find((step) => step.id === id)?.step
const codes = (spec: BuiltSpec, facts: Facts) =>
  planCluster(spec, blueprint(spec), facts).problems.map(({ code }) => code)

/** Checks that each step can start only after the one before it. */
function expectSequence(plan: Plan, ...sequence: readonly string[]): void {
  const before = new Map<string, ReadonlySet<string>>()
  for (const { id, after } of plan.steps) before.set(id, new Set(after.flatMap((one) => [one, ...before.get(one)!])))
  expect(sequence.filter((id, index) => index > 0 && before.get(id)?.has(sequence[index - 1]!) !== true)).toEqual([])
}

describe('from the address of the only control plane', () => {
  const facts = running(cluster(OWN, undefined, MANAGED))

  test("is one phrase in the plan's Cluster row", () => {
    const summary = clusterChange(planOf(cluster(VIP, undefined, MANAGED), facts))?.summary ?? ''
    expect(summary.split('; ').filter((phrase) => phrase.includes(VIP.host))).toEqual([
      'the API endpoint moves from 10.4.0.11:6443 to 10.4.0.10:6443',
    ])
  })

  test('moves before two more control planes join, and drains nothing', () => {
    const spec = cluster(VIP, [plane(1), plane(2), plane(3), W_1], MANAGED)
    const plan = planOf(spec, facts)
    expectSequence(
      plan,
      'begin-endpoint-move/home',
      'prepare-host/cp-1',
      'certify-endpoint/cp-1',
      'update-kube-vip/cp-1/move',
      'await-endpoint/home',
      'switch-endpoint/cp-1',
      'switch-endpoint/w-1',
      'store-endpoint/home',
      'apply-component/flannel',
      'finish-endpoint-move/home',
      'join-node/cp-2',
      'join-node/cp-3',
    )
    expect(stepOf(plan, 'join-node/cp-2')).toMatchObject({ endpoint: { host: '10.4.0.10' } })
    expect(ids(plan).filter((id) => /^(drain-node|update-kube-vip)/.test(id))).toEqual(['update-kube-vip/cp-1/move'])
    expect(plan.notes).toContainEqual(expect.stringContaining('`slipway kubeconfig home`'))
    expect(planOf(spec, applied(plan, facts)).steps).toEqual([])
  })

  test('joins a successor whose address is the endpoint through the old one, and removes that last', () => {
    const plan = planOf(cluster(at('10.4.0.12', 'control-plane'), [plane(2), W_1], MANAGED), facts)
    expectSequence(plan, 'join-node/cp-2', 'await-endpoint/home', 'finish-endpoint-move/home', 'remove-node/cp-1')
    expect(stepOf(plan, 'join-node/cp-2')).toMatchObject({ endpoint: { host: '10.4.0.11' } })
    expect(stepOf(plan, 'await-endpoint/home')).toMatchObject({ retiring: ['10.4.0.11'] })
    expect(stepOf(plan, 'finish-endpoint-move/home')).toMatchObject({ nodes: ['cp-1', 'cp-2', 'w-1'] })
  })

  test('starts kube-vip on a control plane that leaves, and moves a worker that leaves after it', () => {
    const plan = planOf(cluster(VIP, [plane(2), host('w-2', { address: '10.4.0.22' })], MANAGED), facts)
    expectSequence(plan, 'update-kube-vip/cp-1/move', 'switch-endpoint/w-1', 'join-node/cp-2', 'remove-node/cp-1')
    expect(stepOf(plan, 'finish-endpoint-move/home')).toMatchObject({ nodes: ['cp-1', 'w-1'] })
  })

  test('leaves out a worker that is removed first', () => {
    const withTwo = running(cluster(OWN, [plane(1), W_1, host('w-2', { address: '10.4.0.22' })], MANAGED))
    const plan = planOf(cluster(VIP, undefined, MANAGED), withTwo)
    expect(stepOf(plan, 'finish-endpoint-move/home')).toMatchObject({ nodes: ['cp-1', 'w-1'] })
  })

  test('moves back if the spec is reverted after the move has begun', () => {
    const forth = planOf(cluster(VIP, undefined, MANAGED), facts)
    const half = applied({ ...forth, steps: forth.steps.slice(0, ids(forth).indexOf('store-endpoint/home')) }, facts)
    const spec = cluster(OWN, undefined, MANAGED)
    const back = planOf(spec, half)
    expectSequence(back, 'switch-endpoint/w-1', 'finish-endpoint-move/home', 'update-kube-vip/cp-1')
    expect(planOf(spec, applied(back, half)).steps).toEqual([])
  })

  test('does not repeat a finished move when the same plan is resumed', () => {
    const spec = cluster(VIP, [plane(2), W_1], MANAGED)
    const plan = planOf(spec, facts)
    const end = ids(plan).indexOf('finish-endpoint-move/home') + 1
    const resumed = stillNeeded(plan, planOf(spec, applied({ ...plan, steps: plan.steps.slice(0, end) }, facts)), true)
    expect(ids(resumed).filter((id) => /endpoint|kube-vip/.test(id))).toEqual([])
    expectSequence(resumed, 'join-node/cp-2', 'remove-node/cp-1')
  })

  test('claims only an address that the runner allows', () => {
    const plan = planOf(cluster(VIP, undefined, MANAGED), facts)
    const allow = { hosts: ['10.4.0.11', '10.4.0.21'], steps: 'all', impact: 'drain', destroys: 0 }
    const policy = { clusters: ['home'], repositories: [], connections: {}, allow } as unknown as RunnerPolicy
    expect(planDenials(plan, facts, undefined, policy)).toMatchObject([{ setting: 'allow.hosts', value: '10.4.0.10' }])
  })
})

test('announces both virtual IPs until the move is verified', () => {
  const machines = [plane(1), plane(2), plane(3)]
  const plan = planOf(cluster(at('10.4.0.20', 'kube-vip'), machines), running(cluster(VIP, machines)))
  const announced = (id: string) => /name: address\\n +value: ([\d.,]+)/.exec(JSON.stringify(stepOf(plan, id)))?.[1]
  expect(announced('update-kube-vip/cp-3/move')).toBe('10.4.0.10,10.4.0.20')
  expect(announced('update-kube-vip/cp-3')).toBe('10.4.0.20')
  expectSequence(plan, 'update-kube-vip/cp-3/move', 'finish-endpoint-move/home', 'update-kube-vip/cp-1')
  const claiming = plan.steps.filter(({ step }) => 'claimsAddress' in step).map(({ id }) => id)
  expect(claiming).toEqual(['update-kube-vip/cp-1/move'])
})

// The engine applies a merged bundle at once, before the runner has served a new address.
test.each(['flannel', 'cilium', 'calico'])('no component of the GitOps engine names the endpoint with %s', (cni) => {
  const componentsAt = (address: string) =>
    blueprint(
      parsed(`apiVersion: slipway.dev/v1alpha1
kind: Cluster
metadata: { name: home }
spec:
  kubernetes: { distribution: kubeadm, version: 1.36.3 }
  endpoint: { address: ${address}, managedBy: external }
  network: { cni: { kind: ${cni} } }
  gitops: { engine: flux }
  machines:
    - { name: cp-1, role: control-plane, host: 10.4.0.11, user: admin, hostKey: ${HOST_KEY} }
`),
    ).components
  const before = componentsAt('10.4.0.10').map((component) => digest(component))
  const changed = componentsAt('10.4.0.20').filter((component) => !before.includes(digest(component)))
  expect(changed.map(({ name, owner }) => [name, owner])).toEqual(cni === 'calico' ? [] : [[cni, 'runner']])
})

describe('a node that does not accept SSH', () => {
  test.each([false, true])('fails the plan (optional: %s)', (optional) => {
    const machines = [plane(1), { ...W_1, optional }]
    const facts = withHost(running(cluster(OWN, machines)), 'w-1', { reachable: false })
    expect(codes(cluster(VIP, machines), facts)).toEqual(['plan.endpoint-node-unreachable'])
    expect(codes(cluster(OWN, machines), facts)).toEqual([])
  })

  test('fails the plan if it is a control plane that leaves', () => {
    const facts = withHost(running(cluster(VIP, [plane(1), plane(2), plane(3)])), 'cp-3', { reachable: false })
    expect(codes(cluster(OWN, [plane(1)]), facts)).toEqual(['plan.endpoint-node-unreachable'])
  })

  test('is started first if it is a stopped VM', () => {
    const machines = [plane(1), vm('w-1', { vmid: 411, address: '10.4.0.21' })]
    const seen = withHost(running(cluster(OWN, machines)), 'w-1', { reachable: false })
    const stopped = { ...seen.machines['w-1']!, vm: { ...seen.machines['w-1']!.vm!, running: false } }
    const plan = planOf(cluster(VIP, machines), { ...seen, machines: { ...seen.machines, 'w-1': stopped } })
    expectSequence(plan, 'start-vm/w-1', 'await-host/w-1', 'await-endpoint/home')
    expect(ids(plan)).toContain('switch-endpoint/w-1')
  })
})
