import { expect, test } from 'vitest'
import { keys, type IdentityRotationDocument } from '../../../src/app/state/documents.ts'
import {
  applyIdentityEvent,
  identityRotationOf,
  reconcileIdentityForPullRequest,
  recordIdentityFailure,
} from '../../../src/app/rotation/age-key.ts'
import type { App } from '../../../src/app/app.ts'
import type { IdentityRotation } from '../../../src/core/rotation/age-key.ts'
import { type Harness, harness } from './harness.ts'

const AT = '2026-11-21T11:00:00.000Z'
const PULL = 7
const OFFERED: IdentityRotation = {
  id: 'r-1',
  cluster: 'home',
  cause: { kind: 'person', login: 'ada' },
  askedAt: AT,
  state: 'offered',
  old: 'age1old',
  fresh: 'age1fresh',
  pull: PULL,
  at: AT,
}
const CLOSED = { code: 'rotation.pull-closed', what: 'pull 7 was closed', retry: 'later' } as const

async function offered(h: Harness): Promise<void> {
  const document: IdentityRotationDocument = {
    repo: h.forge.repo,
    rotation: OFFERED,
    runner: 'closet',
    notBefore: AT,
  }
  await h.store.put(keys.identityRotation(h.forge.repo, 'home'), document, undefined)
}

/** Somebody closed the pull and asks for another one, at the worst moment for whoever notices that it is closed. */
const askAgain = (h: Harness): Promise<void> =>
  applyIdentityEvent(h.app, h.forge.repo, 'home', { kind: 'stale', at: AT })

/** What keeps the runner from going on with its next act. */
async function inTheWay(h: Harness) {
  const { rotation, notBefore } = (await identityRotationOf(h.app, h.forge.repo, 'home'))!
  return { state: rotation.state, trouble: rotation.trouble, pause: notBefore > (await h.store.now()) }
}
const NOTHING = { state: 'delivered', trouble: undefined, pause: false }

test('a rotation that is asked for again right after its trouble was noted does not wait for that trouble', async () => {
  const h = await harness()
  await offered(h)
  let asked = false
  const store: App['store'] = {
    ...h.store,
    async put(...given) {
      const version = await h.store.put(...given)
      if (!asked) {
        asked = true
        await askAgain(h)
      }
      return version
    },
  }
  await recordIdentityFailure({ ...h.app, store }, h.forge.repo, 'home', CLOSED)
  expect(asked).toBe(true)
  expect(await inTheWay(h)).toEqual(NOTHING)
})

test.each(['closed', 'open'] as const)('nor for a pull that was %s when the forge was asked', async (state) => {
  const h = await harness()
  await offered(h)
  const forge = {
    ...h.forge,
    async pullRequest() {
      await askAgain(h)
      return { state }
    },
  } as unknown as Harness['forge']
  await reconcileIdentityForPullRequest({ ...h.app, forges: new Map([[h.forge.name, forge]]) }, h.forge.repo, PULL)
  expect(await inTheWay(h)).toEqual(NOTHING)
})
