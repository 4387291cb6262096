import { afterAll, beforeAll, expect, test } from 'vitest'
import { scaledClock } from '../../../sim/clock.ts'
import type { SimForge } from '../../../sim/forge.ts'
import { simGitlab } from '../../../sim/gitlab/server.ts'
import { gitlabForge } from '../../../src/forge/gitlab/index.ts'
import type { Check, Forge, RepoInfo } from '../../../src/ports/forge.ts'

let sim: SimForge
let forge: Forge

beforeAll(async () => {
  // The pipeline is created after half a second: between the first and the second lookup.
  sim = await simGitlab({ seed: 1, clock: scaledClock(4) })
  const credentials = await sim.credentials()
  if (credentials.kind !== 'gitlab') throw new Error('not GitLab')
  const { url, token, webhookSecret } = credentials
  forge = gitlabForge({ url, token, webhookSecrets: [webhookSecret], sshKnownHosts: [sim.knownHosts.trim()] })
  await sim.createUser('ada')
})
afterAll(async () => sim[Symbol.asyncDispose]())

const SPEC = 'clusters/home/cluster.yaml'

async function repository(name: string, files: Readonly<Record<string, string>> = {}): Promise<RepoInfo> {
  await sim.createRepo(name, { [SPEC]: 'kind: Cluster\n', ...files })
  await sim.grant(name, 'ada', 'write')
  return (await forge.repositories()).find(({ fullName }) => fullName === name)!
}

const checkOf = (commit: string, state: Check['state'] = 'failure'): Check => ({
  name: 'slipway',
  commit,
  state,
  title: 'a title',
  summary: '',
  annotations: [],
})

/** The pipeline that GitLab's "Pipelines must succeed" setting checks. */
async function headPipeline(repo: RepoInfo, number: number): Promise<{ source: string; status: string } | null> {
  const credentials = await sim.credentials()
  if (credentials.kind !== 'gitlab') throw new Error('not GitLab')
  const answer = await fetch(`${credentials.url}/api/v4/projects/${repo.id}/merge_requests/${number}`, {
    headers: { 'private-token': credentials.token },
  })
  return ((await answer.json()) as { head_pipeline: { source: string; status: string } | null }).head_pipeline
}

test('a check counts for its merge request although another branch has the same commit', async () => {
  const repo = await repository('home/one')
  const open = (branch: string, files: Readonly<Record<string, string>>) =>
    sim.openPullRequest('home/one', { branch, files, title: branch, author: 'ada' })
  const { number, headSha } = await open('cluster', { [SPEC]: 'kind: Clister\n' })
  await forge.createBranch(repo, 'another', headSha)
  await forge.upsertCheck(repo, number, checkOf(headSha))
  expect(await headPipeline(repo, number)).toMatchObject({ source: 'external', status: 'failed' })
})

test('a check joins the pipeline that CI creates a moment later, and stays there', async () => {
  const repo = await repository('home/two', { '.gitlab-ci.yml': 'test: { script: [true] }\n' })
  const { number, headSha } = await sim.openPullRequest('home/two', {
    branch: 'cluster',
    files: { [SPEC]: 'kind: Clister\n' },
    title: 'cluster',
    author: 'ada',
  })
  await forge.upsertCheck(repo, number, checkOf(headSha))
  const joined = { source: 'merge_request_event', status: 'failed' }
  expect(await headPipeline(repo, number)).toMatchObject(joined)
  await forge.upsertCheck(repo, number, checkOf(headSha))
  expect((await sim.checks('home/two', headSha)).length).toBe(1)
})

test('reports a second pipeline for the same commit, and posts the check there too', async () => {
  const repo = await repository('home/four')
  const files = { [SPEC]: 'kind: Clister\n' }
  const { number, headSha } = await sim.openPullRequest('home/four', { branch: 'x', files, title: 'x', author: 'ada' })
  expect(await forge.headPipeline?.(repo, number)).toBeUndefined()
  await forge.upsertCheck(repo, number, checkOf(headSha))
  const first = await forge.headPipeline?.(repo, number)
  const credentials = await sim.credentials()
  if (credentials.kind !== 'gitlab') throw new Error('not GitLab')
  await fetch(`${credentials.url}/api/v4/projects/${repo.id}/merge_requests/${number}/pipelines`, {
    method: 'POST',
    headers: { 'private-token': credentials.token },
  })
  expect(await headPipeline(repo, number)).toMatchObject({ status: 'success' })
  expect([undefined, first]).not.toContain(await forge.headPipeline?.(repo, number))
  await forge.upsertCheck(repo, number, checkOf(headSha))
  expect(await headPipeline(repo, number)).toMatchObject({ source: 'merge_request_event', status: 'failed' })
})

test.each([
  [{ iid: 3 }, { kind: 'event', event: { kind: 'pull-changed', number: 3 } }],
  [null, { kind: 'ignored' }],
])('reads a pipeline webhook whose merge request is %j', async (merge, expected) => {
  const credentials = await sim.credentials()
  const headers = {
    'x-gitlab-event': 'Pipeline Hook',
    'x-gitlab-event-uuid': 'one',
    'x-gitlab-token': credentials.webhookSecret,
  }
  const payload = { object_attributes: { id: 31, iid: 9 }, merge_request: merge, project: { id: 7 } }
  expect(await forge.receive({ headers, body: new TextEncoder().encode(JSON.stringify(payload)) })).toMatchObject(
    expected,
  )
})

test('reports a problem on its line even if the merge request does not change that line', async () => {
  const lines = Array.from({ length: 30 }, (_, at) => `line: ${at + 1}`)
  const repo = await repository('home/three', { [SPEC]: `${lines.join('\n')}\n`, 'other.yaml': 'a: 1\n' })
  const { number, headSha } = await sim.openPullRequest('home/three', {
    branch: 'cluster',
    files: { [SPEC]: `${['new: 1', 'new: 2', ...lines].join('\n')}\n` },
    title: 'cluster',
    author: 'ada',
  })
  const problem = { code: 'spec.taken', what: 'taken', retry: 'never', column: 1 } as const
  const annotations = [
    { ...problem, file: SPEC, line: 2 },
    { ...problem, file: SPEC, line: 25 },
    { ...problem, file: 'other.yaml', line: 1 },
  ]
  await forge.upsertCheck(repo, number, { ...checkOf(headSha), annotations })
  const told = await sim.annotations('home/three', headSha)
  expect(told.map(({ path, line }) => `${path}:${line}`)).toEqual([`${SPEC}:2`, `${SPEC}:25`])
})
