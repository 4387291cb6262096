import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import { webServer, type WebServer } from '../../sim/git/web-server.ts'
import { createPki } from '../../sim/proxmox/pki.ts'
import { gitlabForge } from '../../src/forge/gitlab/index.ts'
import type { Forge } from '../../src/ports/forge.ts'

/** The stub GitLab's responses. Every request is recorded. */
let answer: (url: URL) => Response
let asked: string[] = []
let server: WebServer
let forge: Forge
const repo = { forge: 'gitlab', id: '7' } as const
const COMMIT = 'c'.repeat(40)

beforeAll(async () => {
  server = await webServer((request) => {
    const url = new URL(request.url)
    asked.push(`${request.method} ${url.pathname}${url.search}`)
    return answer(url)
  })
})
function connect(): Forge {
  return gitlabForge({
    url: `http://127.0.0.1:${server.port}`,
    token: 'glpat-for-tests',
    webhookSecrets: ['for tests'],
  })
}
beforeEach(() => {
  forge = connect()
  asked = []
})
afterAll(() => server[Symbol.asyncDispose]())

const busy = () =>
  Response.json({ message: '429 Too Many Requests' }, { status: 429, headers: { 'retry-after': '17' } })

test('sends a rate-limited request once and reports Retry-After', async () => {
  answer = busy
  await expect(forge.branchHead(repo, 'main')).rejects.toMatchObject({
    code: 'forge.rate-limited',
    what: expect.stringContaining('HTTP 429, 429 Too Many Requests'),
    remedy: expect.stringContaining('after 17 s'),
    retry: 'later',
  })
  expect(asked.length).toBe(1)
})

test('never repeats a write blindly after an error', async () => {
  answer = (url) => {
    if (url.pathname.endsWith('/user')) return Response.json({ id: 1, username: 'slipway' })
    return busy()
  }
  await expect(forge.createBranch(repo, 'slipway/x', COMMIT)).rejects.toMatchObject({ code: 'forge.rate-limited' })
  answer = (url) =>
    url.pathname.endsWith('/branches')
      ? new Response('<h1>502 Bad Gateway</h1>', { status: 502, headers: { 'content-type': 'text/html' } })
      : Response.json({ message: '404 Branch Not Found' }, { status: 404 })
  asked = []
  forge = connect()
  await expect(forge.createBranch(repo, 'slipway/x', COMMIT)).rejects.toMatchObject({
    code: 'forge.unavailable',
    what: expect.stringContaining('HTTP 502'),
  })
  // Lookup, write, lookup to see whether it succeeded, second write.
  expect(asked.map((request) => request.split(' ')[0])).toEqual(['GET', 'POST', 'GET', 'POST'])
})

const MERGE = {
  iid: 3,
  title: 'x',
  state: 'opened',
  source_branch: 'x',
  target_branch: 'main',
  source_project_id: 7,
  target_project_id: 7,
  web_url: 'http://gitlab.test/x',
}

const NO_FILES = { data: { projects: { nodes: [{ repository: { blobs: { nodes: [] } } }] } } }

test('waits with a check until the merge request knows the new commit', async () => {
  let looks = 0
  answer = ({ pathname }) => {
    if (pathname.endsWith('/merge_requests/3'))
      return Response.json({ ...MERGE, sha: ++looks === 1 ? 'b'.repeat(40) : COMMIT })
    if (pathname.endsWith('/graphql')) return Response.json(NO_FILES)
    return Response.json(pathname.endsWith('/user') ? { id: 1, username: 'slipway' } : [])
  }
  const check = { name: 'slipway', commit: COMMIT, title: '', summary: '', annotations: [], state: 'success' } as const
  await forge.upsertCheck(repo, 3, check)
  const first = asked.find((request) => request.startsWith('POST /api/v4'))
  expect(first).toBe(`POST /api/v4/projects/7/statuses/${COMMIT}`)
  expect(looks).toBe(2)
})

test.each([
  ['its own branch', 7, '12'],
  ['a fork, where it never becomes the head pipeline', 8, undefined],
])('reports the pipeline that a check creates for a merge request from %s', async (_, project, expected) => {
  answer = ({ pathname }) => {
    if (pathname.endsWith('/merge_requests/3'))
      return Response.json({ ...MERGE, sha: COMMIT, source_project_id: project })
    if (pathname.endsWith('/graphql')) return Response.json(NO_FILES)
    if (pathname.includes('/statuses/')) return Response.json({ pipeline_id: 12 })
    return Response.json(pathname.endsWith('/user') ? { id: 1, username: 'slipway' } : [])
  }
  const check = { name: 'slipway', commit: COMMIT, title: '', summary: '', annotations: [], state: 'failure' } as const
  expect(await forge.upsertCheck(repo, 3, check)).toBe(expected)
})

test('posts the check to the merged results pipeline', async () => {
  const merged = 'd'.repeat(40)
  const pipeline = { id: 9, project_id: 7, sha: merged, ref: 'refs/merge-requests/3/merge' }
  const merge = { ...MERGE, sha: COMMIT, head_pipeline: pipeline }
  answer = ({ pathname }) => {
    if (pathname.endsWith('/merge_requests/3')) return Response.json(merge)
    if (pathname.endsWith(`/commits/${merged}`)) return Response.json({ id: merged, parent_ids: ['e', COMMIT] })
    return Response.json(pathname.endsWith('/user') ? { id: 1, username: 'slipway' } : [])
  }
  const check = { name: 'slipway', commit: COMMIT, title: '', summary: '', annotations: [], state: 'success' } as const
  await forge.upsertCheck(repo, 3, check)
  expect(asked.filter((request) => request.startsWith('POST'))).toEqual([`POST /api/v4/projects/7/statuses/${merged}`])
})

