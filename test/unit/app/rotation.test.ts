import { beforeEach, describe, expect, test } from 'vitest'
import { ROTATION_LEASE_MS } from '../../../src/app/rotation/claim-rotation.ts'
import { recordedKeys, recordDeployKey } from '../../../src/app/rotation/deploy-key-records.ts'
import { revokeRunner } from '../../../src/app/runner-api/enroll-runner.ts'
import { requestRotation, rotationOf } from '../../../src/app/rotation/deploy-key.ts'
import { Problem, type ProblemFields } from '../../../src/core/model/problem.ts'
import { type RecordedKey, shortFingerprint } from '../../../src/core/rotation/deploy-key.ts'
import { requestIdentityRotation, identityRotationOf } from '../../../src/app/rotation/age-key.ts'
import { sweep } from '../../../src/app/events/sweep.ts'
import type { RotationTaskRequest, RotationResult } from '../../../src/core/model/wire.ts'
import { newAgeKey } from '../../../src/secrets/age.ts'
import { newSshKey } from '../../../src/secrets/ssh-key.ts'
import { emptyFacts, enrolled, type FakeRunner } from './fake-runner.ts'
import { type Harness, harness, homeSpec } from './harness.ts'
import { merged, SPEC } from './story.ts'

const ADA = { kind: 'person', login: 'ada' } as const
const LEAKED = { kind: 'compromise', login: 'ada' } as const
const OTHER_KEY: ProblemFields = { code: 'rotation.other-key', what: 'this runner keeps another key', retry: 'later' }

let h: Harness
let runner: FakeRunner
/** The key that the cluster uses at first. */
let first: RecordedKey
beforeEach(async () => {
  h = await harness()
  runner = await enrolled(h)
  h.forge.push('main', { [SPEC]: homeSpec() })
  await h.hint({ kind: 'branch-pushed', branch: 'main', commit: h.forge.head('main') })
  first = await registered()
  await uses(first)
})

/** A key that is made and registered as a job does it. */
async function registered(): Promise<RecordedKey> {
  return recordDeployKey(h.app, h.forge.repo, 'home', await publicKey())
}

async function publicKey(): Promise<string> {
  return (await newSshKey('x')).publicKey.split(' ').slice(0, 2).join(' ')
}

/** A runner has seen the cluster with this key. */
async function uses({ fingerprint }: RecordedKey, by = runner): Promise<void> {
  h.advance(1_000)
  const seen = { engine: 'flux', deployKey: { fingerprint, registered: true } }
  expect((await by.facts({ ...emptyFacts('home', by.name), gitops: seen } as never)).status).toBe(200)
  await h.drain()
}

/** Lets a runner do the next act of the rotation with this end, and says which act it was. */
async function acts(result: RotationResult, by = runner): Promise<string> {
  h.advance(31_000)
  const { body } = await by.poll()
  if (body.rotation === undefined) throw new Error(`no act: ${JSON.stringify(body)}`)
  const { id, act } = JSON.parse(body.rotation.order) as RotationTaskRequest
  const report = { id, repository: h.forge.repo.id, cluster: 'home', fence: body.rotation.fence, act, result }
  expect((await by.ask('/runner/v1/rotations', report)).status).toBe(200)
  return act
}

/** Makes a new key and delivers it; the rotation waits for a fetch then. */
async function delivered(by = runner): Promise<RecordedKey> {
  expect(await acts({ kind: 'minted', publicKey: await publicKey() }, by)).toBe('mint')
  expect(await acts({ kind: 'delivered', stamp: 's' }, by)).toBe('deliver')
  const now = await rotation()
  if (now?.state !== 'delivered') throw new Error(now?.state)
  return now.fresh
}

async function goesToItsEnd(by = runner): Promise<void> {
  expect(await acts({ kind: 'fetched' }, by)).toBe('verify')
  expect(await acts({ kind: 'forgotten' }, by)).toBe('forget')
}

