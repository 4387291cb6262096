import { describe, expect, test } from 'vitest'
import { noFacts, type Facts, type HostFacts, type MachineFacts } from '../../../src/core/model/facts.ts'
import { DEFAULT_POLICY, whyMergeWaits } from '../../../src/core/policy/policy.ts'
import { addedRisk } from '../../../src/core/policy/risk.ts'
import type { BuiltSpec } from '../../../src/core/spec/cluster-spec.ts'
import { applied, homeSpec, host, k3sOf, planOf } from './plan-spec.ts'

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
      expect(plan.notes?.[0]).toContain('`slipway backup restore home`')
      expect(plan.steps.find(({ id }) => id.startsWith('init-'))?.step).toMatchObject({ anew: true })
    })
  })

  describe(`${kubernetes.distribution}: a cluster whose API is unreachable`, () => {
    test('resumes a first build that a power cut interrupted', () => {
      const off = silent(spec, { 'cp-1': { ...silent(spec).machines['cp-1'], host: OFF }, 'w-2': {} })
      const plan = planOf(spec, off)
      expect(addedRisk(planOf(spec), plan)).toEqual([])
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