test('treats a conflict with a concurrent status update as transient', async () => {
  answer = ({ pathname }) =>
    pathname.includes('/statuses/')
      ? Response.json({ message: '409 Conflict' }, { status: 409 })
      : Response.json(pathname.endsWith('/statuses') ? [] : { id: 1, username: 'slipway' })
  const check = { name: 'slipway', commit: COMMIT, title: '', summary: '', annotations: [], state: 'success' } as const
  await expect(forge.upsertCheck(repo, undefined, check)).rejects.toMatchObject({ retry: 'later' })
})

test('explains an inaccessible project in GitLab’s terms', async () => {
  answer = () => Response.json({ message: '404 Project Not Found' }, { status: 404 })
  await expect(forge.repository(repo)).rejects.toMatchObject({
    remedy: expect.stringContaining('member of this project'),
  })
})

test('does not take the empty listing of an inaccessible project for missing files', async () => {
  answer = ({ pathname }) =>
    pathname.endsWith('/graphql')
      ? Response.json({ data: { projects: { nodes: [] } } })
      : Response.json({ message: '404 Project Not Found' }, { status: 404 })
  expect((await forge.listFiles(repo, COMMIT, '')).size).toBe(0)
  await expect(forge.readFiles(repo, COMMIT, ['slipway.policy.yaml'])).rejects.toMatchObject({
    code: 'forge.not-found',
  })
})

test('reports an expired token', async () => {
  const said = { error: 'invalid_token', error_description: 'Token is expired. Renew it.' }
  answer = () => Response.json(said, { status: 401 })
  await expect(forge.branchHead(repo, 'main')).rejects.toMatchObject({
    code: 'forge.unauthorized',
    what: expect.stringContaining('Token is expired'),
  })
})

test('encodes parameter names and lists as GitLab expects', async () => {
  answer = () => Response.json({ id: COMMIT })
  await forge.mergeBase(repo, 'a/b', 'c&d')
  expect(asked).toEqual(['GET /api/v4/projects/7/repository/merge_base?refs%5B%5D=a%2Fb&refs%5B%5D=c%26d'])
})

test('rejects a truncated directory listing', async () => {
  const entries = (page: number, count: number) =>
    Array.from({ length: count }, (_, i) => ({
      id: 'a'.repeat(40),
      path: `clusters/${page}-${i}`,
      type: 'blob',
      mode: '100644',
    }))
  const pages = (last: number, lastCount: number) => (url: URL) => {
    const page = Number(url.searchParams.get('page_token') ?? 1)
    const next = new URL(url)
    next.searchParams.set('page_token', String(page + 1))
    const headers = page === last ? {} : { link: `<${next.href}>; rel="next"` }
    return Response.json(entries(page, page === last ? lastCount : 100), { headers })
  }
  answer = pages(100, 99)
  expect((await forge.listFiles(repo, COMMIT, 'clusters/')).size).toBe(9_999)
  answer = pages(101, 1)
  await expect(forge.listFiles(repo, 'd'.repeat(40), 'clusters/')).rejects.toMatchObject({
    code: 'forge.tree-too-large',
    retry: 'never',
  })
})

test('treats service accounts as bots and gives blocked users no permission', async () => {
  const users: Readonly<Record<string, object>> = {
    ada: { id: 2, username: 'ada', state: 'active' },
    deployer: { id: 3, username: 'deployer', state: 'active' },
    gone: { id: 4, username: 'gone', state: 'blocked' },
  }
  answer = ({ pathname, searchParams }) => {
    if (pathname.endsWith('/user')) return Response.json({ id: 1, username: 'slipway' })
    // Only the single-user endpoint reports whether a user is a bot.
    if (pathname.endsWith('/users')) return Response.json([users[searchParams.get('username') ?? '']])
    if (pathname.includes('/members/all/')) return Response.json({ access_level: 40 })
    return Response.json({ bot: pathname.endsWith('/users/3') })
  }
  expect(await forge.permission(repo, 'ada')).toEqual({
    login: 'ada',
    userId: expect.stringMatching(/^\d+$/),
    level: 'admin',
    bot: false,
  })
  expect(await forge.permission(repo, 'deployer')).toMatchObject({ bot: true })
  expect(await forge.permission(repo, 'gone')).toMatchObject({ level: 'none' })
})

test('reports an untrusted certificate with a remedy instead of retrying', async () => {
  const pki = await createPki(['gitlab.test'], ['127.0.0.1'])
  const own = createServer({ key: pki.keyPem, cert: pki.certPem })
  await new Promise<void>((resolve) => own.listen(0, '127.0.0.1', resolve))
  const { port } = own.address() as AddressInfo
  const there = gitlabForge({
    url: `https://127.0.0.1:${port}`,
    token: 'glpat-for-tests',
    webhookSecrets: ['for tests'],
  })
  await expect(there.branchHead(repo, 'main')).rejects.toMatchObject({
    code: 'forge.certificate',
    remedy: expect.stringContaining('NODE_EXTRA_CA_CERTS'),
    retry: 'later',
  })
  await new Promise((resolve) => own.close(resolve))
  await expect(there.branchHead(repo, 'main')).rejects.toMatchObject({ what: expect.stringContaining('ECONNREFUSED') })
})