const ask = (cause: typeof ADA | typeof LEAKED) => requestRotation(h.app, h.forge.repo, 'home', cause)
const rotation = async () => (await rotationOf(h.app, h.forge.repo, 'home'))?.rotation
const atForge = () => h.forge.keys.map((key) => key.publicKey).slice(1)

test('a deploy key is replaced act by act', async () => {
  expect(await ask(ADA)).toBe('started')
  const fresh = await delivered()
  expect(await ask(ADA)).toBe('going-on')
  expect(atForge()).toEqual([first.publicKey, fresh.publicKey])
  await goesToItsEnd()
  expect(await rotation()).toMatchObject({ state: 'done' })
  expect(atForge()).toEqual([fresh.publicKey])
})

test('a deploy key that somebody removed at the forge is replaced all the same', async () => {
  h.forge.keys.splice(
    h.forge.keys.findIndex(({ publicKey: line }) => line === first.publicKey),
    1,
  )
  expect(atForge()).toEqual([])
  expect(await ask(ADA)).toBe('started')
  const second = await delivered()
  await goesToItsEnd()
  expect(await rotation()).toMatchObject({ state: 'done' })
  expect(atForge()).toEqual([second.publicKey])
})

test('a report that is late counts as long as nobody took the cluster since, and once', async () => {
  await ask(ADA)
  const told = async ({ order, fence }: { readonly order: string; readonly fence: number }): Promise<number> => {
    const { id, act } = JSON.parse(order) as RotationTaskRequest
    const result = { kind: 'minted', publicKey: await publicKey() }
    const report = { id, repository: h.forge.repo.id, cluster: 'home', fence, act, result }
    return (await runner.ask('/runner/v1/rotations', report)).status
  }
  const early = (await runner.poll()).body.rotation!
  const again = (await runner.poll()).body.rotation!
  expect(again.fence).toBeGreaterThan(early.fence)
  h.advance(ROTATION_LEASE_MS + 1)
  expect(await told(early)).toBe(409)
  expect(await rotation()).toMatchObject({ state: 'asked' })
  expect(await told(again)).toBe(200)
  const now = await rotation()
  expect(now).toMatchObject({ state: 'added' })
  expect(await told(again)).toBe(409)
  expect(await rotation()).toEqual(now)
})

describe('a key that is in wrong hands while another replacement goes on', () => {
  test('goes first where it is the old one, and the replacement goes on', async () => {
    await ask(ADA)
    const id = (await rotation())?.id
    await acts({ kind: 'minted', publicKey: await publicKey() })
    expect(await ask(LEAKED)).toBe('hurried')
    expect(await rotation()).toMatchObject({ id, state: 'added', oldGone: true })
    expect(atForge()).not.toContain(first.publicKey)
  })

  test.each([ADA, LEAKED])('goes with the old one where the cluster has it already (after %o)', async (before) => {
    await ask(before)
    const id = (await rotation())?.id
    const second = await delivered()
    await uses(second)
    expect(await ask(LEAKED)).toBe('started')
    expect(atForge()).toEqual([])
    const now = await rotation()
    expect(now).toMatchObject({ state: 'asked', oldGone: true, cause: LEAKED })
    expect(now?.id).not.toBe(id)
    // It is not taken back under another name.
    await acts({ kind: 'minted', publicKey: second.publicKey })
    expect(await rotation()).toMatchObject({ state: 'asked' })
    const third = await delivered()
    await goesToItsEnd()
    expect(atForge()).toEqual([third.publicKey])
  })
})

