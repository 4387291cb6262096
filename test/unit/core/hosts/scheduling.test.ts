import { expect, test } from 'vitest'
import { type Facts, noFacts } from '../../../../src/core/model/facts.ts'
import type { BuiltSpec } from '../../../../src/core/spec/cluster-spec.ts'
import { applied, homeSpec, k3sOf, planOf } from '../plan-spec.ts'

const TAINT = { key: 'node-role.kubernetes.io/control-plane', effect: 'NoSchedule' }
const EXCLUSION = 'node.kubernetes.io/exclude-from-external-load-balancers'
const KUBEADM = homeSpec()
const K3S = homeSpec({ kubernetes: k3sOf('1.36.3') })

const withSchedulable = (spec: BuiltSpec, schedulable: boolean): BuiltSpec => ({
  ...spec,
  machines: spec.machines.map((machine) => (machine.role === 'worker' ? machine : { ...machine, schedulable })),
})

/** A running cluster whose control plane has what its distribution sets. */
function running(spec: BuiltSpec): Facts {
  const facts = applied(planOf(spec), noFacts('home'))
  const { nodes } = facts.kubernetes!
  const marks = spec === KUBEADM ? { labels: { [EXCLUSION]: '' }, taints: [TAINT] } : {}
  return {
    ...facts,
    kubernetes: { ...facts.kubernetes!, nodes: { ...nodes, 'cp-1': { ...nodes['cp-1']!, ...marks } } },
  }
}

const isDedicated = ({ kubernetes }: Facts) => {
  const { labels, taints } = kubernetes!.nodes['cp-1']!
  return [EXCLUSION in labels, taints.length > 0]
}

test.each([
  ['kubeadm', KUBEADM, true],
  ['K3s', K3S, false],
] as const)('%s: changes a running control plane live, and restores the default', (_, spec, schedulable) => {
  const before = running(spec)
  expect(planOf(spec, before).steps).toEqual([])
  const changed = withSchedulable(spec, schedulable)
  const plan = planOf(changed, before)
  expect(plan.steps.filter(({ impact }) => impact !== 'nothing').map(({ id, impact }) => `${id} ${impact}`)).toEqual([
    'label-node/cp-1 live',
  ])
  const after = applied(plan, before)
  expect(isDedicated(after)).toEqual([!schedulable, !schedulable])
  expect(planOf(changed, after).steps).toEqual([])
  const restored = applied(planOf(spec, after), after)
  expect(isDedicated(restored)).toEqual([schedulable, schedulable])
  expect(planOf(spec, restored).steps).toEqual([])
})

test('registers a new control plane with or without the taint', () => {
  const stepOf = (spec: BuiltSpec, id: string) =>
    JSON.stringify(planOf(spec).steps.find((step) => step.id === id)!.step)
  expect(stepOf(KUBEADM, 'init-control-plane/cp-1')).toContain(TAINT.key)
  expect(stepOf(withSchedulable(KUBEADM, true), 'init-control-plane/cp-1')).toContain('"taints":[]')
  expect(stepOf(withSchedulable(KUBEADM, true), 'label-node/cp-1')).toContain(`"removeLabels":["${EXCLUSION}"]`)
  expect(stepOf(withSchedulable(K3S, false), 'init-k3s/cp-1')).toContain(`${TAINT.key}=:NoSchedule`)
})
