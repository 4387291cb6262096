import { expect, test } from 'vitest'
import { enrolled, factsWithStrays } from './fake-runner.ts'
import { type Harness, harness, homeSpec } from './harness.ts'
import { jobOf, lastReply, merged, openAndPlan } from './scenario.ts'

const POLICY = 'slipway.policy.yaml'
const policy = (spec: string): string => `apiVersion: slipway.dev/v1alpha1\nkind: Policy\nspec:\n${spec}\n`
const LOOSE = policy('  destroy: { approvals: 1, coolingOff: 0s }')

/** A cluster with a machine that is no longer in the spec, so every plan destroys it. */
async function withStray(): Promise<Harness> {
  const h = await harness()
  const runner = await enrolled(h)
  for (const person of ['grace', 'mallory']) h.forge.people.set(person, 'write')
  h.forge.push('main', { [POLICY]: policy('  apply: { people: [ada, grace] }') })
  await merged(h)
  const stray = { connection: 'lab', node: 'pve1', vmid: 499, name: 'w-9', disks: [{ volume: 'v', sizeGiB: 40 }] }
  await runner.facts(factsWithStrays([stray]))
  await h.drain()
  return h
}

async function say(h: Harness, number: number, who: string): Promise<void> {
  const commentId = h.forge.say(number, who, '/slipway apply')
  await h.hint({ kind: 'comment-added', number, commentId })
}

test('a pull request that loosens the policy is flagged and must satisfy the previous one', async () => {
  const h = await withStray()
  h.forge.push('loose', { [POLICY]: LOOSE })
  const number = await openAndPlan(h, { spec: homeSpec(['w-1', 'w-2']), branch: 'loose' })
  const comment = h.forge.comments.get(`${number}/plan`)
  expect(comment).toContain('### This pull request changes the policy')
  expect(comment).toContain('- `destroy.approvals`: `2` → `1`')
  expect(comment).toContain('- `apply.people`: `["ada","grace"]` → `[]`')

  const commit = h.forge.merge(number)
  await h.hint({ kind: 'branch-pushed', branch: 'main', commit })
  await h.hint({ kind: 'pull-changed', number })
  await say(h, number, 'mallory')
  expect(lastReply(h, number)).toContain('does not allow `mallory` to run that command')
  await say(h, number, 'ada')
  expect(await jobOf(h)).toMatchObject({
    state: 'waiting',
    why: { code: 'policy.approvals', what: expect.stringContaining('under the policy from before this merge') },
  })
  await say(h, number, 'grace')
  expect(await jobOf(h)).toMatchObject({ state: 'waiting', why: { code: 'policy.cooling-off' } })
})

test('a policy merged on its own applies to waiting and future jobs', async () => {
  const h = await withStray()
  h.forge.push('loose', { [POLICY]: LOOSE })
  const number = h.forge.open('loose')
  await h.hint({ kind: 'pull-changed', number })
  expect(h.forge.comments.get(`${number}/plan`)).toContain('### This pull request changes the policy')
  h.forge.merge(number)
  await h.hint({ kind: 'pull-changed', number })
  await say(h, 1, 'mallory')
  expect(await jobOf(h)).toMatchObject({ state: 'queued' })
})

test('a pull request that only predates the policy does not change it', async () => {
  const h = await withStray()
  h.forge.push('more', {})
  h.forge.push('main', { [POLICY]: LOOSE })
  const number = await openAndPlan(h, { spec: homeSpec(['w-1', 'w-2']), branch: 'more' })
  expect(h.forge.comments.get(`${number}/plan`)).not.toContain('policy')
})

test("a repository's first policy is a note if it comes with the first cluster, and a change otherwise", async () => {
  const h = await harness()
  h.forge.push('first', { [POLICY]: LOOSE })
  const first = h.forge.comments.get(`${await openAndPlan(h, { branch: 'first' })}/plan`)
  expect(first).toMatch(
    /^### `home`: a new cluster.*The new policy has the defaults, except for `destroy.approvals: 1`/s,
  )
  expect(first).not.toContain('changes the policy')

  await merged(h)
  h.forge.push('second', {
    [POLICY]: LOOSE,
    'clusters/lab/cluster.yaml': homeSpec(['v-1'], 'lab').replaceAll('10.4.0.', '10.5.0.').replaceAll('id: 4', 'id: 5'),
  })
  const number = h.forge.open('second')
  await h.hint({ kind: 'pull-changed', number })
  expect(h.forge.comments.get(`${number}/plan`)).toMatch(
    /^### This pull request changes the policy.*`lab`: a new cluster/s,
  )
})

test('a policy that replaces another is a change, also with the first cluster', async () => {
  const h = await harness()
  h.forge.push('main', { [POLICY]: policy('  apply: { people: [ada] }') })
  h.forge.push('first', { [POLICY]: LOOSE })
  expect(h.forge.comments.get(`${await openAndPlan(h, { branch: 'first' })}/plan`)).toContain('changes the policy')
})
