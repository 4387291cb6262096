import { expect, test } from 'vitest'
import { branchClosedToToken } from '../../src/forge/gitlab/setup.ts'
import type { Check } from '../../src/ports/forge.ts'
import { FILES, FULL, github, gitlab, type HostedFixture } from './forge-fixtures.ts'

/** A repository whose default branch only maintainers may merge to, with an open pull request. */
async function protectedRepository(fixture: HostedFixture) {
  const { sim, forge } = await fixture.start()
  await sim.createUser('ada')
  await sim.createRepo(FULL, FILES)
  await sim.grant(FULL, 'ada', 'write')
  await sim.protect(FULL, 'maintain')
  const pull = await sim.openPullRequest(FULL, { branch: 'change', files: { a: 'a' }, title: 'a', author: 'ada' })
  const repo = (await forge.repositories())[0]!
  const commit = (await forge.branchHead(repo, 'main'))!
  const check: Check = {
    name: 'slipway/x',
    commit,
    branch: 'main',
    state: 'failure',
    title: 'failed',
    summary: '',
    annotations: [],
  }
  return { sim, forge, repo, pull, check, [Symbol.asyncDispose]: () => sim.stop() }
}

test.each([github, gitlab])('$name refuses pushes and merges to a protected branch', async (fixture) => {
  await using site = await protectedRepository(fixture)
  const { sim, forge, repo, pull, check } = site
  await expect(forge.commitFiles(repo, 'main', check.commit, new Map([['b', 'b']]), 'b')).rejects.toThrow(/HTTP 4/)
  await expect(sim.merge(FULL, pull.number, 'ada')).rejects.toThrow('may not merge')
  await forge.upsertCheck(repo, undefined, check)
  expect(await sim.checks(FULL, check.commit)).toMatchObject([{ state: 'failure' }])
})

test("GitLab refuses a Developer's status on a protected branch and nothing else, and the cure works", async () => {
  await using site = await protectedRepository(gitlab)
  const { sim, forge, repo, pull, check } = site
  const credentials = await sim.credentials()
  if (credentials.kind !== 'gitlab') throw new Error('not GitLab')
  const access = { ...credentials, project: FULL }
  expect(await branchClosedToToken(access)).toBeUndefined()
  await sim.grant(FULL, credentials.username, 'write')

  expect(await branchClosedToToken(access)).toBe('main')
  await expect(forge.upsertCheck(repo, undefined, check)).rejects.toMatchObject({
    code: 'forge.forbidden',
    remedy: expect.stringContaining('Allowed to merge'),
    retry: 'never',
  })
  await forge.upsertCheck(repo, pull.number, { ...check, commit: pull.headSha })
  await forge.upsertComment(repo, pull.number, 'rollout-failed-home', 'failed')
  const { commit } = check
  await forge.deployment(repo, { environment: 'apps', commit, branch: 'main', state: 'failure', description: '' })
  expect(await sim.deployments(FULL)).toMatchObject([{ state: 'failed' }])

  await sim.protect(FULL, 'write')
  expect(await branchClosedToToken(access)).toBeUndefined()
  await forge.upsertCheck(repo, undefined, check)
  expect(await sim.checks(FULL, commit)).toMatchObject([{ state: 'failure' }])
})

test('GitHub refuses a comment on a locked conversation, and the cure works', async () => {
  await using site = await protectedRepository(github)
  const { sim, forge, repo, pull } = site
  const comment = () => forge.upsertComment(repo, pull.number, 'rollout-failed-home', 'failed')
  await sim.lock(FULL, pull.number, true)
  await expect(comment()).rejects.toMatchObject({ code: 'forge.forbidden', remedy: expect.stringContaining('Unlock') })
  await sim.lock(FULL, pull.number, false)
  await sim.setFaults({ timeoutAfterEffect: { calls: [1], match: 'POST /repos' } })
  await comment()
  expect(await sim.comments(FULL, pull.number)).toHaveLength(1)
})
