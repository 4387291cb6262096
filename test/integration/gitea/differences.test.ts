import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import type { SimPullRequest } from '../../../sim/forge.ts'
import { plainText } from '../../../src/core/report/escape.ts'
import type { Check, Forge, RepoInfo, WebhookRequest } from '../../../src/ports/forge.ts'
import { newSshKey } from '../../../src/secrets/ssh-key.ts'
import { type GiteaDriver, giteaDriver, QUEUE_WAIT, WEBHOOK_SECRET } from './driver.ts'
import { asForgejo } from './forgejo-proxy.ts'

// Where Gitea's API looks like GitHub's and behaves differently.

const FULL = 'home/lab'
const EPOCH = '2000-01-01T00:00:00.000Z'
const MANY = Object.fromEntries(Array.from({ length: 35 }, (_, i) => [`many/${i}.yaml`, `n: ${i}\n`]))
/** The server's limit for lists, far below what the adapter asks for. */
const PAGE = 3

let gitea: GiteaDriver
let forge: Forge
let repo: RepoInfo
/** An open pull request by ada. */
let pull: SimPullRequest

const as = <T>(login: string, method: string, path: string, body?: unknown): Promise<T> =>
  gitea.server.api<T>(gitea.user(login), method, `/repos/${FULL}${path}`, body)
const open = (branch: string): Promise<SimPullRequest> =>
  gitea.openPullRequest(FULL, { branch, files: { [`${branch}.txt`]: 'x\n' }, title: branch, author: 'ada' })
const check = (commit: string, state: Check['state']): Check => ({
  name: 'slipway',
  commit,
  state,
  title: 'a title',
  summary: '',
  annotations: [],
})

beforeAll(async () => {
  gitea = await giteaDriver({ settings: { api: { MAX_RESPONSE_ITEMS: PAGE, DEFAULT_GIT_TREES_PER_PAGE: 20 } } })
  for (const login of ['ada', 'grace', 'rob']) await gitea.createUser(login)
  await gitea.createRepo(FULL, { 'README.md': '# lab\n', ...MANY })
  await gitea.grant(FULL, 'ada', 'write')
  await gitea.grant(FULL, 'grace', 'write')
  await gitea.grant(FULL, 'rob', 'read')
  forge = gitea.connect()
  repo = (await forge.repositories())[0]!
  pull = await open('first')
})
afterAll(() => gitea?.[Symbol.asyncDispose]())

describe('pull requests', () => {
  test('one that a reader opens through AGit is a fork', async () => {
    using clone = await gitea.clone(FULL, 'rob')
    await clone.checkout('main')
    const head = await clone.commit({ 'README.md': '# by a reader\n' })
    await clone.git('push', 'origin', 'HEAD:refs/for/main', '-o', 'topic=first')
    const listed = (await forge.openPullRequests(repo)).find(({ author }) => author === 'rob')!
    expect(await as('ada', 'GET', `/pulls/${listed.number}`)).toMatchObject({ head: { repo_id: Number(repo.id) } })
    expect(listed).toMatchObject({ fork: true, head })
    expect(await forge.pullRequest(repo, listed.number)).toMatchObject({ fork: true, head })
  })

  test('a merged one keeps its base and head when its branch moves on or is deleted', async () => {
    const baseCommit = await forge.branchHead(repo, 'main')
    const { number, headSha: head } = await open('merged')
    await gitea.merge(FULL, number, 'ada')
    const expected = { state: 'merged', baseCommit, head, headBranch: 'merged', fork: false }
    await gitea.commit(FULL, { branch: 'merged', author: 'ada', files: { later: 'x' } })
    expect((await gitea.pull(FULL, number)).headSha).not.toBe(head)
    expect(await forge.pullRequest(repo, number)).toMatchObject(expected)
    await as('ada', 'DELETE', '/branches/merged')
    expect(await forge.pullRequest(repo, number)).toMatchObject(expected)
  })

  test('an idle poll reads no closed one', async () => {
    const responses: unknown[] = []
    const counted = gitea.connect({
      async fetch(...request) {
        const response = await fetch(...request)
        responses.push(await response.clone().json())
        return response
      },
    })
    const since = new Date(Date.now() + 60_000).toISOString()
    vi.useFakeTimers({ toFake: ['Date'] })
    using _ = { [Symbol.dispose]: () => void vi.useRealTimers() }
    await counted.repository(repo)
    await counted.openPullRequests(repo)
    await counted.mergedSince(repo, since)
    await counted.commentsSince(repo, since)
    await counted.branchHead(repo, 'main')
    expect(responses).toMatchObject([{}, [{ state: 'open' }, { state: 'open' }], [], [], {}])
    expect(await forge.mergedSince(repo, EPOCH)).toHaveLength(1)
  })

  // A merge just after a push sometimes stores the head as `merge_base`. A merge outside Gitea always does.
  test.for(['--no-ff', '--ff-only'])('the head is not the base after a merge with %s', async (style) => {
    await as('root', 'PATCH', '', { has_pull_requests: true, allow_manual_merge: true, autodetect_manual_merge: false })
    const base = await forge.branchHead(repo, 'main')
    const branch = `local${style}`
    using clone = await gitea.clone(FULL, 'ada')
    await clone.checkout('main')
    const head = await clone.commit({ [branch]: 'x\n' })
    await clone.checkout('main')
    await clone.git('merge', style, '--message', 'Merge', head)
    const mergeCommit = await clone.git('rev-parse', 'HEAD')
    await clone.git('push', 'origin', `${head}:refs/heads/${branch}`, 'HEAD:refs/heads/main')
    const { number } = await as<{ number: number }>('ada', 'POST', '/pulls', {
      title: branch,
      base: 'main',
      head: branch,
    })
    await as('ada', 'POST', `/pulls/${number}/merge`, { Do: 'manually-merged', MergeCommitID: mergeCommit })
    expect(await as('ada', 'GET', `/pulls/${number}`)).toMatchObject({ merge_base: head })

    const merged = await forge.pullRequest(repo, number)
    expect(merged).toMatchObject({ state: 'merged', head, mergeCommit })
    expect(merged?.baseCommit).toBe(style === '--no-ff' ? base : undefined)
  })
})

