import { expect, test } from 'vitest'
import { noFacts, type Facts } from '../../../src/core/model/facts.ts'
import { applied, homeSpec, planOf, vm } from './plan-spec.ts'

const spec = homeSpec({
  endpoint: { host: '10.4.0.10', port: 6443, keptBy: 'kube-vip', certSANs: [] },
  machines: [
    ...[1, 2, 3].map((n) => vm(`cp-${n}`, { role: 'control-plane', vmid: 400 + n, address: `10.4.0.1${n}` })),
    vm('w-1', { vmid: 411, address: '10.4.0.21' }),
  ],
})
const whole = applied(planOf(spec), noFacts('home'))
/** Created by a release with a different kube-vip. */
const older: Facts = {
  ...whole,
  machines: Object.fromEntries(
    Object.entries(whole.machines).map(([name, { host, ...machine }]) => [
      name,
      { ...machine, host: { ...host!, ...(host?.kubeVip === undefined ? {} : { kubeVip: '0'.repeat(64) }) } },
    ]),
  ),
}

test('updates kube-vip on one control plane at a time and warns about the virtual IP', () => {
  expect(planOf(spec, whole).steps).toEqual([])
  const plan = planOf(spec, older)
  expect(plan.steps.map(({ id, after, impact }) => [id, after, impact])).toEqual([
    ['update-kube-vip/cp-1', [], 'restart'],
    ['update-kube-vip/cp-2', ['update-kube-vip/cp-1'], 'restart'],
    ['update-kube-vip/cp-3', ['update-kube-vip/cp-2'], 'restart'],
    ['await-cluster/home', ['update-kube-vip/cp-3'], 'nothing'],
  ])
  expect(plan.steps[0]?.summary).toBe(
    'kube-vip changed: it restarts, and 10.4.0.10 may be unreachable for a few seconds',
  )
  expect(planOf(spec, applied(plan, older)).steps).toEqual([])
})
