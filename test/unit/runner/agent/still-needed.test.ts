import { expect, test } from 'vitest'
import { stillNeeded } from '../../../../runner/agent/verification/still-needed.ts'
import { noFacts, type Facts } from '../../../../src/core/model/facts.ts'
import { applied, homeSpec, planOf } from '../../core/plan-spec.ts'

const spec = homeSpec()
const member = applied(planOf(spec), noFacts('home'))
/** A hypervisor that briefly omits the VM of w-1. */
const unseen: Facts = { ...member, machines: { ...member.machines, 'w-1': {} } }

test('does not remove a node whose VM is back', () => {
  const reviewed = planOf(spec, unseen)
  expect(reviewed.steps.map(({ id }) => id)).toContain('remove-node/w-1')
  const left = stillNeeded(reviewed, planOf(spec, member))
  const ids = left.steps.map(({ id }) => id)
  expect(ids).not.toContain('remove-node/w-1')
  expect(ids).toHaveLength(reviewed.steps.length - 1)
  for (const { after } of left.steps) for (const id of after) expect(ids).toContain(id)
})

test('leaves a plan unchanged if its removals are still needed', () => {
  const reviewed = planOf(spec, unseen)
  expect(stillNeeded(reviewed, planOf(spec, unseen))).toBe(reviewed)
})
