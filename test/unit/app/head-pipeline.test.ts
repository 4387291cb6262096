import { expect, test } from 'vitest'
import { fakeForge } from './fake-forge.ts'
import { harness } from './harness.ts'
import { openAndPlan } from './scenario.ts'

/** A merge request whose check fails, on a forge where a new pipeline has no statuses. */
async function failingMergeRequest() {
  let pipeline = 1
  const forge = fakeForge('gitlab')
  forge.headPipeline = async () => String(pipeline)
  const h = await harness({ forge })
  const number = await openAndPlan(h, { spec: 'kind: Clister\n' })
  await h.catchUp()
  const runPipeline = (): void => {
    pipeline += 1
    forge.checks.clear()
  }
  return { h, number, runPipeline, check: () => forge.checks.get(forge.head('add-home'))?.state }
}

test.each(['its webhook', 'the catch-up'])('posts the check to a new head pipeline after %s, once', async (source) => {
  const { h, number, runPipeline, check } = await failingMergeRequest()
  const notice = () => (source === 'the catch-up' ? h.catchUp() : h.hint({ kind: 'pull-changed', number }))
  runPipeline()
  await notice()
  expect(check()).toBe('failure')
  const writes = h.forge.writes.length
  await notice()
  expect(h.forge.writes).toHaveLength(writes)
})

test('does not post the check again to the pipeline that it created, but does to the next one', async () => {
  let pipeline: string | undefined
  const postedTo: string[] = []
  const forge = fakeForge('gitlab')
  forge.headPipeline = async () => pipeline
  forge.upsertCheck = async () => {
    const created = pipeline === undefined ? 'own' : undefined
    pipeline ??= 'own'
    postedTo.push(pipeline)
    return created
  }
  const h = await harness({ forge })
  const number = await openAndPlan(h, { spec: 'kind: Clister\n' })
  await h.hint({ kind: 'pull-changed', number })
  pipeline = 'ci'
  await h.hint({ kind: 'pull-changed', number })
  expect(postedTo).toEqual(['own', 'ci'])
})

test('posts an unchanged check on every plan command', async () => {
  const { h, number, check } = await failingMergeRequest()
  for (let round = 0; round < 2; round += 1) {
    h.forge.checks.clear()
    await h.hint({ kind: 'comment-added', number, commentId: h.forge.say(number, 'ada', '/slipway plan') })
    expect(check()).toBe('failure')
  }
})
