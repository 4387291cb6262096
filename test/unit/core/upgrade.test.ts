import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { blueprint } from '../../../src/blueprint/blueprint.ts'
import { factsAfter } from './apply-step.ts'
import { noFacts, type Facts, type NodeFacts } from '../../../src/core/model/facts.ts'
import { planCluster } from '../../../src/core/planner/plan-cluster.ts'
import type { Plan } from '../../../src/core/model/plan.ts'
import { addedRisk } from '../../../src/core/policy/risk.ts'
import type { BuiltSpec, Machine } from '../../../src/core/spec/cluster-spec.ts'
import { applied, homeSpec, planOf, vm } from './plan-spec.ts'

const THREE: readonly Machine[] = [
  ...[1, 2, 3].map((n) => vm(`cp-${n}`, { role: 'control-plane', vmid: 400 + n, address: `10.4.0.1${n}` })),
  ...[1, 2, 3].map((n) => vm(`w-${n}`, { vmid: 410 + n, address: `10.4.0.2${n}` })),
]
const EXTERNAL = { host: '10.4.0.10', port: 6443, keptBy: 'external', certSANs: [] } as const

const at = (version: string, change: Partial<BuiltSpec> = {}): BuiltSpec => {
  const base = homeSpec()
  return homeSpec({ kubernetes: { ...base.kubernetes, version } as BuiltSpec['kubernetes'], ...change })
}
const running = (spec: BuiltSpec): Facts => applied(planOf(spec), noFacts('home'))
const ids = (plan: Plan) => plan.steps.map(({ id }) => id)
const after = (plan: Plan, id: string) => plan.steps.find((step) => step.id === id)?.after
const refused = (spec: BuiltSpec, facts: Facts) =>
  planCluster(spec, blueprint(spec), facts).problems.map(({ code, what, remedy }) => ({ code, what, remedy }))

