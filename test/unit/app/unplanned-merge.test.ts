import { describe, expect, test } from 'vitest'
import { deriveCluster } from '../../../src/app/repository/derive-cluster.ts'
import { applied } from '../core/plan-spec.ts'
import { emptyFacts, enrolled } from './fake-runner.ts'
import { type Harness, harness, homeSpec } from './harness.ts'
import { jobOf, lastReply, openAndPlan, pullRequestOf, SPEC } from './scenario.ts'

const SECOND_MS = 1_000

/** Posts a comment and processes it a few seconds later, as with a real webhook. */
async function say(h: Harness, number: number, text: string): Promise<string | undefined> {
  const commentId = h.forge.say(number, 'ada', text, { at: await h.store.now() })
  await h.deliver({ kind: 'comment-added', number, commentId })
  h.advance(2 * SECOND_MS)
  await h.drain()
  return lastReply(h, number)
}

async function look(h: Harness): Promise<void> {
  h.advance(300 * SECOND_MS)
  await h.catchUp()
}

/** A pull request that is opened and merged before the app sees it. */
async function mergedUnseen(h: Harness, files: Readonly<Record<string, string>> = { [SPEC]: homeSpec() }) {
  h.forge.push('quick', files)
  const number = h.forge.open('quick')
  h.forge.merge(number, {}, await h.store.now())
  return number
}

const NOT_REVIEWED = 'this plan was not reviewed'

describe('a pull request that was merged before the app planned it', () => {
  test.each([['its webhook'], ['the push webhook']])('says why it waits when %s comes first', async (first) => {
    const h = await harness()
    await h.hint({ kind: 'branch-pushed', branch: 'main', commit: h.forge.head('main') })
    const number = await mergedUnseen(h)
    const push = { kind: 'branch-pushed', branch: 'main', commit: h.forge.head('main') } as const
    if (first === 'the push webhook') await h.hint(push)
    await h.hint({ kind: 'pull-changed', number })
    await h.hint(push)
    expect(await jobOf(h)).toMatchObject({
      state: 'waiting',
      order: { pull: number },
      why: { code: 'plan.not-reviewed' },
    })
    const comment = h.forge.comments.get(`${number}/run`)
    expect(comment).toContain(NOT_REVIEWED)
    expect(comment).toContain('/slipway apply')
    expect(await say(h, number, '/slipway status')).toContain('`home`: the run is waiting')
    await say(h, number, '/slipway apply')
    expect(await jobOf(h)).toMatchObject({ state: 'queued' })
  })

  test('is found by the catch-up if no webhook arrives', async () => {
    const h = await harness()
    await look(h)
    const number = await mergedUnseen(h)
    await look(h)
    expect(h.forge.comments.get(`${number}/run`)).toContain(NOT_REVIEWED)
  })

  test('at its last commit has that commit’s clusters', async () => {
    const h = await harness()
    await look(h)
    h.forge.push('quick', { 'README.md': 'hello\n' })
    const number = h.forge.open('quick')
    await h.hint({ kind: 'pull-changed', number })
    h.forge.push('quick', { [SPEC]: homeSpec() })
    h.forge.merge(number)
    await look(h)
    expect(h.forge.comments.get(`${number}/run`)).toContain(NOT_REVIEWED)
    await say(h, number, '/slipway apply')
    expect(await jobOf(h)).toMatchObject({ state: 'queued', order: { pull: number } })
  })

  test('after being closed and reopened is found by the catch-up', async () => {
    const h = await harness()
    await look(h)
    const number = await openAndPlan(h)
    const pull = h.forge.pullRequest.bind(h.forge)
    h.forge.pullRequest = async (...asked) => ({ ...(await pull(...asked))!, state: 'closed' })
    await h.hint({ kind: 'pull-changed', number })
    h.forge.pullRequest = pull
    h.forge.merge(number, {}, await h.store.now())
    await look(h)
    expect(await jobOf(h)).toMatchObject({ state: 'queued', order: { pull: number } })
  })

  test('during planning still has its clusters', async () => {
    const h = await harness()
    await h.hint({ kind: 'branch-pushed', branch: 'main', commit: h.forge.head('main') })
    h.forge.push('quick', { [SPEC]: homeSpec() })
    const number = h.forge.open('quick')
    const repository = h.forge.repository.bind(h.forge)
    h.forge.repository = async (repo) => {
      h.forge.repository = repository
      h.forge.merge(number)
      return repository(repo)
    }
    await h.hint({ kind: 'pull-changed', number })
    await h.hint({ kind: 'pull-changed', number })
    expect(h.forge.comments.get(`${number}/run`)).toContain(NOT_REVIEWED)
  })

  test('and touches no cluster gets no comment, but replies to commands', async () => {
    const h = await harness()
    const home = await openAndPlan(h)
    h.forge.merge(home)
    await h.hint({ kind: 'pull-changed', number: home })
    const number = await mergedUnseen(h, { 'README.md': 'hello\n' })
    await h.hint({ kind: 'pull-changed', number })
    expect((await pullRequestOf(h, number))?.clusters).toEqual({})
    expect(h.forge.comments.get(`${number}/run`)).toBeUndefined()
    expect(await say(h, number, '/slipway status')).toContain(
      'This pull request changes no cluster. Add a cluster name to the command.',
    )
  })

  test('and before the app was installed is run by one command, with a reply', async () => {
    const h = await harness()
    const number = await mergedUnseen(h)
    await look(h)
    expect(await jobOf(h)).toBeUndefined()
    expect(await say(h, number, '/slipway apply home')).toContain('`home`: the run was queued.')
    expect(await jobOf(h)).toMatchObject({ state: 'queued', order: { pull: number } })
  })
})

test('does not apply an approval to a plan that changed in the meantime', async () => {
  const h = await harness()
  const runner = await enrolled(h)
  const number = await mergedUnseen(h)
  await h.hint({ kind: 'pull-changed', number })
  const { plan } = await deriveCluster(h.app, h.forge.info, h.forge.head('main'), 'home', undefined)
  const { 'w-1': _, ...machines } = applied(plan!, emptyFacts('home')).machines
  h.advance(SECOND_MS)
  const commentId = h.forge.say(number, 'ada', '/slipway apply')
  h.forge.failNext('permission', new Error('the first attempt fails'))
  await h.hint({ kind: 'comment-added', number, commentId })
  h.advance(SECOND_MS)
  await runner.facts({ ...emptyFacts('home'), machines })
  await h.wait(60_000)
  expect(lastReply(h, number)).toContain('the plan changed after your comment')
  expect(await jobOf(h)).toMatchObject({ state: 'waiting' })
})

test('a command on a pull request to another branch does nothing', async () => {
  const h = await harness()
  const home = await openAndPlan(h)
  h.forge.merge(home)
  await h.hint({ kind: 'pull-changed', number: home })
  h.forge.push('release', {})
  h.forge.push('fix', { 'README.md': 'hello\n' })
  const number = h.forge.open('fix', { base: 'release' })
  expect(await say(h, number, '/slipway cancel home')).toBeUndefined()
  h.forge.merge(number)
  expect(await say(h, number, '/slipway cancel home')).toBeUndefined()
  expect(await jobOf(h)).toMatchObject({ state: 'queued' })
})
