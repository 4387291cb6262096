import * as z from 'zod'
import { isProblem, Problem } from '../../core/base/problem.ts'
import type {
  ForgeHistory,
  ForgeReader,
  ListedComment,
  PullRequest,
  PullRequestComment,
  RepoInfo,
  RepoRef,
} from '../../ports/forge.ts'
import { withRetry } from '../forge-problem.ts'
import { changedPaths } from '../changed-paths.ts'
import { executablesOf, filesBelow } from '../commit-listings.ts'
import { stableSince } from '../conditional-requests.ts'
import { fileReader, type FileSource } from '../file-reader.ts'
import { LimitedCache } from '../limited-cache.ts'
import { ALL_PAGES, complete, unlessMissing, type GitlabClient } from './client.ts'
import type { GitlabTrees } from './trees.ts'

/** The published host keys of gitlab.com. RSA is omitted, because every current client supports one of these. */
const GITLAB_COM_KEYS = [
  'gitlab.com ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAfuCHKVTjquxvt6CM6tdG4SLp1Btn/nOeHHE5UOzRdf',
  'gitlab.com ecdsa-sha2-nistp256 AAAAE2VjZHNhLXNoYTItbmlzdHAyNTYAAAAIbmlzdHAyNTYAAABBBFSMqzJeV9rUzU4kWitGjeR4PWSa29SPqJ1fVkhtj3Hw9xjLVXVYrU9QlYWrOLXBpQ6KWjbjTDTdDkoohFzgbEY=',
]
/** Cached merge bases, which never change for two commits. */
const CACHED_MERGE_BASES = 500
/** A comparison may be truncated at this many files, GitLab's lowest diff limit. */
const COMPARED_FILES = 1_000
/** GitLab moves a merge request's `updated_at` for a new note at most once a minute. */
const TOUCH_INTERVAL_MS = 60_000

const Project = z.looseObject({
  id: z.int(),
  path_with_namespace: z.string(),
  web_url: z.string(),
  default_branch: z.string().nullish(),
  ssh_url_to_repo: z.string(),
})
const Branch = z.looseObject({ commit: z.looseObject({ id: z.string() }) })
const Commit = z.looseObject({ id: z.string() })
const WholeCommit = z.looseObject({
  parent_ids: z.array(z.string()),
  message: z.string(),
  authored_date: z.string(),
  committed_date: z.string(),
})
const Comparison = z.looseObject({
  diffs: z.array(z.looseObject({ new_path: z.string(), deleted_file: z.boolean() })),
  compare_timeout: z.boolean().nullish(),
})
export const MergeRequest = z.looseObject({
  iid: z.int(),
  title: z.string(),
  state: z.string(),
  draft: z.boolean().nullish(),
  author: z.looseObject({ username: z.string() }).nullish(),
  source_branch: z.string(),
  target_branch: z.string(),
  source_project_id: z.int().nullish(),
  target_project_id: z.int(),
  sha: z.string().nullish(),
  merge_commit_sha: z.string().nullish(),
  squash_commit_sha: z.string().nullish(),
  merged_at: z.string().nullish(),
  web_url: z.string(),
  /** Present for a single merge request, not in listings. */
  head_pipeline: z.looseObject({ id: z.int(), project_id: z.int(), sha: z.string(), ref: z.string() }).nullish(),
  diff_refs: z
    .looseObject({ base_sha: z.string().nullish(), start_sha: z.string().nullish(), head_sha: z.string().nullish() })
    .nullish(),
})
const Note = z.looseObject({
  id: z.int(),
  body: z.string(),
  author: z.looseObject({ id: z.int(), username: z.string(), bot: z.boolean().nullish() }),
  created_at: z.string(),
  updated_at: z.string(),
  system: z.boolean().nullish(),
})
const Users = z.array(z.looseObject({ id: z.int(), username: z.string(), state: z.string() }))
/** Only the single-user endpoint reports `bot`, which is also true for service accounts. */
const User = z.looseObject({ bot: z.boolean().nullish() })
const Member = z.looseObject({ access_level: z.int() })

