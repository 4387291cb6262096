import { describe, expect, test } from 'vitest'
import { blueprint } from '../../../src/blueprint/blueprint.ts'
import { remainingSteps } from '../../../src/blueprint/remaining-steps.ts'
import { noFacts, type Facts, type HostFacts, type MachineFacts } from '../../../src/core/model/facts.ts'
import { DEFAULT_POLICY, whyMergeWaits } from '../../../src/core/policy/policy.ts'
import { addedRisk } from '../../../src/core/policy/risk.ts'
import { planCluster } from '../../../src/core/planner/plan-cluster.ts'
import { headline } from '../../../src/core/report/plan-summary.ts'
import type { BuiltSpec } from '../../../src/core/spec/cluster-spec.ts'
import { applied, homeSpec, host, k3sOf, planOf, vm } from './plan-spec.ts'

const OFF: HostFacts = { reachable: false, kubeadm: 'none' }

/** A cluster whose API has become unreachable. */
function silent(spec: BuiltSpec, machines: Readonly<Record<string, MachineFacts>> = {}): Facts {
  const { kubernetes: _, gitops: __, ...facts } = applied(planOf(spec), noFacts('home'))
  return { ...facts, machines: { ...facts.machines, ...machines }, apiSilent: true }
}

const ids = (spec: BuiltSpec, facts: Facts) => planOf(spec, facts).steps.map(({ id }) => id)

for (const kubernetes of [homeSpec().kubernetes, k3sOf('1.36.3')]) {
  const spec = homeSpec({ kubernetes })
  const labelled = homeSpec({
    kubernetes,
    machines: spec.machines.map((one) => (one.name === 'w-1' ? { ...one, labels: { 'home/disk': 'ssd' } } : one)),
  })

  describe(`${kubernetes.distribution}: a cluster whose only control plane is lost`, () => {
    test.each([
      ['its VM is gone', {}],
      ['it was reinstalled', { host: { reachable: true, kubeadm: 'none' } }],
    ] as const)('is not replaced with an empty one by a merge: %s', (_, found) => {
      const reviewed = planOf(labelled, applied(planOf(spec), noFacts('home')))
      const bare = host('cp-1', { role: 'control-plane', address: '10.4.0.11' })
      const machines = 'host' in found ? [bare, ...labelled.machines.slice(1)] : labelled.machines
      const plan = planOf({ ...labelled, machines }, silent(spec, { 'cp-1': found }))
      expect(addedRisk(reviewed, plan)).toEqual(['cp-1: the reviewed impact was nothing, but it is now data-loss'])
      expect(whyMergeWaits(DEFAULT_POLICY, plan)).toContain('data-loss')
      expect(headline(plan)).toMatch(/^the lost cluster is replaced/)
      expect(plan.notes?.[0]).toContain('`slipway backup restore home`')
      expect(plan.steps.find(({ id }) => id.startsWith('init-'))?.step).toMatchObject({ anew: true })
    })
  })

  describe(`${kubernetes.distribution}: a cluster whose API is unreachable`, () => {
    test('resumes a first build that a power cut interrupted', () => {
      const off = silent(spec, { 'cp-1': { ...silent(spec).machines['cp-1'], host: OFF }, 'w-2': {} })
      const plan = planOf(spec, off)
      expect(addedRisk(planOf(spec), plan)).toEqual([])
      expect(headline(plan)).toBe('the Kubernetes API is unreachable, so this plan is incomplete')
      expect(whyMergeWaits(DEFAULT_POLICY, plan)).toBeUndefined()
      expect(plan.steps.find(({ id }) => id.startsWith('init-'))?.step).not.toHaveProperty('anew')
      expect(ids(spec, off)).toEqual(expect.arrayContaining(['create-vm/w-2', 'prepare-host/w-2']))
    })

    test('is not upgraded, because the versions of its nodes are unknown', () => {
      const later = homeSpec({ kubernetes: { ...kubernetes, version: kubernetes.version.replace('1.36.3', '1.36.4') } })
      expect(ids(later, silent(spec)).filter((id) => id.startsWith('prepare-host/'))).toEqual([])
      // The membership of a machine that is off is unknown until it responds.
      const plan = planOf(later, silent(spec, { 'w-1': { ...silent(spec).machines['w-1'], host: OFF } }))
      expect(plan.steps.find(({ id }) => id === 'prepare-host/w-1')?.step).toMatchObject({ onlyNew: true })
      expect(plan.notes?.[0]).toContain('keep their settings and Kubernetes version')
      expect(addedRisk(plan, planOf(later, applied(planOf(spec), noFacts('home'))))).toContain(
        'w-1 was reviewed as a new machine, but is already a node with a different Kubernetes version',
      )
    })
  })
}