describe('a Kubernetes upgrade', () => {
  const ha = (version: string, parallel = 1) =>
    at(version, { machines: THREE, endpoint: EXTERNAL, upgrades: { parallel, drainTimeoutSeconds: 300 } })
  const facts = running(ha('1.35.4'))
  const plan = planOf(ha('1.36.3'), facts)

  test('upgrades control planes one at a time, then workers', () => {
    const kubelet = (name: string) => ['drain-node', 'prepare-host', 'uncordon-node'].map((kind) => `${kind}/${name}`)
    const planes = ['cp-1', 'cp-2', 'cp-3']
    expect(ids(plan)).toEqual([
      ...planes.map((name) => `upgrade-node/${name}`),
      ...planes.flatMap(kubelet),
      ...['w-1', 'w-2', 'w-3'].flatMap((name) => [`upgrade-node/${name}`, ...kubelet(name)]),
      'await-cluster/home',
    ])
    expect(after(plan, 'upgrade-node/cp-2')).toEqual(['upgrade-node/cp-1'])
    // No kubelet may be newer than an API server that it could reach.
    expect(after(plan, 'drain-node/cp-1')).toEqual(['upgrade-node/cp-1', 'upgrade-node/cp-3'])
    expect(after(plan, 'drain-node/cp-2')).toEqual(['uncordon-node/cp-1', 'upgrade-node/cp-2'])
    expect(after(plan, 'upgrade-node/w-1')).toEqual(['uncordon-node/cp-3'])
    expect(after(plan, 'upgrade-node/w-2')).toEqual(['uncordon-node/w-1'])
    const commands = plan.steps.flatMap(({ step }) => (step.kind === 'upgrade-node' ? [step.command] : []))
    expect(commands).toEqual(['apply', 'node', 'node', 'node', 'node', 'node'])
    expect(plan.machines.map(({ machine, impact }) => [machine, impact])).toEqual(
      THREE.map(({ name }) => [name, 'drain']),
    )
    expect(plan.machines[0]?.summary).toBe('Kubernetes 1.35.4 → 1.36.3, drained first')
  })

  test('converges after any interruption, with no added risk', () => {
    let now = facts
    for (const { step } of plan.steps) {
      now = factsAfter(step, now)
      const left = planOf(ha('1.36.3'), now)
      expect(addedRisk(plan, left)).toEqual([])
      expect(planOf(ha('1.36.3'), applied(left, now)).steps).toEqual([])
    }
    expect(planOf(ha('1.36.3'), now).steps).toEqual([])
  })

  test('resumes without repeating upgrade apply or touching finished nodes', () => {
    const stopped = plan.steps.slice(0, 6).reduce((seen, { step }) => factsAfter(step, seen), facts)
    const left = planOf(ha('1.36.3'), stopped)
    expect(ids(left).slice(0, 5)).toEqual([
      'upgrade-node/cp-2',
      'upgrade-node/cp-3',
      'drain-node/cp-2',
      'prepare-host/cp-2',
      'uncordon-node/cp-2',
    ])
    expect(left.steps.every(({ step }) => step.kind !== 'upgrade-node' || step.command === 'node')).toBe(true)
  })

  test('resumes an interrupted kubeadm run even if the versions match', () => {
    const begun = applied(plan, facts)
    const cut = {
      ...begun,
      machines: {
        ...begun.machines,
        'cp-1': { ...begun.machines['cp-1'], host: { ...begun.machines['cp-1']!.host!, upgrading: '1.36.3' } },
      },
    }
    const [first] = planOf(ha('1.36.3'), cut).steps
    expect(first?.step).toMatchObject({ kind: 'upgrade-node', command: 'node' })
    const onlyFirst = plan.steps.slice(0, 1).reduce((seen, { step }) => factsAfter(step, seen), facts)
    const machines = { ...onlyFirst.machines, 'cp-1': cut.machines['cp-1'] }
    expect(planOf(ha('1.36.3'), { ...onlyFirst, machines }).steps[0]?.step).toMatchObject({ command: 'apply' })
  })

  test('upgrades workers in batches and keeps at least one in service', () => {
    const grouped = planOf(ha('1.36.3', 2), facts)
    expect(after(grouped, 'upgrade-node/w-1')).toEqual(['uncordon-node/cp-3'])
    expect(after(grouped, 'upgrade-node/w-2')).toEqual(['uncordon-node/cp-3'])
    expect(after(grouped, 'upgrade-node/w-3')).toEqual(['uncordon-node/w-1', 'uncordon-node/w-2'])
    const all = planOf(ha('1.36.3', 9), facts)
    expect(after(all, 'upgrade-node/w-3')).toEqual(['uncordon-node/w-1', 'uncordon-node/w-2'])
  })

  test('in any step order, keeps quorum, the version skew and the batch size', () => {
    fc.assert(
      fc.property(fc.integer({ min: 1, max: 4 }), fc.infiniteStream(fc.nat()), (parallel, chance) => {
        const { steps } = planOf(ha('1.36.3', parallel), facts)
        const [started, done] = [new Set<string>(), new Set<string>()]
        const running = () => steps.filter(({ id }) => started.has(id) && !done.has(id))
        /** The nodes whose disruption has started and not yet finished. */
        const away = (role: string, first: string) =>
          THREE.filter(
            (m) => m.role === role && started.has(`${first}/${m.name}`) && !done.has(`uncordon-node/${m.name}`),
          )
        while (done.size < steps.length) {
          const free = steps.filter(({ id, after: waits }) => !started.has(id) && waits.every((one) => done.has(one)))
          const choices = [...free, ...running()]
          const { id } = choices[(chance.next().value ?? 0) % choices.length]!
          if (started.has(id)) done.add(id)
          else started.add(id)
          expect(running().filter(({ id: now }) => now.startsWith('upgrade-node/cp-')).length).toBeLessThanOrEqual(1)
          expect(away('control-plane', 'drain-node').length).toBeLessThanOrEqual(1)
          expect(away('worker', 'drain-node').length).toBeLessThanOrEqual(Math.min(parallel, 2))
          const kubelets = [...started].filter((one) => one.startsWith('prepare-host/'))
          const old = [1, 2, 3].filter((n) => !done.has(`upgrade-node/cp-${n}`))
          expect(kubelets.length === 0 ? [] : old).toEqual([])
        }
      }),
      { numRuns: 40 },
    )
  })

  test('joins new machines at the new version, after the API servers have it', () => {
    const grown = at('1.36.3', {
      machines: [...THREE, vm('w-4', { vmid: 414, address: '10.4.0.24' })],
      endpoint: EXTERNAL,
    })
    expect(after(planOf(grown, facts), 'join-node/w-4')).toContain('uncordon-node/w-3')
  })

  test('does not drain pods that have no other node', () => {
    const single = (version: string) => at(version, { machines: THREE.slice(0, 1) })
    const alone = planOf(single('1.36.3'), running(single('1.35.4')))
    expect(ids(alone)).toEqual(['upgrade-node/cp-1', 'prepare-host/cp-1', 'uncordon-node/cp-1', 'await-cluster/home'])
    expect(alone.machines[0]?.impact).toBe('restart')
  })

  test('uncordons a node that Slipway drained, but not one that the user cordoned', () => {
    const whole = running(ha('1.36.3'))
    expect(ids(planOf(ha('1.36.3'), nodeOf(whole, 'w-1', { unschedulable: true })))).toEqual([])
    expect(ids(planOf(ha('1.36.3'), nodeOf(whole, 'w-1', { unschedulable: true, drained: true })))).toEqual([
      'uncordon-node/w-1',
      'await-cluster/home',
    ])
  })
})

