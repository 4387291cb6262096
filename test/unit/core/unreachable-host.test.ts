import { expect, test } from 'vitest'
import { stillNeeded } from '../../../runner/agent/verification/still-needed.ts'
import { awaitPlan } from '../../../runner/workflows/apply/await-plan.ts'
import { selectedPlan } from '../../../runner/workflows/apply/limited-plan.ts'
import { restorePlan, withOptionalWorkers } from '../../../runner/workflows/restore/restore-plan.ts'
import { blueprint } from '../../../src/blueprint/blueprint.ts'
import { compareWithSpec } from '../../../src/blueprint/drift.ts'
import { remainingDoubt, remainingSteps } from '../../../src/blueprint/remaining-steps.ts'
import { type Facts, type HostFacts, noFacts } from '../../../src/core/model/facts.ts'
import { planCluster } from '../../../src/core/planner/plan-cluster.ts'
import { headline } from '../../../src/core/report/plan-summary.ts'
import type { BuiltSpec } from '../../../src/core/spec/cluster-spec.ts'
import { fastForwardClock } from '../../support/fast-clock.ts'
import { applied, homeSpec, host, k3sOf, planOf, vm } from './plan-spec.ts'

const OFF: HostFacts = { reachable: false, kubeadm: 'none', lastSeenAt: '2026-10-01T12:00:00.000Z' }
const spec = homeSpec()
const running = (of: BuiltSpec): Facts => applied(planOf(of), noFacts('home'))
const ids = (of: BuiltSpec, facts: Facts) => planOf(of, facts).steps.map(({ id }) => id)
const added = (of: BuiltSpec): BuiltSpec => ({ ...of, machines: [...of.machines, vm('w-9')] })

function down(facts: Facts, name = 'w-1', { ready = false, state = OFF } = {}): Facts {
  const { nodes, ...cluster } = facts.kubernetes!
  return {
    ...facts,
    machines: { ...facts.machines, [name]: { ...facts.machines[name], host: state } },
    kubernetes: { ...cluster, nodes: { ...nodes, [name]: { ...nodes[name]!, ready } } },
  }
}

test('has no steps for a node whose host is unknown, and the headline says when it was last seen', () => {
  const tailnet = { connection: 'home-tailnet', interface: 'tailscale0', cidr: '100.64.0.0/10' }
  for (const one of [spec, homeSpec({ kubernetes: k3sOf('1.36.3', { tailnet }) })]) {
    const plan = planOf(one, down(running(one)))
    expect(plan.steps).toEqual([])
    expect(headline(plan)).toMatch(
      /^w-1 is unreachable over SSH \(last seen at 2026-10-01 12:00 UTC\), so .* incomplete/,
    )
  }
})

test('adds a machine without waiting for a node that is down, but waits for one that only lacks SSH', () => {
  const awaited = (ready: boolean) => planOf(added(spec), down(running(spec), 'w-1', { ready })).steps.at(-1)?.step
  expect(awaited(false)).toMatchObject({ nodes: ['cp-1', 'w-2', 'w-9'] })
  expect(awaited(true)).toMatchObject({ nodes: ['cp-1', 'w-1', 'w-2', 'w-9'] })
})

test('a drained node that stays down holds up changes to working nodes, but no join and no removal of a dead one', () => {
  const drained = (facts: Facts): Facts => {
    const { nodes, ...cluster } = facts.kubernetes!
    const node = { ...nodes['w-1']!, drained: true, unschedulable: true } as const
    return { ...facts, kubernetes: { ...cluster, nodes: { ...nodes, 'w-1': node } } }
  }
  const grown = added(spec)
  const facts = drained(down(running(spec)))
  const waits = (of: BuiltSpec, given: Facts = facts): boolean => ids(of, given).includes('uncordon-node/w-1')
  const replaced = { ...grown, machines: grown.machines.filter(({ name }) => name !== 'w-2') }
  const resized = { ...grown, machines: grown.machines.map((one) => (one.name === 'w-2' ? { ...one, cores: 9 } : one)) }
  const restarted = { ...grown, mirrors: { ...spec.mirrors, containerImages: { 'docker.io': 'http://10.4.0.5:5000' } } }
  expect([waits(grown), waits(replaced, down(facts, 'w-2'))]).toEqual([false, false])
  expect([spec, replaced, resized, restarted].map((one) => waits(one))).toEqual([true, true, true, true])
  expect(waits(grown, drained(running(spec)))).toBe(true)
  expect(remainingSteps(grown, planOf(grown, facts), drained(running(grown)))).toEqual(['uncordon-node/w-1'])
})

