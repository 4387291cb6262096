import { expect, test } from 'vitest'
import { blueprint } from '../../../src/blueprint/blueprint.ts'
import { type Facts, type HostFacts, noFacts, type NodeFacts } from '../../../src/core/model/facts.ts'
import { planReboot } from '../../../src/core/planner/reboot.ts'
import { applied, homeSpec, planOf, vm } from './plan-spec.ts'

const CONTROL_PLANES = [1, 2, 3].map((n) =>
  vm(`cp-${n}`, { role: 'control-plane', vmid: 400 + n, address: `10.4.0.1${n}` }),
)
const WORKERS = [1, 2].map((n) => vm(`w-${n}`, { vmid: 410 + n, address: `10.4.0.2${n}` }))
const endpoint = { host: '10.4.0.10', port: 6443, keptBy: 'external', certSANs: [] } as const
const SPEC = homeSpec({ endpoint, machines: [...CONTROL_PLANES, ...WORKERS] })
const FACTS = applied(planOf(SPEC), noFacts('home'))
const SINGLE = homeSpec({ endpoint, machines: CONTROL_PLANES.slice(0, 1) })

const reboot = (name: string, facts = FACTS, spec = SPEC) =>
  planReboot({ spec, blueprint: blueprint(spec), facts }, name, { bootId: 'boot', isRunnerHost: false })

function withNode(name: string, change: Partial<NodeFacts> | undefined): Facts {
  const { [name]: node, ...others } = FACTS.kubernetes!.nodes
  const nodes = change === undefined ? others : { ...others, [name]: { ...node!, ...change } }
  return { ...FACTS, kubernetes: { ...FACTS.kubernetes!, nodes } }
}

function withHost(name: string, change: Partial<HostFacts>): Facts {
  const machine = FACTS.machines[name]!
  return { ...FACTS, machines: { ...FACTS.machines, [name]: { ...machine, host: { ...machine.host!, ...change } } } }
}

test('drains, reboots and uncordons in turn, also a node that is not Ready', () => {
  expect(reboot('w-1', withNode('w-1', { ready: false })).steps).toMatchObject([
    { id: 'drain-node/w-1' },
    { id: 'reboot-host/w-1', after: ['drain-node/w-1'], impact: 'reboot' },
    { id: 'uncordon-node/w-1', after: ['reboot-host/w-1'] },
  ])
})

test('expects the node back with its running version, whatever the spec asks for', () => {
  const { steps } = reboot('w-1', withNode('w-1', { kubeletVersion: 'v1.33.1' }))
  expect(steps.at(-1)?.step).toMatchObject({ kubernetesVersion: '1.33.1' })
})

test('warns of the outage of a single node, and does not drain it', () => {
  const { steps, notes } = reboot('cp-1', applied(planOf(SINGLE), noFacts('home')), SINGLE)
  expect(steps.map(({ id }) => id)).toEqual(['reboot-host/cp-1', 'uncordon-node/cp-1'])
  expect(notes).toEqual([expect.stringContaining('API is down'), expect.stringContaining('No other node')])
  expect(reboot('cp-1').notes ?? []).toEqual([])
})

const { kubernetes: _, ...WITHOUT_API } = FACTS

test.each([
  ['API is unreachable', () => reboot('w-1', WITHOUT_API)],
  ['not a node', () => reboot('w-1', withNode('w-1', undefined))],
  ['not a node', () => reboot('cp-2', withNode('cp-2', { leaving: true }))],
  ['not a node', () => reboot('w-1', withHost('w-1', { joining: true }))],
  ['upgrade is unfinished', () => reboot('w-1', withHost('w-1', { upgrading: '1.36.3' }))],
  ['a change of w-2', () => reboot('w-1', withNode('w-2', { drained: true, unschedulable: true }))],
  ['two control planes', () => reboot('cp-1', withNode('cp-3', undefined))],
  ['quorum cannot be checked', () => reboot('cp-1', FACTS, SINGLE)],
])('refuses: %s', (reason, plan) => {
  expect(plan).toThrow(expect.objectContaining({ code: 'reboot.unsafe', what: expect.stringContaining(reason) }))
})
