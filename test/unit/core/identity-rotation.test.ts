import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import {
  advanceIdentity,
  type IdentityEvent,
  nextIdentityAction,
  type IdentityRotation,
} from '../../../src/core/rotation/age-key.ts'

const AT = '2026-11-21T12:00:00.000Z'
const ASKED: IdentityRotation = {
  id: 'r1',
  cluster: 'home',
  cause: { kind: 'person', login: 'ada', pull: 7 },
  askedAt: AT,
  state: 'asked',
}
const EVENTS = {
  delivered: { kind: 'delivered', old: 'age1old', fresh: 'age1new', at: AT },
  offered: { kind: 'offered', pull: 8, at: AT },
  merged: { kind: 'merged', commit: 'a'.repeat(40), at: AT },
  applied: { kind: 'applied', at: AT },
  nothing: { kind: 'nothing-sealed', at: AT },
  stale: { kind: 'stale', at: AT },
  forgotten: { kind: 'forgotten', at: AT },
} as const satisfies Record<string, IdentityEvent>

test('re-encrypts the repository again if a file is encrypted to the old recipient meanwhile', () => {
  const { delivered, offered, merged, applied, stale } = EVENTS
  for (const before of [
    [delivered, offered],
    [delivered, offered, merged],
    [delivered, offered, merged, applied],
  ]) {
    const now = [...before, stale].reduce<IdentityRotation>(advanceIdentity, ASKED)
    expect(now).toMatchObject({ state: 'delivered', old: 'age1old', fresh: 'age1new' })
    expect(nextIdentityAction(now)).toEqual({ by: 'runner', act: 'seal-anew' })
  }
})

test('removes the old key only after no file is encrypted to it, in any order of events', () => {
  fc.assert(
    fc.property(fc.array(fc.constantFrom(...Object.values(EVENTS)), { maxLength: 30 }), (events) => {
      let rotation = ASKED as IdentityRotation
      let looked = false
      for (const event of events) {
        const before = rotation
        rotation = advanceIdentity(rotation, event)
        if (rotation === before) continue
        if (event.kind === 'stale') looked = false
        if (event.kind === 'applied' || event.kind === 'nothing-sealed') looked = true
        expect({ dropped: rotation.state === 'done', looked }).not.toEqual({ dropped: true, looked: false })
      }
    }),
  )
})
