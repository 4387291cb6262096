import { expect, test } from 'vitest'
import { providerOutageProblem } from '../../../src/core/providers/provider-outage.ts'
import { noFacts } from '../../../src/core/model/facts.ts'
import { vm } from '../core/plan-spec.ts'

const unreachableVms = [{ connection: 'lab', node: 'pve2', vmid: 409, name: 'w-9' }]

test.each([
  ['a VM that cannot be inspected', false, { unreachableVms }, 'status.not-seen'],
  ['an optional VM that cannot be inspected', true, { unreachableVms }, undefined],
  [
    'a connection that fails after the VMs were listed',
    true,
    { providerErrors: { lab: 'timeout' } },
    'status.not-seen',
  ],
])('%s leaves the state unknown, or does not matter', (_, optional, facts, code) => {
  const machines = [vm('w-9', { optional })]
  expect(providerOutageProblem({ machines }, { ...noFacts('home'), ...facts })?.code).toBe(code)
})