describe('a replacement that cannot end is begun anew when somebody asks', () => {
  test('the runner lost its state, and a job registered another key', async () => {
    await ask(ADA)
    await delivered()
    const third = await registered()
    await uses(third)
    expect(await acts({ kind: 'trouble', problem: OTHER_KEY })).toBe('verify')
    expect(await ask(ADA)).toBe('started')
    const fourth = await delivered()
    await goesToItsEnd()
    expect(await rotation()).toMatchObject({ state: 'done' })
    expect(atForge()).toEqual([fourth.publicKey])
    expect((await recordedKeys(h.app, h.forge.repo, 'home')).map((key) => key.publicKey)).toEqual([fourth.publicKey])
  })

  test('the runner lost the new pair alone', async () => {
    await ask(ADA)
    await acts({ kind: 'minted', publicKey: await publicKey() })
    expect(await acts({ kind: 'trouble', problem: OTHER_KEY })).toBe('deliver')
    expect(await ask(ADA)).toBe('started')
    const third = await delivered()
    await goesToItsEnd()
    expect(atForge()).toEqual([third.publicKey])
  })

  test('its runner was revoked, and another one has its folder, with the pair that was made', async () => {
    await ask(ADA)
    const second = await publicKey()
    await acts({ kind: 'minted', publicKey: second })
    await revokeRunner(h.app, 'closet')
    const attic = await enrolled(h, 'attic')
    await uses(first, attic)
    expect(await ask(ADA)).toBe('started')
    await acts({ kind: 'minted', publicKey: second }, attic)
    await acts({ kind: 'delivered', stamp: 's' }, attic)
    await goesToItsEnd(attic)
    expect(h.forge.keys.filter(({ title }) => title.startsWith('slipway/')).map((key) => key.publicKey)).toEqual([
      second,
    ])
  })

  test('a key in wrong hands can be taken away all the same', async () => {
    await ask(ADA)
    await delivered()
    const third = await registered()
    await uses(third)
    expect(await ask(LEAKED)).toBe('started')
    expect(atForge()).toEqual([])
  })
})

