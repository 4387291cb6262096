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

/** A user closes the pull request and requests another, racing with the reconciler that notices the closure. */
const requestAgain = (h: Harness): Promise<void> =>
  applyIdentityEvent(h.app, h.forge.repo, 'home', { kind: 'stale', at: AT })

/** What blocks the runner's next task. */
async function blockers(h: Harness) {
  const { rotation, notBefore } = (await identityRotationOf(h.app, h.forge.repo, 'home'))!
  return { state: rotation.state, trouble: rotation.trouble, pause: notBefore > (await h.store.now()) }
}
const NOTHING = { state: 'delivered', trouble: undefined, pause: false }

test('a rotation requested again right after a failure skips the retry delay', async () => {
  const h = await harness()
  await offered(h)
  let asked = false
  const store: App['store'] = {
    ...h.store,
    async put(...given) {
      const version = await h.store.put(...given)
      if (!asked) {
        asked = true
        await requestAgain(h)
      }
      return version
    },
  }
  await recordIdentityFailure({ ...h.app, store }, h.forge.repo, 'home', CLOSED)
  expect(asked).toBe(true)
  expect(await blockers(h)).toEqual(NOTHING)
})

test.each(['closed', 'open'] as const)(
  'a new request is not delayed by a pull request that was %s when it was read',
  async (state) => {
    const h = await harness()
    await offered(h)
    const forge = {
      ...h.forge,
      async pullRequest() {
        await requestAgain(h)
        return { state }
      },
    } as unknown as Harness['forge']
    await reconcileIdentityForPullRequest({ ...h.app, forges: new Map([[h.forge.name, forge]]) }, h.forge.repo, PULL)
    expect(await blockers(h)).toEqual(NOTHING)
  },
)