describe('a cluster that was running before its API became unreachable', () => {
  const spec = homeSpec({
    endpoint: { host: '10.4.0.10', port: 6443, keptBy: 'external', certSANs: [] },
    machines: [
      ...homeSpec().machines,
      vm('cp-2', { role: 'control-plane', vmid: 402, address: '10.4.0.12' }),
      vm('cp-3', { role: 'control-plane', vmid: 403, address: '10.4.0.13' }),
    ],
  })
  const kubernetes = applied(planOf(spec), noFacts('home')).kubernetes!
  const down: Facts = { ...silent(spec), lastSeen: { at: '2026-10-01T12:00:00.000Z', kubernetes } }
  const stopped: Facts = {
    ...down,
    machines: Object.fromEntries(
      Object.entries(down.machines).map(([name, one]) => [name, { vm: { ...one.vm!, running: false }, host: OFF }]),
    ),
  }
  const changed = (change: object): BuiltSpec => ({
    ...spec,
    machines: spec.machines.map((one) => (one.name === 'w-1' ? { ...one, ...change } : one)),
  })
  const codes = (desired: BuiltSpec, facts: Facts) =>
    planCluster(desired, blueprint(desired), facts).problems.map(({ code }) => code)

  test('has no plan if nothing can be repaired, whatever the spec adds or removes', () => {
    const added = [...spec.machines, vm('w-9', { vmid: 419, address: '10.4.0.29' })]
    for (const machines of [spec.machines, added, spec.machines.filter(({ name }) => name !== 'w-1')])
      expect(codes({ ...spec, machines }, down)).toEqual(['plan.api-unreachable'])
  })

  test('has its stopped VMs resized and started, and nothing else', () => {
    const plan = planOf(changed({ cores: 1, labels: { shelf: 'top' } }), stopped)
    const kinds = new Set(plan.steps.map(({ step }) => step.kind))
    expect(kinds).toEqual(new Set(['resize-vm', 'start-vm', 'await-host', 'await-cluster']))
    expect(plan.machines.map(({ change }) => change)).toEqual(spec.machines.map(() => 'changes'))
    expect(headline(plan)).toContain('unreachable (last seen at 2026-10-01 12:00 UTC)')
  })

  test('is not done after its repair while an interrupted run has left a node cordoned', () => {
    const cordoned = { ...kubernetes.nodes['cp-1']!, unschedulable: true, drained: true } as const
    const running = applied(planOf(spec), noFacts('home'))
    const back = { ...running, kubernetes: { ...kubernetes, nodes: { ...kubernetes.nodes, 'cp-1': cordoned } } }
    expect(remainingSteps(spec, planOf(spec, stopped), back)).toEqual(['uncordon-node/cp-1'])
    expect(remainingSteps(spec, planOf(spec, stopped), running)).toEqual([])
  })

  test('has the other control planes started if the first one is gone or replaced, and does not wait for it', () => {
    const gone = { ...stopped, machines: { ...stopped.machines, 'cp-1': {}, 'cp-9': {} } }
    const successor = vm('cp-9', { role: 'control-plane' })
    for (const machines of [spec.machines, [successor, ...spec.machines.slice(1)]]) {
      const { steps, repairsOnly } = planOf({ ...spec, machines }, gone)
      expect(repairsOnly).toBe(true)
      expect(steps.at(-1)?.step).toMatchObject({ nodes: ['w-1', 'w-2', 'cp-2', 'cp-3'] })
    }
  })

  test('is repaired without waiting for a host that stays down', () => {
    const dead = { ...stopped, machines: { ...stopped.machines, 'w-1': { ...down.machines['w-1'], host: OFF } } }
    expect(planOf(spec, dead).steps.at(-1)?.step).toMatchObject({ nodes: ['cp-1', 'w-2', 'cp-2', 'cp-3'] })
  })

  test('has a running control plane resized only to undo a shrink since the API last responded', () => {
    const cp = down.machines['cp-1']!
    const { cores, memoryMiB } = cp.vm!
    const shrunk = { ...down.machines, 'cp-1': { ...cp, vm: { ...cp.vm!, memoryMiB: 1024 } } }
    const after = (earlier: number): Facts => ({
      ...down,
      machines: shrunk,
      lastSeen: { ...down.lastSeen!, sizes: { 'cp-1': { cores, memoryMiB: earlier } } },
    })
    expect(ids(spec, after(memoryMiB))).toEqual(['resize-vm/cp-1', 'await-host/cp-1', 'await-cluster/home'])
    for (const earlier of [1024, 2 * memoryMiB]) expect(codes(spec, after(earlier))).toEqual(['plan.api-unreachable'])
  })

  test('still rejects a changed address', () => {
    for (const facts of [down, stopped])
      expect(codes(changed({ address: '10.4.0.99' }), facts)).toContain('plan.address-changed')
  })

  test('needs another approval for what the repairs left out', () => {
    const labelled = changed({ labels: { shelf: 'top' } })
    const full = planOf(labelled, applied(planOf(spec), noFacts('home')))
    expect(addedRisk(planOf(labelled, stopped), full)).toContainEqual(expect.stringContaining('only repairs'))
  })
})