export function gitlabReader(
  client: GitlabClient,
  source: FileSource,
  { listings, listDirectory }: GitlabTrees,
): ForgeReader & ForgeHistory {
  const { api } = client
  const mergeBases = new LimitedCache<string>(CACHED_MERGE_BASES)
  const read = <T>(operation: string, schema: z.ZodType<T>, request: () => Promise<unknown>): Promise<T> =>
    withRetry(() => client.request(operation, schema, request))
  const id = (repo: RepoRef): number => Number(repo.id)

  const reader: ForgeReader & ForgeHistory = {
    name: 'gitlab',
    // `AwardEmoji#expire_cache` bumps the note's `updated_at`, and the REST API has no other sign of an edit.
    reactionsLookLikeEdits: true,
    async repositories() {
      const listed = await read('listing projects', z.array(Project), () =>
        complete('projects', api.Projects.all({ membership: true, minAccessLevel: 30, archived: false, ...ALL_PAGES })),
      )
      return listed.filter((project) => project.default_branch).map((project) => repoInfo(project))
    },
    async repository(repo) {
      return repoInfo(await read('reading the project', Project, () => api.Projects.show(id(repo))))
    },
    async branchHead(repo, branch) {
      return (await unlessMissing(read('reading a branch', Branch, () => api.Branches.show(id(repo), branch))))?.commit
        .id
    },
    async listFiles(repo, commit, prefix) {
      const path = prefix.replace(/\/+$/, '')
      // A listing costs a request per 100 entries, so reuse one of the whole commit.
      const whole = await (path === '' ? listings.get(repo, commit) : listings.peek(repo, commit))
      if (whole !== undefined) return filesBelow(whole, path)
      const inside = await listDirectory(repo, commit, path)
      if (inside.size > 0) return inside
      const parent = path.includes('/') ? path.slice(0, path.lastIndexOf('/')) : ''
      const blob = (await listDirectory(repo, commit, parent)).get(path)
      return blob === undefined ? new Map() : new Map([[path, blob]])
    },
    listLinks: async (repo, commit) => (await listings.get(repo, commit)).links,
    listExecutables: async (repo, commit) => executablesOf(await listings.get(repo, commit)),
    async readCommit(repo, commit) {
      const found = await unlessMissing(read('reading a commit', WholeCommit, () => api.Commits.show(id(repo), commit)))
      if (found === undefined) return undefined
      const { parent_ids: parents, message, authored_date: authoredAt, committed_date: committedAt } = found
      return { parents, message, authoredAt, committedAt }
    },
    ...fileReader(source),
    async mergeBase(repo, a, b) {
      try {
        return await mergeBases.get(`${repo.id}/${a}...${b}`, async () => {
          return (await read('comparing commits', Commit, () => api.Repositories.mergeBase(id(repo), [a, b]))).id
        })
      } catch (error) {
        // GitLab prunes a commit some weeks after a force push, and then responds with 400.
        if (isProblem(error, 'forge.not-found') || /could not find ref/i.test(String(error))) return undefined
        throw error
      }
    },
    async changedFiles(repo, base, head) {
      const { diffs, compare_timeout: late } = await read('comparing commits', Comparison, () =>
        api.Repositories.compare(id(repo), base, head),
      )
      if (late !== true && diffs.length < COMPARED_FILES)
        return diffs
          .filter(({ deleted_file: deleted }) => !deleted)
          .map(({ new_path: path }) => path)
          .sort()
      const mergeBase = await reader.mergeBase(repo, base, head)
      const before = mergeBase === undefined ? new Map() : await reader.listFiles(repo, mergeBase, '')
      return changedPaths(before, await reader.listFiles(repo, head, ''))
    },
    async pullRequest(repo, number) {
      const merge = await unlessMissing(
        read('reading a merge request', MergeRequest, () => api.MergeRequests.show(id(repo), number)),
      )
      return merge === undefined ? undefined : pullOf(repo, merge)
    },
    async headPipeline(repo, number) {
      const merge = await read('reading a merge request', MergeRequest, () => api.MergeRequests.show(id(repo), number))
      return merge.head_pipeline?.id.toString()
    },
    async openPullRequests(repo) {
      const listed = await read('listing merge requests', z.array(MergeRequest), () =>
        complete('open merge requests', api.MergeRequests.all({ projectId: id(repo), state: 'opened', ...ALL_PAGES })),
      )
      return listed.map((merge) => pullOf(repo, merge))
    },
    async mergedSince(repo, since) {
      const listed = await read('listing merged merge requests', z.array(MergeRequest), () =>
        complete(
          'merge requests',
          api.MergeRequests.all({
            projectId: id(repo),
            state: 'merged',
            updatedAfter: stableSince(since),
            ...ALL_PAGES,
          }),
        ),
      )
      return listed
        .filter(({ merged_at: at }) => at && Date.parse(at) >= Date.parse(since))
        .map(({ iid }) => iid)
        .sort((a, b) => a - b)
    },
    async comment(repo, number, commentId) {
      const note = await unlessMissing(
        read('reading a note', Note, () => api.MergeRequestNotes.show(id(repo), number, Number(commentId))),
      )
      return note === undefined ? undefined : commentOf(note)
    },
    async commentsSince(repo, since) {
      // Saving a note updates its merge request's `updated_at`.
      const touched = await read(
        'listing merge requests',
        z.array(z.looseObject({ iid: z.int(), updated_at: z.string() })),
        () =>
          complete(
            'merge requests',
            api.MergeRequests.all({ projectId: id(repo), updatedAfter: stableSince(since), ...ALL_PAGES }),
          ),
      )
      const found: ListedComment[] = []
      for (const { iid: number, updated_at: updatedAt } of touched) {
        if (Date.parse(updatedAt) < Date.parse(since) - TOUCH_INTERVAL_MS) continue
        const notes = await read('listing notes', z.array(Note), () =>
          complete(
            'notes',
            api.MergeRequestNotes.all(id(repo), number, { sort: 'desc', orderBy: 'created_at', ...ALL_PAGES }),
          ),
        )
        for (const note of notes) {
          const comment = commentOf(note)
          if (note.system !== true && comment.updatedAt >= since) found.push({ ...comment, number })
        }
      }
      return found
    },
    /** Never cached. An unknown user has no permission; any other API error is thrown, not taken as a denial. */
    async permission(repo, login) {
      const none = { login, level: 'none', bot: false } as const
      if (!/^[\w.-]+$/.test(login)) return none
      const [user] = (await read('finding a user', Users, () => api.Users.all({ username: login }))).filter(
        (found) => found.username === login,
      )
      // A blocked user is still listed as a member.
      if (user?.state !== 'active') return none
      const { bot: isBot } = await read('reading a user', User, () => api.Users.show(user.id))
      const bot = isBot === true || user.id === (await client.self()).id
      const member = await unlessMissing(
        read('reading a member', Member, () => api.ProjectMembers.show(id(repo), user.id, { includeInherited: true })),
      )
      const access = member?.access_level ?? 0
      return {
        login,
        userId: String(user.id),
        level: access >= 40 ? 'admin' : access >= 30 ? 'write' : access >= 10 ? 'read' : 'none',
        bot,
      }
    },
  }

  function repoInfo(project: z.infer<typeof Project>): RepoInfo {
    const ssh = project.ssh_url_to_repo
    const sshUrl = ssh.startsWith('ssh://') ? ssh : ssh.replace(/^([^@]+@[^:]+):(.*)$/, 'ssh://$1/$2')
    const branch = project.default_branch ?? 'main'
    const knownHosts =
      client.config.sshKnownHosts ?? (new URL(sshUrl).hostname === 'gitlab.com' ? GITLAB_COM_KEYS : undefined)
    if (knownHosts === undefined)
      throw new Problem({
        code: 'forge.known-hosts',
        what: `the SSH host keys of ${new URL(sshUrl).hostname} are not known`,
        remedy: 'Set SLIPWAY_GITLAB_KNOWN_HOSTS to its known_hosts lines, taken from a source that you trust.',
        retry: 'later',
      })
    return {
      forge: 'gitlab',
      id: String(project.id),
      fullName: project.path_with_namespace,
      webUrl: project.web_url,
      defaultBranch: branch,
      git: { sshUrl, branch, knownHosts },
    }
  }

  return reader
}

