import { expect, test } from 'vitest'
import { blueprint } from '../../../src/blueprint/blueprint.ts'
import { type Facts, noFacts } from '../../../src/core/model/facts.ts'
import { planCluster } from '../../../src/core/planner/plan-cluster.ts'
import { applied, homeSpec, host, planOf } from './plan-spec.ts'

const controlPlane = host('cp-1', { role: 'control-plane', address: '10.4.0.11' })
const spec = homeSpec({ machines: [controlPlane, host('desk')] })
const refusing = (facts: Facts, name: string): Facts => ({
  ...facts,
  machines: { ...facts.machines, [name]: { host: { reachable: false, kubeadm: 'none', loginRefused: true } } },
})
const codes = (facts: Facts, of = spec) => planCluster(of, blueprint(of), facts).problems.map(({ code }) => code)

test.each(['cp-1', 'desk'])('does not plan a new cluster while %s refuses the login', (name) => {
  expect(codes(refusing(noFacts('home'), name))).toEqual(['plan.login-refused'])
})

test('an optional machine that refuses the login does not hold up a new cluster', () => {
  const optional = homeSpec({ machines: [controlPlane, host('desk', { optional: true })] })
  expect(codes(refusing(noFacts('home'), 'desk'), optional)).toEqual([])
})

test('with an unreachable API, only refusing control planes prevent a plan', () => {
  const { kubernetes: _, ...hosts } = applied(planOf(spec), noFacts('home'))
  const silent = { ...hosts, apiSilent: true } as const
  expect(codes(refusing(silent, 'desk'))).toEqual([])
  expect(codes(refusing(silent, 'cp-1'))).toEqual(['plan.login-refused'])
})

test('a running cluster gets a plan with a note about the machine that refuses the login', () => {
  const running = applied(planOf(homeSpec({ machines: [controlPlane] })), noFacts('home'))
  const notes = planOf(spec, refusing(running, 'desk')).notes?.filter((note) => note.includes('desk ('))
  expect(notes).toEqual([expect.stringContaining('login is refused')])
})

test('a host whose user cannot become root stops the plan that adds it, and is a note once it is a node', () => {
  const sudoProblem = { code: 'ssh.no-sudo', what: 'sudo is not installed on desk', remedy: 'Install it.' }
  const withoutSudo = (facts: Facts): Facts => ({
    ...facts,
    machines: { ...facts.machines, desk: { host: { reachable: false, kubeadm: 'none', sudoProblem } } },
  })
  const running = (of: typeof spec) => applied(planOf(of), noFacts('home'))
  expect(codes(withoutSudo(noFacts('home')))).toEqual(['ssh.no-sudo'])
  expect(codes(withoutSudo(running(homeSpec({ machines: [controlPlane] }))))).toEqual(['ssh.no-sudo'])
  expect(planOf(spec, withoutSudo(running(spec))).notes).toContainEqual(expect.stringContaining(sudoProblem.what))
})
