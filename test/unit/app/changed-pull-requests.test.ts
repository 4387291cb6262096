import { expect, test, vi } from 'vitest'
import { keys, type PullRequestDocument } from '../../../src/app/state/documents.ts'
import { type Harness, harness } from './harness.ts'

async function planned(h: Harness, fork: boolean): Promise<number> {
  h.forge.push('change', { 'README.md': 'changed\n' })
  const number = h.forge.open('change', { fork })
  await h.hint({ kind: 'pull-changed', number })
  return number
}

const stateOf = async (h: Harness, number: number) =>
  (await h.app.store.get<PullRequestDocument>(keys.pull(h.forge.repo, number)))?.value.state

/** Closes a pull request without a webhook. */
async function close(h: Harness, number: number): Promise<void> {
  const pull = (await h.forge.pullRequest(h.forge.repo, number))!
  vi.spyOn(h.forge, 'pullRequest').mockResolvedValue({ ...pull, state: 'closed' })
  vi.spyOn(h.forge, 'openPullRequests').mockResolvedValue([])
}

test.each([
  { name: 'one that no poll has seen', fork: false, polled: false },
  { name: 'one from a fork', fork: true, polled: true },
])('a poll notices a closed pull request without reading all stored ones: $name', async ({ fork, polled }) => {
  const h = await harness()
  await h.catchUp()
  const number = await planned(h, fork)
  const list = vi.spyOn(h.store, 'list')
  if (polled) await h.catchUp()
  await close(h, number)
  await h.catchUp()
  expect(await stateOf(h, number)).toBe('closed')
  expect(list.mock.calls.map(([prefix]) => prefix)).not.toContain(keys.pulls(h.forge.repo))
})

test('the daily scan notices a pull request from a fork that was opened and closed between two polls', async () => {
  const h = await harness()
  await h.catchUp()
  const number = await planned(h, true)
  await close(h, number)
  h.advance(24 * 3_600_000)
  await h.catchUp()
  expect(await stateOf(h, number)).toBe('closed')
})
