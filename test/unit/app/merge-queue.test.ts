import { expect, test } from 'vitest'
import { sweep } from '../../../src/app/events/sweep.ts'
import { type Harness, harness, homeSpec } from './harness.ts'
import { merged, pulled, SPEC } from './story.ts'

/** A commit as a merge queue makes it of `main` and the pulls that wait. */
const queued = (h: Harness, spec: string, branch = 'main'): string =>
  h.forge.push(`queue/${branch}/pr-2`, { [SPEC]: spec })

const two = homeSpec(['w-1', 'w-2'])

test('what a merge queue is about to merge has the check that it waits for, once', async () => {
  const h = await harness()
  await merged(h)
  const commit = queued(h, two)
  await h.hint({ kind: 'merge-queued', branch: 'main', commit })
  const check = h.forge.checks.get(commit)
  expect(check).toMatchObject({ name: 'slipway', state: 'success', title: 'Planned: home' })
  expect(check?.summary).toContain('`main` as the merge queue would leave it')
  expect(check?.summary).not.toContain('rendered again')
  await h.hint({ kind: 'merge-queued', branch: 'main', commit })
  const written = () => h.forge.writes.filter((write) => write === `check ${commit.slice(0, 7)}`)
  expect(written()).toHaveLength(1)
  // GitHub's "Re-run".
  await h.hint({ kind: 'check-rerequested', commit })
  expect(written()).toHaveLength(2)
})

test('pulls that are right by themselves and wrong together are stopped, on the line', async () => {
  const h = await harness()
  await merged(h)
  const commit = queued(h, two.replace('10.4.0.22/24', '10.4.0.21/24'))
  await h.hint({ kind: 'merge-queued', branch: 'main', commit })
  const check = h.forge.checks.get(commit)
  expect(check?.state).toBe('failure')
  expect(check?.summary).toContain('merge `main` into its branch')
  expect(check?.annotations).toMatchObject([{ file: SPEC, line: 16 }])
})

test('a bundle that no fork could bring does not stop the queue', async () => {
  const h = await harness()
  const commit = queued(h, homeSpec())
  await h.hint({ kind: 'merge-queued', branch: 'main', commit })
  expect(h.forge.checks.get(commit)).toMatchObject({
    state: 'success',
    summary: expect.stringContaining('The bundle of home must be rendered again'),
  })
})

test('queues of other branches are left alone, as pulls to them are', async () => {
  const h = await harness()
  const commit = queued(h, two, 'next')
  await h.hint({ kind: 'merge-queued', branch: 'next', commit })
  expect(h.forge.checks.has(commit)).toBe(false)
})

test('a queue whose webhook never came is found by the next look at the forge', async () => {
  const h = await harness()
  await pulled(h)
  const commit = queued(h, homeSpec())
  h.forge.failNext('mergeQueue', new Error('the forge is down'))
  for (const state of [undefined, 'success']) {
    await sweep(h.app, { forges: true })
    await h.drain()
    expect(h.forge.checks.get(commit)?.state).toBe(state)
  }
})
