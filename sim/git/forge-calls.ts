import type { FaultPlan } from '../faults.ts'
import type { ForgeFault, SimComment, SimDeployKey, SimForge, SimPullRequest, SimRepo } from '../forge.ts'
import type { Deliveries } from './deliveries.ts'
import type { Account } from './account.ts'
import { fullName, isProtected, mayMerge, type Repository } from './hosted-repository.ts'
import type { Hosting } from './hosting.ts'
import type { Comment, PullRequest } from './hosted-repository.ts'
import { parsePublicKey, publicKeyLine } from './public-key.ts'
import type { GitSshServer } from './ssh-server.ts'

/** The {@link SimForge} methods that GitHub and GitLab implement identically. */
export type SharedCalls = Omit<
  SimForge,
  | 'kind'
  | 'apiUrl'
  | 'knownHosts'
  | 'credentials'
  | 'createRepo'
  | 'checks'
  | 'annotations'
  | 'deployments'
  | 'setWebhook'
  | 'stop'
  | typeof Symbol.asyncDispose
>

export interface ForgeParts {
  readonly hosting: Hosting
  readonly deliveries: Deliveries
  readonly faults: FaultPlan<ForgeFault>
  readonly tokenPrefix: string
  readonly ssh: Pick<GitSshServer, 'host' | 'port'>
  /** The bot account that the app's requests act as. */
  readonly bot: Account
  pullUrl(pull: PullRequest): string
  repoUrl(repository: Repository): string
  mergeMessage(pull: PullRequest): string
}

export function findRepository(hosting: Hosting, name: string): Repository {
  const repository = hosting.repository(name)
  if (repository === undefined) throw new Error(`the simulated forge has no repository ${name}`)
  return repository
}

function personNamed(hosting: Hosting, login: string): Account {
  const account = hosting.account(login)
  if (account === undefined) throw new Error(`the simulated forge has no user ${login}`)
  return account
}

function pullNumbered(hosting: Hosting, name: string, number: number): PullRequest {
  const pull = findRepository(hosting, name).pulls.find((candidate) => candidate.number === number)
  if (pull === undefined) throw new Error(`${name} has no pull ${number}`)
  return pull
}

