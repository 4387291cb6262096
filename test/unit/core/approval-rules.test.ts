import { expect, test } from 'vitest'
import { lastCancel, precedesCancel, relist, wereListed } from '../../../src/core/policy/approval-order.ts'
import { decideDeletions, trackDeletions } from '../../../src/core/policy/deletion-approval.ts'
import { DEFAULT_POLICY } from '../../../src/core/policy/policy.ts'

const at = (minute: number): string => new Date(Date.UTC(2026, 10, 21, 12, minute)).toISOString()
const ADA = { login: 'ada', at: at(0) }
const BOB = { login: 'bob', at: at(5) }

test('a change is listed since it last appeared', () => {
  const first = relist({}, ['a', 'b'], at(0))
  expect(relist(relist(first, ['a'], at(1)), ['a', 'b'], at(2))).toEqual({ a: at(0), b: at(2) })
})

test.each([
  [['a', 'b'], 3, true],
  [['a', 'b'], 2, false],
  [['a', 'b'], 1, false],
  [['a', 'c'], 3, false],
])('whether a comment covers %j if written in minute %i: %s', (changes, minute, covered) => {
  expect(wereListed({ a: at(0), b: at(2) }, changes, at(minute))).toBe(covered)
})

test.each([
  ['in an earlier second', { at: at(0), comment: '11' }, true],
  ['in a later second', { at: at(2), comment: '9' }, false],
  ['in the same second with a lower ID', { at: at(1), comment: '9' }, true],
  ['in the same second with a higher ID', { at: at(1), comment: '11' }, false],
  ['in the same comment', { at: at(1), comment: '10' }, false],
  ['by an edit in the same second', { at: at(1) }, true],
])('orders a cancel and a command given %s', (_, command, precedes) => {
  expect(precedesCancel(command, { at: at(1), comment: '10' })).toBe(precedes)
  expect(precedesCancel(command, undefined)).toBe(false)
})

test.each([
  [
    { at: at(0), comment: '11' },
    { at: at(1), comment: '10' },
  ],
  [{ at: at(0) }, { at: at(1), comment: '10' }],
  [
    { at: at(1), comment: '9' },
    { at: at(1), comment: '10' },
  ],
  [{ at: at(1), comment: '10' }, { at: at(1) }],
])('of the cancels %j and %j, the second counts, whichever arrives first', (earlier, later) => {
  expect([lastCancel(undefined, later), lastCancel(earlier, later), lastCancel(later, earlier)]).toEqual([
    later,
    later,
    later,
  ])
})

test('approvals carry over to a push only if it deletes nothing new', () => {
  const before = { losses: ['a', 'b'], approvals: [ADA] }
  expect(trackDeletions(before, ['a'])).toEqual({ losses: ['a'], approvals: [ADA] })
  expect(trackDeletions(before, ['a', 'c'])).toEqual({ losses: ['a', 'c'], approvals: [] })
  expect(trackDeletions(undefined, [])).toEqual({ losses: [], approvals: [] })
})

test('deletions need a valid policy that allows them, its approvals, and the cooling-off after the last one', () => {
  const both = { losses: ['a'], approvals: [BOB, ADA] }
  const forbidding = { ...DEFAULT_POLICY, destroy: { ...DEFAULT_POLICY.destroy, allowed: false } }
  expect(decideDeletions(undefined, both, at(59))).toEqual({ state: 'invalid-policy' })
  expect(decideDeletions(forbidding, both, at(59))).toEqual({ state: 'forbidden' })
  expect(decideDeletions(DEFAULT_POLICY, { ...both, approvals: [ADA] }, at(59))).toEqual({
    state: 'needs-approval',
    required: 2,
    by: ['ada'],
  })
  expect(decideDeletions(DEFAULT_POLICY, both, at(14))).toEqual({ state: 'cooling-off', until: at(15) })
  expect(decideDeletions(DEFAULT_POLICY, both, at(15))).toEqual({ state: 'approved', by: ['bob', 'ada'] })
})
