import { expect, test } from 'vitest'
import { blueprint } from '../../../src/blueprint/blueprint.ts'
import { noFacts, type Facts } from '../../../src/core/model/facts.ts'
import { planCluster } from '../../../src/core/planner/plan-cluster.ts'
import type { BuiltSpec } from '../../../src/core/spec/cluster-spec.ts'
import { applied, homeSpec, planOf } from './plan-spec.ts'

const cilium = (version: string, kubernetes = '1.35.4', gatewayApi = false): BuiltSpec => {
  const base = homeSpec()
  const cni = { encryption: 'none', routing: 'tunnel', gatewayApi, ingress: false } as const
  return homeSpec({
    kubernetes: { ...base.kubernetes, version: kubernetes } as BuiltSpec['kubernetes'],
    network: { ...base.network, cni: { kind: 'cilium', version, hubble: { relay: false, ui: false }, ...cni } },
  })
}
const running = (version: string, kubernetes?: string): Facts =>
  applied(planOf(cilium(version, kubernetes)), noFacts('home'))
const problems = (spec: BuiltSpec, facts: Facts) => planCluster(spec, blueprint(spec), facts).problems

test('accepts the same, the next or the previous Cilium minor', () => {
  for (const wanted of ['1.18.6', '1.19.0', '1.19.9', '1.20.0'])
    expect(planOf(cilium(wanted), running('1.19.3')).steps[0]?.id).toBe('apply-component/cilium')
})

test('rejects skipping a minor and names the next version', () => {
  expect(problems(cilium('1.20.0'), running('1.18.6'))).toEqual([
    {
      code: 'plan.cilium-skips-a-minor',
      what: 'the cluster runs Cilium 1.18.6, but the spec sets 1.20.0; Cilium can be upgraded or rolled back only one minor at a time',
      where: 'spec.network.cni.version',
      remedy: 'Apply 1.19.3 first, then 1.20.0.',
      retry: 'later',
    },
  ])
  expect(problems(cilium('1.18.6'), running('1.20.0'))).toMatchObject([
    { remedy: expect.stringMatching(/^Apply 1\.19\.3 first/) },
  ])
})

test('asks for a manual upgrade if the next minor is unsupported', () => {
  const remedy = (spec: BuiltSpec, facts: Facts) => problems(spec, facts)[0]?.remedy
  expect(remedy(cilium('1.20.0', '1.36.3'), running('1.18.6', '1.36.3'))).toMatch(
    /^The next minor is Cilium 1\.19, which Slipway does not support on Kubernetes 1\.36\. Move Cilium to 1\.19 by hand/,
  )
  expect(remedy(cilium('1.20.0'), running('1.16.1'))).toContain('Move Cilium to 1.19 by hand')
})

test('accepts an unknown running version, or one that the plan does not change', () => {
  const facts = running('1.18.6')
  const { cilium: _, ...kubernetes } = facts.kubernetes!
  expect(problems(cilium('1.20.0'), { ...facts, kubernetes })).toEqual([])
  const changedByHand = { ...facts, kubernetes: { ...kubernetes, cilium: '1.21.1' } }
  expect(planOf(cilium('1.18.6'), changedByHand).steps).toEqual([])
})

test('installs the Gateway API that Cilium expects, and restarts the operator when it changes', () => {
  const about = (version: string) =>
    planOf(cilium(version, '1.35.4', true)).steps.flatMap(({ step }) =>
      step.kind === 'apply-component' && ['gateway-api', 'cilium'].includes(step.component.name)
        ? [step.component.source]
        : [],
    )
  const restarted = (version: string) => ({
    values: { operator: { podAnnotations: { 'slipway.dev/gateway-api': version } } },
  })
  expect(about('1.20.0')).toMatchObject([{ version: 'v1.6.1' }, restarted('v1.6.1')])
  expect(about('1.19.3')).toMatchObject([{ version: 'v1.4.1' }, restarted('v1.4.1')])
})

test('rejects a Cilium rollback that would downgrade the Gateway API', () => {
  const facts = applied(planOf(cilium('1.20.0', '1.35.4', true)), noFacts('home'))
  expect(problems(cilium('1.19.3', '1.35.4', true), facts)).toMatchObject([
    { code: 'plan.gateway-api-stays', remedy: 'Keep Cilium 1.20, or also remove `gatewayApi`.' },
  ])
  expect(problems(cilium('1.19.3'), facts)).toEqual([])
  expect(problems(cilium('1.19.3', '1.35.4', true), running('1.20.0'))).toEqual([])
})