export function forgeCalls(parts: ForgeParts): SharedCalls {
  const { hosting, deliveries, faults } = parts
  const showPullRequest = (pull: PullRequest): SimPullRequest => ({
    repo: fullName(pull.repository),
    number: pull.number,
    title: pull.title,
    state: pull.state,
    headRepo: pull.headRepository === undefined ? undefined : fullName(pull.headRepository),
    headBranch: pull.headBranch,
    headSha: pull.headSha,
    baseBranch: pull.baseBranch,
    mergeCommit: pull.merge?.sha,
    htmlUrl: parts.pullUrl(pull),
  })
  const showComment = (comment: Comment): SimComment => ({
    id: comment.id,
    author: comment.author.login,
    byApp: comment.author === parts.bot,
    body: comment.body,
    createdAt: comment.createdAt,
    updatedAt: comment.updatedAt,
  })
  return {
    async createUser(login) {
      const { id, token } = hosting.createAccount(login, 'user', parts.tokenPrefix)
      return { id, login, token }
    },
    async addUserKey(login, publicKey) {
      const key = parsePublicKey(publicKey)
      if (key === undefined) throw new Error('not an OpenSSH public key')
      personNamed(hosting, login).sshKeys.push(key)
    },
    async fork(name, login) {
      const copy = await hosting.fork(findRepository(hosting, name), personNamed(hosting, login))
      return toSimRepo(parts, copy)
    },
    async grant(name, login, role) {
      findRepository(hosting, name).roles.set(personNamed(hosting, login).id, role)
    },
    async protect(name, merge) {
      findRepository(hosting, name).protection = { merge }
    },
    async lock(name, number, locked) {
      pullNumbered(hosting, name, number).locked = locked
    },
    async archive(name) {
      findRepository(hosting, name).archived = true
    },
    async deleteRepo(name) {
      hosting.deleteRepository(findRepository(hosting, name))
    },
    async commit(name, { branch, files, author, message = `Update ${branch}` }) {
      const repository = findRepository(hosting, name)
      if (isProtected(repository, branch)) throw new Error(`${branch} of ${name} is protected`)
      return hosting.commitFiles(repository, { branch, files, message, author: personNamed(hosting, author) })
    },
    async openPullRequest(name, { branch, files, title, author, body = null, from = name }) {
      const repository = findRepository(hosting, name)
      const headRepository = findRepository(hosting, from)
      const person = personNamed(hosting, author)
      await hosting.commitFiles(headRepository, { branch, files, author: person, message: title })
      const baseBranch = repository.defaultBranch
      const opened = await hosting.openPullRequest(repository, {
        headRepository,
        headBranch: branch,
        baseBranch,
        title,
        body,
        author: person,
      })
      if (typeof opened === 'string') throw new Error(`no pull for ${from}:${branch}: ${opened}`)
      return showPullRequest(opened)
    },
    async pushToPullRequest(name, number, { files, author, message = 'Change the proposal' }) {
      const pull = pullNumbered(hosting, name, number)
      const { headRepository, headBranch: branch } = pull
      if (headRepository === undefined) throw new Error(`the branch of ${name}#${number} is gone`)
      await hosting.commitFiles(headRepository, { branch, files, message, author: personNamed(hosting, author) })
      return showPullRequest(pull)
    },
    pull: async (name, number) => showPullRequest(pullNumbered(hosting, name, number)),
    pulls: async (name) => findRepository(hosting, name).pulls.map(showPullRequest),
    async merge(name, number, login, method = 'merge') {
      const pull = pullNumbered(hosting, name, number)
      const person = personNamed(hosting, login)
      if (!mayMerge(pull.repository, pull.baseBranch, hosting.role(pull.repository, person)))
        throw new Error(`${login} may not merge ${name}#${number}`)
      const merged = await hosting.mergePullRequest(pull, person, { method, message: parts.mergeMessage(pull) })
      if ('refused' in merged) throw new Error(`${name}#${number} was not merged: ${merged.refused}`)
      return showPullRequest(pull)
    },
    async close(name, number, login) {
      const pull = pullNumbered(hosting, name, number)
      hosting.closePullRequest(pull, personNamed(hosting, login))
      return showPullRequest(pull)
    },
    async reopen(name, number, login) {
      const pull = pullNumbered(hosting, name, number)
      hosting.reopenPullRequest(pull, personNamed(hosting, login))
      return showPullRequest(pull)
    },
    async comment(name, number, login, body) {
      const pull = pullNumbered(hosting, name, number)
      const author = personNamed(hosting, login)
      // A user reads before replying, so the reply never has the same timestamp as what it replies to.
      if (pull.comments.some((comment) => comment.author !== author && comment.updatedAt === hosting.now()))
        await new Promise((resolve) => setTimeout(resolve, 1_010 - (hosting.clock.now() % 1_000)))
      return showComment(hosting.addComment(pull, author, body))
    },
    async editComment(name, commentId, login, body) {
      const found = hosting.findComment(findRepository(hosting, name), commentId)
      if (found === undefined) throw new Error(`${name} has no comment ${commentId}`)
      hosting.editComment(found.pull, found.comment, personNamed(hosting, login), body)
      return showComment(found.comment)
    },
    async approve(name, number, login) {
      hosting.addReview(pullNumbered(hosting, name, number), personNamed(hosting, login), 'APPROVED', '')
    },
    async review(name, number, login, body, onLine) {
      const onLines = onLine ? [{ id: hosting.nextId(), ...onLine }] : []
      hosting.addReview(pullNumbered(hosting, name, number), personNamed(hosting, login), 'COMMENTED', body, onLines)
    },
    comments: async (name, number) => pullNumbered(hosting, name, number).comments.map(showComment),
    deployKeys: async (name) =>
      findRepository(hosting, name).deployKeys.map(({ id, title, key, readOnly, lastUsed }): SimDeployKey => ({
        id,
        title,
        key: publicKeyLine(key),
        readOnly,
        lastUsed,
      })),
    async addDeployKey(name, login, title, publicKey, access) {
      const key = parsePublicKey(publicKey)
      if (key === undefined) throw new Error('not an OpenSSH public key')
      hosting.addDeployKey(findRepository(hosting, name), key, {
        title,
        readOnly: access !== 'write',
        addedBy: personNamed(hosting, login),
      })
    },
    async deleteDeployKey(name, title) {
      const repository = findRepository(hosting, name)
      if (!repository.deployKeys.some((key) => key.title === title))
        throw new Error(`${name} has no deploy key ${title}`)
      repository.deployKeys = repository.deployKeys.filter((key) => key.title !== title)
    },
    sshUrl: async (name) => sshUrl(parts.ssh, findRepository(hosting, name)),
    async readFile(name, revision, path) {
      const { git } = findRepository(hosting, name)
      const sha = await git.objectId(`${revision}:${path}`)
      return sha === undefined ? undefined : (await git.blob(sha)).toString('utf8')
    },
    lastDeliveries: async () =>
      deliveries.all.map(({ id, guid, event, action, status, deliveredAt: at }) => ({
        id,
        guid,
        event,
        action,
        status,
        at,
      })),
    async redeliver(id) {
      if (!deliveries.redeliver(id)) throw new Error(`no delivery ${id}`)
    },
    webhooksSettled: () => deliveries.settled(),
    async setFaults(rules) {
      faults.set(rules)
    },
  }
}

export function toSimRepo(parts: Pick<ForgeParts, 'repoUrl'>, repository: Repository): SimRepo {
  const { id, defaultBranch } = repository
  return { id, fullName: fullName(repository), defaultBranch, htmlUrl: parts.repoUrl(repository) }
}

function sshUrl({ host, port }: ForgeParts['ssh'], repository: Repository): string {
  return `ssh://git@${host}:${port}/${fullName(repository)}.git`
}
