import { expect, vi } from 'vitest'
import { FaultPlan } from '../../../sim/faults.ts'
import type { ForgeFault, SimCheck, SimComment, SimPullRequest, SimRepo } from '../../../sim/forge.ts'
import { type GiteaConfig, giteaForge } from '../../../src/forge/gitea/index.ts'
import { ensureGiteaWebhook } from '../../../src/forge/gitea/setup.ts'
import type { Forge } from '../../../src/ports/forge.ts'
import type { SiteForge } from '../../e2e/environment.ts'
import type { ForgeDriver } from '../../support/forge-driver.ts'
import {
  BOT_SCOPES,
  type GiteaOptions,
  type GiteaServer,
  type GiteaUser,
  startGitea,
} from '../../support/gitea-server.ts'
import { type GitClient, gitClient } from './git-client.ts'

export const WEBHOOK_SECRET = 'webhook-secret-of-the-gitea-tests'
/** Gitea processes pushes and checks pull requests in background queues. */
export const QUEUE_WAIT = { timeout: 120_000, interval: 200 }

interface Repository {
  readonly id: number
  readonly full_name: string
  readonly html_url: string
  readonly ssh_url: string
}
interface Pull {
  readonly number: number
  readonly title: string
  readonly state: 'open' | 'closed'
  readonly merged: boolean
  readonly merge_commit_sha: string | null
  readonly html_url: string
  readonly base: { readonly label: string }
  readonly head: { readonly label: string; readonly sha: string; readonly repo: Repository | null }
}
interface Comment {
  readonly id: number
  readonly body: string
  readonly user: { readonly login: string }
  readonly created_at: string
  readonly updated_at: string
}
interface Status {
  readonly context: string
  readonly status: 'pending' | 'success' | 'failure'
  readonly description: string
  readonly target_url: string
}

/** Acts as the users of a real Gitea, through its API and `git`. */
export interface GiteaDriver extends ForgeDriver {
  readonly server: GiteaServer
  /** Slipway's user. It is an admin of every repository that `createRepo` creates. */
  readonly bot: GiteaUser
  user(login: string): GiteaUser
  clone(fullName: string, login: string): Promise<GitClient>
  /** The app's environment variables for this server. */
  readonly settings: Readonly<Record<string, string>>
  /** A new adapter with the bot's token. Its requests are subject to `setFaults`. */
  connect(config?: Partial<GiteaConfig>): Forge
}