describe('statuses', () => {
  test('a check that needs action blocks the merge', async () => {
    const { number, headSha } = await open('blocked')
    const rule = { rule_name: 'main', enable_status_check: true, status_check_contexts: ['slipway'] }
    await as('root', 'POST', '/branch_protections', rule)
    await forge.upsertCheck(repo, number, check(headSha, 'action-required'))
    await vi.waitFor(
      () => expect(as('ada', 'POST', `/pulls/${number}/merge`, { Do: 'merge' })).rejects.toThrow(/status checks/),
      QUEUE_WAIT,
    )
    await forge.upsertCheck(repo, number, check(headSha, 'success'))
    expect(await gitea.merge(FULL, number, 'ada')).toMatchObject({ state: 'merged' })
    await as('root', 'DELETE', '/branch_protections/main')
  })

  test("a writer's status under Slipway's name is replaced, and an unchanged one is not repeated", async () => {
    const creators = async () =>
      (await as<{ creator: { login: string } }[]>('ada', 'GET', `/statuses/${pull.headSha}?sort=highestindex`)).map(
        ({ creator }) => creator.login,
      )
    await as('ada', 'POST', `/statuses/${pull.headSha}`, {
      context: 'slipway',
      state: 'success',
      description: 'a title',
    })
    for (let i = 0; i < 2; i++) await forge.upsertCheck(repo, pull.number, check(pull.headSha, 'success'))
    expect((await creators()).toSorted()).toEqual(['ada', 'slipway'])
  })
})

describe('responses that are cut', () => {
  test('a list continues after a short page', async () => {
    const ids: string[] = []
    for (let i = 0; i <= PAGE; i++) {
      ids.push(String((await gitea.comment(FULL, pull.number, 'rob', `comment ${i}`)).id))
      await forge.registerDeployKey(repo, 'same title', (await newSshKey('key')).publicKey)
    }
    const issue = await as<{ number: number }>('rob', 'POST', '/issues', { title: 'not a pull request' })
    await gitea.comment(FULL, issue.number, 'ada', '/slipway apply')
    expect((await forge.commentsSince(repo, EPOCH)).map(({ id }) => id)).toEqual(ids)
    expect((await forge.deployKeys(repo)).map(({ title, readOnly }) => [title, readOnly])).toEqual(
      ['same title', 'same title (2)', 'same title (3)', 'same title (4)'].map((title) => [title, true]),
    )
  })

  test.each([
    ['Gitea', fetch],
    ['a version without batches', asForgejo({ batchesBlobs: false })],
  ])('every file is read on %s', async (_, send) => {
    const paths = Object.keys(MANY)
    expect(await as('ada', 'POST', '/file-contents?ref=main', { files: paths })).toHaveLength(30)
    const fresh = gitea.connect({ fetch: send })
    expect([...(await fresh.listFiles(repo, pull.headSha, 'many/')).keys()]).toEqual(paths.toSorted())
    expect(Object.fromEntries(await fresh.readFiles(repo, pull.headSha, paths))).toEqual(MANY)
  })
})

