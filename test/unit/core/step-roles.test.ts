import { expect, test } from 'vitest'
import { hasRole, kindsWithRole, STEP_KINDS, type StepKind } from '../../../src/core/model/step.ts'

test.each([
  ['destroy', ['destroy-vm', 'reset-host']],
  ['remove', ['remove-node']],
  ['drain', ['drain-node']],
  ['init', ['init-control-plane', 'init-k3s']],
  ['join', ['join-node', 'join-k3s']],
  ['upgrade', ['upgrade-node']],
] as const)('the safety checks know the steps that %s', (role, kinds) => {
  expect(kindsWithRole(role)).toEqual(expect.arrayContaining([...kinds]))
})

test('a step that is named after a guarded role has that role', () => {
  for (const role of ['init', 'upgrade', 'drain', 'destroy'] as const)
    expect(STEP_KINDS.filter((kind) => kind.startsWith(`${role}-`) && !hasRole(kind, role))).toEqual([])
})

test('a kind from a newer release has no role', () => {
  expect(hasRole('wipe-disk' as StepKind, 'configure', 'destroy')).toBe(false)
})