describe('a K3s server that was running before its API became unreachable', () => {
  const repairs = (spec: BuiltSpec, change: (host: HostFacts) => HostFacts, node: object = {}) => {
    const { nodes, ...rest } = applied(planOf(spec), noFacts('home')).kubernetes!
    const kubernetes = { ...rest, nodes: { ...nodes, 'cp-1': { ...nodes['cp-1']!, ...node } } }
    const cp = silent(spec).machines['cp-1']!
    const facts = {
      ...silent(spec, { 'cp-1': { ...cp, host: change(cp.host!) } }),
      lastSeen: { at: '2026-10-01T12:00:00.000Z', kubernetes },
    }
    const { plan, problems } = planCluster(spec, blueprint(spec), facts)
    return plan?.steps.map(({ id }) => id) ?? problems.map(({ code }) => code)
  }

  test('is started if it is stopped, unless it was leaving', () => {
    const spec = homeSpec({ kubernetes: k3sOf('1.36.3') })
    const stop = (one: HostFacts): HostFacts => ({ ...one, k3sStopped: true })
    expect(repairs(spec, stop)).toEqual(['start-k3s/cp-1', 'await-cluster/home'])
    expect(repairs(spec, stop, { leaving: true })).toEqual(['plan.api-unreachable'])
    expect(repairs(spec, (one) => one)).toEqual(['plan.api-unreachable'])
  })

  test('joins its tailnet again if its login has expired', () => {
    const tailnet = { connection: 'home-tailnet', interface: 'tailscale0', cidr: '100.64.0.0/10' }
    const spec = homeSpec({ kubernetes: { ...k3sOf('1.36.3'), tailnet } })
    const logOut = (one: HostFacts): HostFacts => {
      const { tailnet: _, ...rest } = one
      return rest
    }
    expect(repairs(spec, logOut)).toEqual(['join-tailnet/cp-1', 'await-cluster/home'])
    expect(repairs(spec, () => OFF)).toEqual(['plan.api-unreachable'])
  })
})