describe('the answer to `/slipway revoke keys`', () => {
  const say = async (body: string, author = 'ada', on?: number): Promise<string> => {
    const number = on ?? h.forge.open('about-the-key')
    await h.hint({ kind: 'pull-changed', number })
    const commentId = h.forge.say(number, author, body)
    await h.hint({ kind: 'comment-added', number, commentId })
    return h.forge.comments.get(`${number}/run`) ?? ''
  }
  const code = () => shortFingerprint(first.fingerprint)
  beforeEach(() => h.forge.push('about-the-key', { 'notes.md': 'x' }))

  test('says so when the key is gone', async () => {
    expect(await say(`/slipway revoke keys home ${code()}`)).toContain(
      'its deploy key was revoked and is being replaced',
    )
    expect(atForge()).toEqual([])
  })

  test('comes from whoever may do it, also where somebody else asked, and from nobody else', async () => {
    h.forge.people.set('bob', 'write')
    h.forge.people.set('eve', 'read')
    const number = h.forge.open('about-the-key')
    const [, given] = /revoke keys home (\S{8})`/.exec(await say('/slipway revoke keys home', 'ada', number)) ?? []
    expect(given).toBe(code())
    const unanswered = await say(`/slipway revoke keys home ${given}`, 'eve', number)
    expect(unanswered).not.toContain('was revoked and is being replaced')
    expect(atForge()).toEqual([first.publicKey])
    expect(await say(`/slipway revoke keys home ${given}`, 'bob', number)).toContain(
      'was revoked and is being replaced',
    )
    expect((await rotation())?.cause).toMatchObject({ kind: 'compromise', login: 'bob' })
    expect(atForge()).toEqual([])
  })

  test('says that it still works when the forge refuses', async () => {
    const refused = { code: 'forge.forbidden', what: 'the forge lets nobody remove keys', retry: 'later' } as const
    h.forge.failNext('removeDeployKey', new Problem({ ...refused, remedy: 'Give the app Administration.' }))
    const answer = await say(`/slipway revoke keys home ${code()}`)
    expect(answer).toContain('**its key still works**')
    expect(answer).toContain('the forge lets nobody remove keys')
    expect(answer).toContain('Give the app Administration.')
    expect(answer).toContain('revoking the deploy key')
    expect(answer).not.toContain('was revoked and is being replaced.')
    expect(atForge()).toEqual([first.publicKey])
    h.advance(31_000)
    await sweep(h.app)
    expect(atForge()).toEqual([])
  })
})

/** A runner has seen that the cluster opens what is sealed to this recipient. */
async function sees(by: FakeRunner, recipient: string): Promise<void> {
  const deployKey = { fingerprint: first.fingerprint, registered: true }
  const gitops = { engine: 'flux', recipient, deployKey }
  expect((await by.facts({ ...emptyFacts('home', by.name), gitops } as never)).status).toBe(200)
  await h.drain()
}
const askIdentity = () => requestIdentityRotation(h.app, h.forge.repo, 'home', ADA)

test('the replacement of an identity whose new one was lost begins anew when somebody asks', async () => {
  const [old, lost, fresh] = [await newAgeKey(), await newAgeKey(), await newAgeKey()].map((key) => key.recipient)
  await sees(runner, old!)
  expect(await askIdentity()).toBe('started')
  expect(await acts({ kind: 'identity-added', old: old!, fresh: lost! })).toBe('add-identity')
  expect(await askIdentity()).toBe('going-on')
  const problem = {
    code: 'rotation.other-identity',
    what: 'this runner keeps no such identity',
    retry: 'later',
  } as const
  expect(await acts({ kind: 'trouble', problem })).toBe('seal-anew')
  expect(await askIdentity()).toBe('started')
  expect(await acts({ kind: 'identity-added', old: old!, fresh: fresh! })).toBe('add-identity')
  expect(await acts({ kind: 'nothing-sealed' })).toBe('seal-anew')
  expect(await acts({ kind: 'forgotten' })).toBe('drop-identity')
  expect((await identityRotationOf(h.app, h.forge.repo, 'home'))?.rotation).toMatchObject({ state: 'done', fresh })
})

test('the replacement of an identity goes over to the runner that has the state folder of a revoked one', async () => {
  const [old, fresh] = [(await newAgeKey()).recipient, (await newAgeKey()).recipient]
  await sees(runner, old)
  expect(await askIdentity()).toBe('started')
  expect(await acts({ kind: 'identity-added', old, fresh })).toBe('add-identity')
  await revokeRunner(h.app, 'closet')
  const attic = await enrolled(h, 'attic')
  await sees(attic, old)
  expect((await attic.poll()).body.rotation).toBeUndefined()
  expect(await askIdentity()).toBe('going-on')
  expect(await acts({ kind: 'nothing-sealed' }, attic)).toBe('seal-anew')
  expect(await acts({ kind: 'forgotten' }, attic)).toBe('drop-identity')
  expect((await identityRotationOf(h.app, h.forge.repo, 'home'))?.rotation).toMatchObject({ state: 'done', fresh })
})

test('the end of a cluster is the end of its replacements, and of every key that they registered', async () => {
  await merged(h, { spec: homeSpec(['w-1', 'w-2']), branch: 'more' })
  const { order, fence } = await runner.take()
  const recipient = (await newAgeKey()).recipient
  const gitops = { engine: 'flux', recipient, deployKey: { fingerprint: first.fingerprint, registered: true } }
  await runner.facts({ ...emptyFacts('home'), gitops } as never)
  await ask(ADA)
  await requestIdentityRotation(h.app, h.forge.repo, 'home', ADA)
  const second = await registered()
  expect(atForge()).toEqual([first.publicKey, second.publicKey])
  const removal = { job: order.id, fence, cluster: 'home', fingerprint: first.fingerprint }
  expect((await runner.ask('/runner/v1/deploy-keys/remove', { ...removal, fence: fence + 1 })).status).toBe(409)
  expect(await rotation()).toMatchObject({ state: 'asked' })
  for (const _ of ['once', 'twice']) {
    expect((await runner.ask('/runner/v1/deploy-keys/remove', removal)).status).toBe(200)
    expect(atForge()).toEqual([])
    expect(await recordedKeys(h.app, h.forge.repo, 'home')).toEqual([])
    expect(await rotation()).toBeUndefined()
    expect(await identityRotationOf(h.app, h.forge.repo, 'home')).toBeUndefined()
  }
})