describe('upgrade preflight', () => {
  const facts = running(at('1.35.4'))

  test('rejects a downgrade', () => {
    expect(refused(at('1.35.3'), facts)).toEqual([
      {
        code: 'plan.downgrade',
        what: '"cp-1" runs Kubernetes 1.35.4, but the spec sets the older 1.35.3',
        remedy:
          'Kubernetes cannot be downgraded, and a kubelet must not be newer than the API server. Set the version to 1.35.4.',
      },
    ])
  })

  test('rejects skipping a minor', () => {
    const old = nodeOf(facts, 'cp-1', { controlPlaneVersion: 'v1.34.9', kubeletVersion: 'v1.34.9' })
    expect(refused(at('1.36.3'), old)).toEqual([
      expect.objectContaining({
        code: 'plan.upgrade-skips-a-minor',
        remedy: 'Upgrade to 1.35 first, then to 1.36.3.',
      }),
    ])
  })

  test('rejects a kubelet that is too new or too old for the API server', () => {
    const newer = nodeOf(facts, 'w-1', { kubeletVersion: 'v1.36.3' })
    expect(refused(at('1.35.4'), newer)).toEqual([
      expect.objectContaining({ code: 'plan.downgrade', what: expect.stringContaining('"w-1" runs kubelet') }),
    ])
    const older = nodeOf(facts, 'w-1', { kubeletVersion: 'v1.32.9' })
    expect(refused(at('1.36.3'), older)).toEqual([expect.objectContaining({ code: 'plan.kubelet-too-old' })])
    expect(refused(at('1.35.4'), older)).toEqual([])
  })

  test("rejects an upgrade if the new kubelet does not know one of the cluster's feature gates", () => {
    const facts = running(at('1.35.4'))
    const made = { featureGates: { MemoryManager: true, MemoryQoS: true } }
    const seen = { ...facts, kubernetes: { ...facts.kubernetes!, made } }
    expect(refused(at('1.36.3'), seen)).toEqual([
      {
        code: 'plan.feature-gate',
        what: expect.stringContaining('Kubernetes 1.36 has no feature gate "MemoryManager"'),
        remedy: expect.stringContaining('configmap kubelet-config'),
      },
    ])
    expect(refused(at('1.35.7'), seen)).toEqual([])
  })
})

function nodeOf(facts: Facts, name: string, change: Partial<NodeFacts>): Facts {
  const kubernetes = facts.kubernetes!
  const node = { ...kubernetes.nodes[name]!, ...change }
  return { ...facts, kubernetes: { ...kubernetes, nodes: { ...kubernetes.nodes, [name]: node } } }
}
