import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import {
  checkGiteaToken,
  ensureGiteaWebhook,
  giteaBranchProtection,
  inspectGitea,
} from '../../../src/forge/gitea/setup.ts'
import { BOT_SCOPES } from '../../support/gitea-server.ts'
import { type GiteaDriver, giteaDriver } from './driver.ts'

const OWN = 'ada/lab'
const SHARED = 'home/lab'

let gitea: GiteaDriver
/** The token of a bot that has write access only. */
let writerToken: string
const root = <T>(method: string, path: string, body?: unknown): Promise<T> =>
  gitea.server.api<T>(gitea.server.admin, method, path, body)
const access = (token = gitea.bot.token, repository = OWN) => ({ url: gitea.server.url, token, repository })

async function addTeam(login: string, mode: string): Promise<void> {
  const units = { 'repo.code': mode, 'repo.pulls': mode, 'repo.issues': mode }
  const team = { name: `${mode}rs`, permission: mode, units_map: units, includes_all_repositories: true }
  const { id } = await root<{ id: number }>('POST', '/orgs/home/teams', team)
  await root('PUT', `/teams/${id}/members/${login}`)
}

async function levels(token: string, fullName: string): Promise<string[]> {
  const forge = gitea.connect({ token })
  const repo = (await forge.repositories()).find((found) => found.fullName === fullName)!
  const found = await Promise.all(['ada', 'Grace', 'rob', 'nobody', '..'].map((login) => forge.permission(repo, login)))
  return found.map(({ level }) => level)
}

beforeAll(async () => {
  gitea = await giteaDriver()
  for (const login of ['ada', 'grace', 'rob']) await gitea.createUser(login)
  writerToken = (await gitea.server.createUser('writer', BOT_SCOPES)).token
  for (const name of [OWN, SHARED]) {
    await gitea.createRepo(name, { 'README.md': '# lab\n' })
    await gitea.grant(name, 'writer', 'write')
  }
  await gitea.grant(OWN, 'grace', 'write')
  await gitea.grant(OWN, 'rob', 'read')
  await addTeam('grace', 'write')
})
afterAll(() => gitea?.[Symbol.asyncDispose]())

describe('permissions', () => {
  test("of a user's repository are read with admin or with write access", async () => {
    expect(await levels(gitea.bot.token, OWN)).toEqual(['admin', 'write', 'read', 'none', 'none'])
    expect(await levels(writerToken, OWN)).toEqual(['admin', 'write', 'none', 'none', 'none'])
  })

  test('include teams until one can only read; then only collaborators count', async () => {
    for (const token of [gitea.bot.token, writerToken])
      expect(await levels(token, SHARED)).toEqual(['none', 'write', 'none', 'none', 'none'])
    await addTeam('rob', 'read')
    expect(await root('GET', `/repos/${SHARED}/assignees`)).toContainEqual(expect.objectContaining({ login: 'rob' }))
    await expect(levels(writerToken, SHARED)).rejects.toMatchObject({ code: 'forge.forbidden' })
    await expect(checkGiteaToken(access(writerToken, SHARED), 'write')).rejects.toThrow('needs admin access')
    expect(await inspectGitea(access(gitea.bot.token, SHARED))).toMatchObject({ teamMembersCount: false })
    await gitea.grant(SHARED, 'ada', 'write')
    expect(await levels(gitea.bot.token, SHARED)).toEqual(['write', 'none', 'none', 'none', 'none'])
  })
})

describe('setup', () => {
  test('accepts a bot with the documented scopes and access', async () => {
    expect(await checkGiteaToken(access(), 'admin')).toBe('slipway')
    expect(await checkGiteaToken(access(writerToken), 'write')).toBe('writer')
    expect(await root('GET', `/repos/${OWN}/labels`)).toEqual([])
  })

  test('accepts a repository without commits', async () => {
    await root('POST', '/admin/users/ada/repos', { name: 'empty' })
    await gitea.grant('ada/empty', 'slipway', 'admin')
    const empty = access(gitea.bot.token, 'ada/empty')
    expect(await checkGiteaToken(empty, 'admin')).toBe('slipway')
    expect(await inspectGitea(empty)).toMatchObject({ defaultBranch: 'main' })
    expect(await giteaBranchProtection(empty)).toMatchObject({ protected: false })
  })

  test('says what is wrong with another token', async () => {
    const scoped = (...scopes: string[]) => gitea.server.createToken('slipway', scopes)
    for (const [token, what] of [
      ['0'.repeat(40), 'is invalid'],
      [gitea.user('ada').token, 'belongs to ada'],
      [gitea.server.admin.token, 'belongs to root'],
      [writerToken, 'lacks admin access'],
      [(await gitea.createUser('stranger')).token, 'has no access'],
      [await scoped('write:repository', 'write:issue'), 'lacks the scope read:user'],
      [await scoped('read:repository', 'write:issue', 'read:user'), 'lacks the scope write:repository'],
      [await scoped('write:repository', 'read:issue', 'read:user'), 'lacks the scope write:issue'],
    ] as const)
      await expect(checkGiteaToken(access(token), 'admin')).rejects.toMatchObject({
        code: 'setup.gitea-token',
        what: expect.stringContaining(what),
      })
  })

  test('reports the SSH address and the branch protection', async () => {
    const { sshPort } = gitea.server
    expect(await inspectGitea(access())).toMatchObject({ teamMembersCount: true, sshHost: '127.0.0.1', sshPort })
    expect(await giteaBranchProtection(access(writerToken))).toEqual({ protected: false, requiredChecks: [] })
    const rule = { rule_name: 'main', enable_status_check: true, status_check_contexts: ['slipway*'] }
    await root('POST', `/repos/${OWN}/branch_protections`, rule)
    expect(await giteaBranchProtection(access(writerToken))).toEqual({ protected: true, requiredChecks: ['slipway*'] })
  })

  test('reads the scp form of the SSH address, and rejects SHA-256 repositories', async () => {
    const withFields = (fields: object) => ({
      ...access(),
      async fetch(...request: Parameters<typeof fetch>) {
        const response = await fetch(...request)
        return response.ok ? Response.json({ ...((await response.json()) as object), ...fields }) : response
      },
    })
    expect(await inspectGitea(withFields({ ssh_url: 'gitea@git.lan:ada/lab.git' }))).toMatchObject({
      sshUrl: 'ssh://gitea@git.lan/ada/lab.git',
      sshPort: 22,
    })
    await expect(inspectGitea(withFields({ object_format_name: 'sha256' }))).rejects.toMatchObject({
      code: 'forge.object-format',
    })
  })

  test('creates the webhook once', async () => {
    const hook = { url: `${gitea.server.url}/unused`, secret: 'secret' }
    expect(await ensureGiteaWebhook(access(writerToken), hook)).toBe('forbidden')
    expect(await ensureGiteaWebhook(access(), hook)).toBe('created')
    expect(await ensureGiteaWebhook(access(), hook)).toBe('exists')
  })
})