test('starts a stopped VM and waits for its node, without preparing it again', () => {
  const facts = down(running(spec))
  const stopped = { vm: { ...facts.machines['w-1']!.vm!, running: false }, host: OFF }
  const { steps } = planOf(spec, { ...facts, machines: { ...facts.machines, 'w-1': stopped } })
  expect(steps.map(({ id }) => id)).toEqual(['start-vm/w-1', 'await-host/w-1', 'await-cluster/home'])
  expect(steps.at(-1)?.step).toMatchObject({ nodes: ['cp-1', 'w-1', 'w-2'] })
})

test('does not close the firewall of a node whose host is unknown', () => {
  const machines = [
    host('cp-1', { role: 'control-plane', address: '10.4.0.11' }),
    host('w-1'),
    host('w-2', { address: '10.4.0.32' }),
  ]
  const before = homeSpec({ kubernetes: { ...spec.kubernetes, firewall: 'managed' }, machines })
  const after = { ...before, machines: [...machines.slice(0, 2), host('w-3', { address: '10.4.0.33' })] }
  expect(ids(after, running(before))).toContain('prepare-host/w-1/firewall')
  expect(ids(after, down(running(before))).filter((id) => id.includes('/w-1'))).toEqual([])
})

test('still upgrades it, because its Node has the version', () => {
  const later = homeSpec({ kubernetes: { ...spec.kubernetes, version: '1.36.4' } })
  expect(ids(later, down(running(spec)))).toEqual(expect.arrayContaining(['drain-node/w-1', 'upgrade-node/w-1']))
})

test('an optional machine that is off leaves the plan complete', () => {
  const optional = homeSpec({ machines: [...spec.machines, host('laptop', { optional: true })] })
  expect(headline(planOf(optional, down(running(optional), 'laptop')))).toBe('nothing to change')
})

test('is drift, a doubt after a run, and part of a plan that is limited to it', () => {
  const facts = down(running(spec))
  const plan = planOf(spec, facts)
  expect(compareWithSpec(spec, facts)).toMatchObject({ differences: [{ machine: 'w-1' }] })
  expect(remainingDoubt(spec, plan, facts)).toContain('w-1')
  expect(remainingDoubt(spec, plan, running(spec))).toBeUndefined()
  expect(selectedPlan(plan, { limit: ['w-1'] }, facts).unreachableHosts).toHaveLength(1)
  expect(selectedPlan(plan, { limit: ['w-2'] }, facts).unreachableHosts).toBeUndefined()
})

test('a reviewed update keeps its drain if the node or the API is unreachable when the run starts', () => {
  const facts = running(spec)
  const updated = { ...spec, upgrades: { ...spec.upgrades, osPackages: 'all' as const } }
  const { kubernetes: _, ...rest } = facts
  for (const now of [down(facts), { ...rest, apiSilent: true as const }])
    expect(stillNeeded(planOf(updated, facts), planOf(updated, now)).steps.map(({ id }) => id)).toContain(
      'drain-node/w-1',
    )
})

test.each([OFF, { ...OFF, loginRefused: true as const }])('a restore does not need a worker that is %j', (worker) => {
  const lost = homeSpec({ machines: [spec.machines[0]!, host('desk')] })
  const facts = { ...noFacts('home'), machines: { 'cp-1': {}, desk: { host: worker } } }
  const { preparation } = restorePlan(planCluster(withOptionalWorkers(lost), blueprint(lost), facts).plan!)
  expect(preparation.machines.map(({ machine }) => machine)).toEqual(['cp-1'])
})

test('`slipway apply` waits a bounded time for a booting API or node, then plans again', async () => {
  const up = running(spec)
  const { kubernetes, gitops: _, ...rest } = up
  const booting: Facts = { ...rest, apiSilent: true, lastSeen: { at: up.takenAt, kubernetes: kubernetes! } }
  const plan = (inspections: Facts[], waits = true) =>
    awaitPlan(spec, {
      clock: fastForwardClock({ now: () => 0, sleep: async () => undefined }),
      gather: async () => (inspections.length > 1 ? inspections.shift()! : inspections[0]!),
      waiting: waits ? () => undefined : undefined,
    })
  expect((await plan([booting, booting, down(up), up])).facts).toBe(up)
  expect((await plan([booting])).problems).toMatchObject([{ code: 'plan.api-unreachable' }])
  expect((await plan([booting, up], false)).facts).toBe(booting)
  const refusing = down(up, 'w-1', { state: { ...OFF, loginRefused: true } })
  expect((await plan([refusing, up])).facts).toBe(refusing)
})
