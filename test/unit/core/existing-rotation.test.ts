import { expect, test } from 'vitest'
import { readCommands } from '../../../src/core/policy/comment-command.ts'
import { advanceRotation, type Rotation } from '../../../src/core/rotation/deploy-key.ts'

const RECIPIENT = `age1${'q'.repeat(58)}`

test.each(['remove', '--remove'])('a comment names the age key to remove after %s', (word) => {
  expect(readCommands(`/slipway rotate secrets home ${word} ${RECIPIENT}`)).toEqual([
    { kind: 'rotate', what: 'secrets', clusters: ['home'], remove: RECIPIENT },
  ])
})

test.each([
  `secrets home ${RECIPIENT}`,
  `secrets remove ${RECIPIENT}`,
  `secrets home lab remove ${RECIPIENT}`,
  `keys home remove ${RECIPIENT}`,
  'secrets home remove age1short',
  'secrets home remove AGE-SECRET-KEY-1QQQ',
])('"rotate %s" starts no rotation, and the key is not quoted', (words) => {
  expect(readCommands(`/slipway rotate ${words}`)).toEqual([{ kind: 'unknown', word: 'remove' }])
})

test('a new deploy key is given up only for an existing engine, and only before it is verified', () => {
  const at = '2026-01-01T00:00:00.000Z'
  const fresh = { id: '2', title: 'new', publicKey: 'ssh-ed25519 AAAA', fingerprint: 'SHA256:new', registeredAt: at }
  const base = {
    id: 'r',
    cluster: 'home',
    cause: { kind: 'person', login: 'ada' },
    askedAt: at,
    old: [],
    oldGone: false,
  } as const
  const delivered: Rotation = { ...base, state: 'delivered', fresh, stamp: at, at }
  const verified: Rotation = { ...base, existing: true, state: 'verified', fresh, at }
  const event = {
    kind: 'abandoned',
    problem: { code: 'rotation.not-verified', what: 'no fetch', retry: 'never' },
    at,
  } as const
  expect(advanceRotation({ ...delivered, existing: true }, event)).toMatchObject({ state: 'abandoned', unused: fresh })
  expect(advanceRotation(delivered, event)).toBe(delivered)
  expect(advanceRotation(verified, event)).toBe(verified)
})
