import { expect, test } from 'vitest'
import { blueprint } from '../../../src/blueprint/blueprint.ts'
import { noFacts, type Facts } from '../../../src/core/model/facts.ts'
import { planCluster } from '../../../src/core/planner/plan-cluster.ts'
import type { ClusterSpec } from '../../../src/core/spec/cluster-spec.ts'
import { applied, homeSpec, planOf } from './plan-spec.ts'

const cilium = (version: string, kubernetes = '1.35.4', gatewayApi = false): ClusterSpec => {
  const base = homeSpec()
  const cni = { encryption: 'none', routing: 'tunnel', gatewayApi, ingress: false } as const
  return homeSpec({
    kubernetes: { ...base.kubernetes, version: kubernetes } as ClusterSpec['kubernetes'],
    network: { ...base.network, cni: { kind: 'cilium', version, hubble: { relay: false, ui: false }, ...cni } },
  })
}
const running = (version: string, kubernetes?: string): Facts =>
  applied(planOf(cilium(version, kubernetes)), noFacts('home'))
const problems = (spec: ClusterSpec, facts: Facts) => planCluster(spec, blueprint(spec), facts).problems

test('Cilium goes to the next minor and to the one before, and within its own', () => {
  for (const wanted of ['1.18.6', '1.19.0', '1.19.9', '1.20.0'])
    expect(planOf(cilium(wanted), running('1.19.3')).steps[0]?.id).toBe('apply-component/cilium')
})

test('a way that leaves out a minor is refused, with the version that comes next', () => {
  expect(problems(cilium('1.20.0'), running('1.18.6'))).toEqual([
    {
      code: 'plan.cilium-skips-a-minor',
      what: 'Cilium 1.18.6 runs and the spec asks for 1.20.0; Cilium goes one minor at a time, up and back',
      where: 'spec.network.cni.version',
      remedy: 'Ask for 1.19.3 first, and for 1.20.0 when that is done.',
      retry: 'later',
    },
  ])
  expect(problems(cilium('1.18.6'), running('1.20.0'))).toMatchObject([
    { remedy: expect.stringMatching(/^Ask for 1\.19\.3 first/) },
  ])
})

test('where this release does not have the version that comes next, a person takes Cilium there', () => {
  const remedy = (spec: ClusterSpec, facts: Facts) => problems(spec, facts)[0]?.remedy
  expect(remedy(cilium('1.20.0', '1.36.3'), running('1.18.6', '1.36.3'))).toMatch(
    /^Cilium 1\.19 comes next, and this release has none for Kubernetes 1\.36: take Cilium to 1\.19 yourself/,
  )
  expect(remedy(cilium('1.20.0'), running('1.16.1'))).toContain('take Cilium to 1.19 yourself')
})

test('a version that is not known refuses nothing, nor does one that the plan would leave alone', () => {
  const facts = running('1.18.6')
  const { cilium: _, ...kubernetes } = facts.kubernetes!
  expect(problems(cilium('1.20.0'), { ...facts, kubernetes })).toEqual([])
  const changedByHand = { ...facts, kubernetes: { ...kubernetes, cilium: '1.21.1' } }
  expect(planOf(cilium('1.18.6'), changedByHand).steps).toEqual([])
})

test('the Gateway API is the one that this Cilium looks for, and its operator starts anew when that one changes', () => {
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

test('a newer Gateway API lets no older one in, so that Cilium goes back only without it', () => {
  const facts = applied(planOf(cilium('1.20.0', '1.35.4', true)), noFacts('home'))
  expect(problems(cilium('1.19.3', '1.35.4', true), facts)).toMatchObject([
    { code: 'plan.gateway-api-stays', remedy: 'Stay with Cilium 1.20, or leave `gatewayApi` out as well.' },
  ])
  expect(problems(cilium('1.19.3'), facts)).toEqual([])
  expect(problems(cilium('1.19.3', '1.35.4', true), running('1.20.0'))).toEqual([])
})