describe('commits', () => {
  test("the merge base is Git's, also for unrelated commits and after merges of the base", async () => {
    using clone = await gitea.clone(FULL, 'ada')
    const unrelated = await clone.commit({ alone: 'x' })
    await clone.checkout('main')
    const start = await clone.git('rev-parse', 'HEAD')
    const older = await clone.commit({ base: '1' })
    const newer = await clone.commit({ base: '2' })
    const base = await clone.commit({ base: '3' })
    await clone.git('checkout', start)
    const forked = await clone.commit({ topic: '1' })
    for (const merged of [older, newer]) await clone.git('merge', '--no-edit', merged)
    const head = await clone.commit({ topic: '2' })
    await clone.git('push', 'origin', ...[unrelated, base, head].map((sha, i) => `${sha}:refs/heads/graph-${i}`))

    expect(await forge.mergeBase(repo, base, unrelated)).toBeUndefined()
    expect(await forge.mergeBase(repo, unrelated, older)).toBeUndefined()
    expect(await forge.mergeBase(repo, base, 'f'.repeat(40))).toBeUndefined()
    for (const a of [base, head, forked, older])
      for (const b of [base, head]) expect(await forge.mergeBase(repo, a, b)).toBe(await clone.git('merge-base', a, b))
  })

  test.each([
    ['the same file', 'README.md', "# ada's\n"],
    ['another file', 'other.md', '# by Slipway\n'],
  ])('a push of %s just before the commit is kept and reported', async (_, path, readme) => {
    const branch = `race/${path}#1`
    await forge.createBranch(repo, branch, pull.headSha)
    const racing = gitea.connect({
      async fetch(url, init) {
        if ((url as string).endsWith('/contents'))
          await gitea.commit(FULL, { branch, author: 'ada', files: { [path]: "# ada's\n" } })
        return fetch(url, init)
      },
    })
    const files = new Map([
      ['README.md', '# by Slipway\n'],
      ['empty', ''],
    ])
    expect(await racing.commitFiles(repo, branch, pull.headSha, files, 'Render')).toBeUndefined()
    const head = (await forge.branchHead(repo, branch))!
    expect(Object.fromEntries(await forge.readFiles(repo, head, ['README.md', path]))).toEqual({
      'README.md': readme,
      [path]: "# ada's\n",
    })
  })
})

