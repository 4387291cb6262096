import { expect, test } from 'vitest'
import { estimate, estimateRemaining, formatEstimate } from '../../../src/core/planner/estimate.ts'
import { homeSpec, planOf, vm } from './plan-spec.ts'

const step = (id: string, after: readonly string[] = [], uses: readonly string[] = []) => ({ id, after, uses })

test('runs steps in parallel unless they depend on each other or share a resource', () => {
  const one = estimate({ steps: [step('drain-node/a')] }).seconds
  expect(estimate({ steps: [step('drain-node/a'), step('drain-node/b')] })).toMatchObject({ seconds: one, widest: 2 })
  expect(estimate({ steps: [step('drain-node/a'), step('drain-node/b', ['drain-node/a'])] }).seconds).toBe(2 * one)
  const shared = estimate({ steps: [step('drain-node/a', [], ['etcd:home']), step('drain-node/b', [], ['etcd:home'])] })
  expect(shared).toMatchObject({ seconds: 2 * one, widest: 1, criticalPath: ['drain-node/a', 'drain-node/b'] })
})

test('an upgrade takes longer on a control plane', () => {
  const worker = estimate({ steps: [step('upgrade-node/w-1')] }).seconds
  expect(estimate({ steps: [step('upgrade-node/cp-1', [], ['etcd:home'])] }).seconds).toBeGreaterThan(3 * worker)
})

test('more workers add little time, and completed steps do not count', () => {
  const small = planOf(homeSpec())
  const large = planOf(
    homeSpec({
      machines: [
        ...homeSpec().machines,
        ...Array.from({ length: 6 }, (_, n) =>
          vm(`n-${n}`, { vmid: 500 + n, address: `10.4.1.${n}`, node: `pve${n}` }),
        ),
      ],
    }),
  )
  expect(estimate(large).seconds).toBeLessThan(estimate(small).seconds * 1.2)
  const ids = small.steps.map(({ id }) => id)
  expect(estimateRemaining(small.steps, new Set(ids))).toBe(0)
  expect(estimateRemaining(small.steps, new Set(ids.slice(0, 11)))).toBeLessThan(estimate(small).seconds)
})

test('rounds durations coarsely', () => {
  expect([5, 62, 840, 9000].map(formatEstimate)).toEqual([
    'less than a minute',
    'about 1 minute',
    'about 14 minutes',
    'about 3 hours',
  ])
})