export function pullOf(repo: RepoRef, merge: z.infer<typeof MergeRequest>): PullRequest {
  const merged = merge.state === 'merged'
  // A fast-forward merge creates no commit: the head itself lands on the branch.
  const mergeCommit = merge.merge_commit_sha ?? merge.squash_commit_sha ?? merge.sha
  const baseCommit = merge.diff_refs?.base_sha
  return {
    repo: { forge: 'gitlab', id: repo.id },
    number: merge.iid,
    title: merge.title,
    author: merge.author?.username ?? 'ghost',
    state: merged ? 'merged' : merge.state === 'opened' || merge.state === 'locked' ? 'open' : 'closed',
    ...(merge.state === 'locked' && { merging: true }),
    draft: merge.draft === true,
    baseBranch: merge.target_branch,
    ...(baseCommit ? { baseCommit } : {}),
    headBranch: merge.source_branch,
    head: merge.sha ?? '',
    ...(merged && mergeCommit ? { mergeCommit } : {}),
    fork: merge.source_project_id !== merge.target_project_id,
    webUrl: merge.web_url,
  }
}

function commentOf(note: z.infer<typeof Note>): PullRequestComment {
  const bot = note.author.bot === true || /^(project|group)_\d+_bot/.test(note.author.username)
  return {
    id: String(note.id),
    author: note.author.username,
    authorId: String(note.author.id),
    authorIsBot: bot,
    body: note.body,
    edited: note.updated_at !== note.created_at,
    writtenAt: new Date(note.created_at).toISOString(),
    updatedAt: new Date(note.updated_at).toISOString(),
  }
}