export async function giteaDriver(options?: GiteaOptions): Promise<GiteaDriver> {
  const server = await startGitea(options)
  const { admin, api } = server
  const bot = await server.createUser('slipway', BOT_SCOPES)
  const users = new Map([admin, bot].map((known) => [known.login, known]))
  const user = (login: string): GiteaUser => users.get(login)!
  const repositories: string[] = []
  const faults = new FaultPlan<ForgeFault>({}, () => 1)

  const withFaults =
    (send: typeof fetch): typeof fetch =>
    async (url, init) => {
      const call = `${init?.method} ${url as string}`
      if (faults.strikes('serverError', call)) return new Response('Bad Gateway', { status: 502 })
      if (faults.strikes('closedConnection', call)) throw new TypeError('fetch failed')
      const response = await send(url, init)
      if (faults.strikes('timeoutAfterEffect', call)) throw new TypeError('fetch failed')
      return response
    }
  const repoOf = (found: Repository): SimRepo => ({
    id: found.id,
    fullName: found.full_name,
    defaultBranch: 'main',
    htmlUrl: found.html_url,
  })
  const commentOf = (found: Comment): SimComment => ({
    id: found.id,
    author: found.user.login,
    byApp: found.user.login === bot.login,
    body: found.body,
    createdAt: found.created_at,
    updatedAt: found.updated_at,
  })

  const driver: GiteaDriver = {
    kind: 'gitea',
    server,
    bot,
    user,
    knownHosts: server.knownHosts,
    settings: {
      SLIPWAY_GITEA_URL: server.url,
      SLIPWAY_GITEA_TOKEN: bot.token,
      SLIPWAY_GITEA_WEBHOOK_SECRET: WEBHOOK_SECRET,
      SLIPWAY_GITEA_KNOWN_HOSTS: server.knownHosts,
    },
    clone: (fullName, login) => gitClient(`${server.url}/${fullName}.git`, user(login)),
    connect: (config) =>
      giteaForge({
        url: server.url,
        token: bot.token,
        webhookSecrets: [WEBHOOK_SECRET],
        sshKnownHosts: [server.knownHosts],
        ...config,
        fetch: withFaults(config?.fetch ?? fetch),
      }),
    async createUser(login) {
      users.set(login, await server.createUser(login))
      return user(login)
    },
    async createRepo(fullName, files, { private: isPrivate = true } = {}) {
      const [owner = '', name] = fullName.split('/')
      if (!users.has(owner) && !repositories.some((known) => known.startsWith(`${owner}/`)))
        await api(admin, 'POST', '/orgs', { username: owner })
      const body = { name, private: isPrivate, default_branch: 'main' }
      const created = await api<Repository>(admin, 'POST', `/admin/users/${owner}/repos`, body)
      repositories.push(fullName)
      await driver.grant(fullName, bot.login, 'admin')
      using clone = await driver.clone(fullName, admin.login)
      await clone.commit(files)
      await clone.git('push', 'origin', 'HEAD:refs/heads/main')
      await vi.waitFor(
        async () => expect(await api(admin, 'GET', `/repos/${fullName}`)).toMatchObject({ empty: false }),
        QUEUE_WAIT,
      )
      return repoOf(created)
    },
    fork: async (fullName, login) => repoOf(await api(user(login), 'POST', `/repos/${fullName}/forks`, {})),
    grant: (fullName, login, permission) =>
      api(admin, 'PUT', `/repos/${fullName}/collaborators/${login}`, { permission }),
    async commit(fullName, { branch, files, author, message }) {
      using clone = await driver.clone(fullName, author)
      await clone.checkout(branch).catch(() => clone.checkout('main'))
      const commit = await clone.commit(files, message)
      await clone.git('push', 'origin', `HEAD:refs/heads/${branch}`)
      return commit
    },
    async openPullRequest(fullName, { branch, files, title, author, from }) {
      await driver.commit(from ?? fullName, { branch, files, author })
      const body = { title, base: 'main', head: from === undefined ? branch : `${from.split('/')[0]}:${branch}` }
      return pullOf(fullName, await api(user(author), 'POST', `/repos/${fullName}/pulls`, body))
    },
    async pushToPullRequest(fullName, number, change) {
      const { headRepo, headBranch } = await driver.pull(fullName, number)
      await driver.commit(headRepo!, { ...change, branch: headBranch })
      return driver.pull(fullName, number)
    },
    pull: async (fullName, number) => pullOf(fullName, await api(admin, 'GET', `/repos/${fullName}/pulls/${number}`)),
    async merge(fullName, number, login) {
      // A user merges what the page shows, and the page follows a push with a delay.
      await vi.waitFor(async () => {
        const { headSha } = await driver.pull(fullName, number)
        const shown = await api(admin, 'GET', `/repos/${fullName}/git/refs/pull/${number}/head`)
        expect(JSON.stringify(shown)).toContain(headSha)
        await api(user(login), 'POST', `/repos/${fullName}/pulls/${number}/merge`, { Do: 'merge' })
      }, QUEUE_WAIT)
      return driver.pull(fullName, number)
    },
    comment: async (fullName, number, login, body) =>
      commentOf(await api(user(login), 'POST', `/repos/${fullName}/issues/${number}/comments`, { body })),
    editComment: async (fullName, id, login, body) =>
      commentOf(await api(user(login), 'PATCH', `/repos/${fullName}/issues/comments/${id}`, { body })),
    async review(fullName, number, login, body, onLine) {
      const comments = onLine ? [{ ...onLine, new_position: 1 }] : []
      await api(user(login), 'POST', `/repos/${fullName}/pulls/${number}/reviews`, { event: 'COMMENT', body, comments })
    },
    comments: async (fullName, number) =>
      (await api<Comment[]>(admin, 'GET', `/repos/${fullName}/issues/${number}/comments`)).map(commentOf),
    async checks(fullName, sha) {
      const path = `/repos/${fullName}/commits/${sha}/status`
      return ((await api<{ statuses: Status[] | null }>(admin, 'GET', path)).statuses ?? []).map((found): SimCheck => ({
        name: found.context,
        sha,
        state: found.status === 'pending' ? 'running' : found.status,
        title: found.description,
        summary: '',
        detailsUrl: found.target_url || undefined,
      }))
    },
    async deployKeys(fullName) {
      type Key = { id: number; title: string; key: string; read_only: boolean }
      const keys = await api<Key[]>(admin, 'GET', `/repos/${fullName}/keys`)
      return keys.map(({ id, title, key, read_only: readOnly }) => ({ id, title, key, readOnly, lastUsed: undefined }))
    },
    addDeployKey: (fullName, _login, title, key) =>
      api(admin, 'POST', `/repos/${fullName}/keys`, { title, key, read_only: true }),
    sshUrl: async (fullName) => (await api<Repository>(admin, 'GET', `/repos/${fullName}`)).ssh_url,
    readFile: (fullName, revision, path) =>
      api<string>(admin, 'GET', `/repos/${fullName}/raw/${path}?ref=${revision}`).catch(() => undefined),
    async setWebhook(url, secret) {
      for (const repository of repositories)
        await ensureGiteaWebhook({ url: server.url, token: admin.token, repository }, { url, secret })
    },
    setFaults: async (rules) => faults.set(rules),
    [Symbol.asyncDispose]: async () => server[Symbol.asyncDispose](),
  }
  return driver
}

function pullOf(repo: string, pull: Pull): SimPullRequest {
  return {
    repo,
    number: pull.number,
    title: pull.title,
    state: pull.merged ? 'merged' : pull.state,
    headRepo: pull.head.repo?.full_name,
    headBranch: pull.head.label,
    headSha: pull.head.sha,
    baseBranch: pull.base.label,
    mergeCommit: pull.merge_commit_sha ?? undefined,
    htmlUrl: pull.html_url,
  }
}

/** Real Gitea as the forge of an end-to-end environment. */
export async function realGitea(): Promise<SiteForge<GiteaDriver>> {
  const forge = await giteaDriver()
  const secrets = { 'forge token': forge.bot.token }
  return {
    forge,
    pollMs: 500,
    connect: async () => ({ settings: forge.settings, secrets, webhookSecret: WEBHOOK_SECRET }),
  }
}