describe.each([
  ['Gitea', fetch],
  ["Forgejo's feed", asForgejo()],
])('commands on %s', (_, send) => {
  /** Every edit looks as if it were made in the second of the comment, which a test cannot arrange reliably. */
  const withoutEditTimes: typeof fetch = async (url, init) => {
    const response = await send(url, init)
    if (!(url as string).includes('/issues/comments')) return response
    const text = (await response.text()).replace(
      /"created_at":("[^"]+"),"updated_at":"[^"]+"/g,
      '"created_at":$1,"updated_at":$1',
    )
    return new Response(text, response)
  }
  async function isEdited({ id, createdAt }: { id: number; createdAt: string }): Promise<boolean | undefined> {
    const reader = gitea.connect({ fetch: withoutEditTimes })
    const listed = (await reader.commentsSince(repo, createdAt)).find((comment) => comment.id === String(id))
    expect(await reader.comment(repo, pull.number, String(id))).toEqual(listed)
    return listed?.edited
  }
  const write = (body: string) => gitea.comment(FULL, pull.number, 'ada', body)

  test('count if the author wrote them, also before a long explanation or much other activity', async () => {
    const first = await write('/slipway apply')
    expect(await isEdited(await write(`/slipway apply home\r\n\r\n${'Because. '.repeat(40)}`))).toBe(false)
    for (let i = 0; i < PAGE; i++) await write('chatter')
    expect(await isEdited(first)).toBe(false)
    expect(await forge.comment(repo, pull.number + 1, String(first.id))).toBeUndefined()
  })

  test.each([
    ['replaced the text', 'Looks risky', '/slipway destroy home'],
    ['added a command', '/slipway plan', '/slipway plan\n/slipway destroy home'],
    ['removed an argument', '/slipway apply home', '/slipway apply'],
    ['added a command beyond what the feed keeps', 'word '.repeat(60), `${'word '.repeat(60)}\n/slipway apply`],
  ])('do not count if another writer %s within the same second', async (_what, original, changed) => {
    const edited = await gitea.editComment(FULL, (await write(original)).id, 'grace', changed)
    expect(edited).toMatchObject({ author: 'ada', body: changed })
    expect(await isEdited(edited)).toBe(true)
  })
})

test('a command does not count if its author hides their activity', async () => {
  await gitea.server.api(gitea.user('grace'), 'PATCH', '/user/settings', { hide_activity: true })
  const { id } = await gitea.comment(FULL, pull.number, 'grace', '/slipway apply')
  expect(await forge.comment(repo, pull.number, String(id))).toMatchObject({ edited: true })
})

test("a user's text stays text in a comment", async () => {
  const texts = [
    '@ada #1 !1 home/lab#1',
    '[[page]] [[a|https://example.com/a.png]] [a](b)',
    '$x$ \\(x\\) <b>a</b> *a*',
    'www.example.com',
  ]
  for (const text of texts) {
    const request = { Mode: 'comment', Text: plainText(text), Context: `/${FULL}` }
    expect.soft(await as<string>('ada', 'POST', '/markup', request)).toMatch(/^<p[^>]*>[^<]+<\/p>\s*$/)
  }
})

test('webhooks are verified and parsed, and an edit is no event', async () => {
  const received: WebhookRequest[] = []
  await using receiver = createServer((request, response) => {
    void buffer(request).then((body) => {
      received.push({ headers: request.headers as Record<string, string>, body })
      response.setHeader('connection', 'close').end()
    })
  }).listen(0, '127.0.0.1')
  await once(receiver, 'listening')
  await gitea.setWebhook(`http://127.0.0.1:${(receiver.address() as AddressInfo).port}/`, WEBHOOK_SECRET)
  const { number, headSha } = await gitea.pushToPullRequest(FULL, pull.number, { author: 'ada', files: { a: 'b' } })
  const { id } = await gitea.comment(FULL, number, 'ada', 'one')
  await gitea.editComment(FULL, id, 'grace', 'two')
  const events = async () =>
    (await Promise.all(received.map((request) => forge.receive(request)))).flatMap((outcome) =>
      outcome.kind === 'event' ? [outcome.event] : [],
    )
  const expected = [
    { kind: 'branch-pushed', repo: { forge: 'gitea', id: repo.id }, branch: 'first', commit: headSha },
    { kind: 'comment-added', number, commentId: String(id) },
    { kind: 'pull-changed', number },
  ]
  for (const event of expected) await expect.poll(events).toContainEqual(expect.objectContaining(event))
  await expect
    .poll(() => received.some(({ body }) => /"action": ?"edited"/.test(Buffer.from(body).toString())))
    .toBe(true)
  expect((await events()).filter(({ kind }) => kind === 'comment-added')).toHaveLength(1)

  const { headers, body } = received[0]!
  const kindFor = async (webhookSecrets: string[], request = { headers, body }) =>
    (await gitea.connect({ webhookSecrets }).receive(request)).kind
  expect(await kindFor(['new', WEBHOOK_SECRET])).not.toBe('refused')
  expect(await kindFor(['other', ''])).toBe('refused')
  expect(await kindFor([WEBHOOK_SECRET], { headers, body: body.subarray(1) })).toBe('refused')
  expect(await kindFor([WEBHOOK_SECRET], { headers: { ...headers, 'x-gitea-signature': '' }, body })).toBe('refused')
})

test("a user's SSH key cannot become a deploy key, and a writable deploy key is reported", async () => {
  const [own, writable] = [(await newSshKey('own')).publicKey, (await newSshKey('writable')).publicKey]
  await gitea.server.api(gitea.user('ada'), 'POST', '/user/keys', { title: 'laptop', key: own })
  await as('root', 'POST', '/keys', { title: 'by default', key: writable })
  await expect(forge.registerDeployKey(repo, 'a', own)).rejects.toMatchObject({ code: 'forge.deploy-key-elsewhere' })
  await expect(forge.registerDeployKey(repo, 'b', writable)).rejects.toMatchObject({
    code: 'forge.deploy-key-writable',
  })
})

test('a renamed repository is followed, also when another takes its name', async () => {
  const other = gitea.connect()
  for (const adapter of [forge, other]) await adapter.repository(repo)
  await as('root', 'PATCH', '', { name: 'renamed' })
  await forge.upsertCheck(repo, undefined, check(pull.headSha, 'pending'))
  expect(await gitea.checks('home/renamed', pull.headSha)).toMatchObject([{ state: 'running' }])
  await gitea.createRepo(FULL, { 'README.md': '# another\n' })
  await gitea.grant(FULL, 'rob', 'admin')
  expect(await other.permission(repo, 'rob')).toMatchObject({ level: 'read' })
})
