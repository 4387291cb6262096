import { expect, test } from 'vitest'
import { lastRollouts } from '../../../src/app/status/rollouts.ts'
import { clusterStatus } from '../../../src/app/status/status.ts'
import { enrolled } from './fake-runner.ts'
import { harness } from './harness.ts'
import { appFile, mergeChange, rolloutSite } from './rollout-scenario.ts'
import { merged } from './scenario.ts'

test('no runner gets the job of a cluster in maintenance, or is asked for its facts', async () => {
  const h = await harness()
  const [runner, second] = [await enrolled(h), await enrolled(h, 'attic')]
  await merged(h)
  for (const { body } of [await runner.poll({ maintenance: ['home'] }), await second.poll()])
    expect([body.job, body.factsWanted]).toEqual([undefined, []])
  expect(await clusterStatus(h.app)).toMatchObject([{ maintenance: true }])

  expect((await runner.poll({ maintenance: ['other'] })).body.job).toBeDefined()
  expect((await clusterStatus(h.app))[0]?.maintenance).toBeUndefined()
})

test("a rollout's time does not run out in maintenance", async () => {
  const { h, sent, pollFor } = await rolloutSite()
  await mergeChange(h, appFile('web', 1))
  await pollFor(40, { watches: true, maintenance: ['home'] })
  expect(await lastRollouts(h.app, h.forge.repo, 'home')).toMatchObject([{ held: true, result: undefined }])
  expect(sent).toEqual([])
})

test('the run comment names the pause for as long as it lasts', async () => {
  const h = await harness()
  const runner = await enrolled(h)
  const number = await merged(h)
  const commentAfterPoll = async (maintenance: string[]) => {
    await runner.poll({ maintenance, idle: false })
    await h.wait(10_000)
    return h.forge.comments.get(`${number}/run`)
  }
  expect(await commentAfterPoll(['other'])).toContain('`home`: queued')
  expect(await commentAfterPoll(['home'])).toMatch(/paused for maintenance.*slipway maintenance end home/s)
  expect(await commentAfterPoll(['other'])).toContain('`home`: queued')
})
