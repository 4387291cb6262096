import { sha256Hex } from '../../core/base/canonical.ts'
import { LimitedMap } from '../../core/base/limited-map.ts'
import { isProblem, Problem } from '../../core/base/problem.ts'
import type {
  Check,
  DeploymentState,
  ForgePublisher,
  ForgeReader,
  RepoRef,
  PublishedComment,
  Topic,
} from '../../ports/forge.ts'
import { pullOf } from './reader.ts'
import { ensureBranch } from '../ensure-branch.ts'
import { ensureExists, explainForbidden, withRetry } from '../forge-problem.ts'
import { hasMarker, withMarker } from '../marker.ts'
import type { GithubClient, ResolvedRepo } from './client.ts'

/** GitHub allows 65,536 characters; the rest is headroom for how it counts them. */
const COMMENT_LIMIT = 60_000
const CACHED_COMMENT_IDS = 5_000
/** GitHub's limit of annotations per request, and Slipway's own limit per check. */
const ANNOTATIONS_PER_REQUEST = 50
const MAX_ANNOTATIONS = 200
/** Maximum lengths, in characters. */
const CHECK_TEXT_LIMIT = 60_000
const ANNOTATION_TEXT_LIMIT = 2_000
const DESCRIPTION_LIMIT = 140

const DEPLOYMENT_STATES: Readonly<
  Record<DeploymentState, 'queued' | 'in_progress' | 'success' | 'failure' | 'inactive'>
> = { queued: 'queued', 'in-progress': 'in_progress', success: 'success', failure: 'failure', inactive: 'inactive' }

/** An app's write permission does not let it comment on a locked conversation. */
const explainComment = explainForbidden({
  remedy:
    "GitHub refuses the comment. Unlock the pull request's conversation, or give the app write access to Pull requests.",
  retry: 'later',
})

interface CheckRun {
  readonly id: number
  readonly external_id: string | null
  readonly status: string
  readonly output: { readonly annotations_count: number }
}

export function githubPublisher(client: GithubClient, reader: ForgeReader): ForgePublisher {
  /** Cached comment IDs, which save a listing. Each is verified before use. */
  const commentIds = new LimitedMap<number>(CACHED_COMMENT_IDS)
  const named = async <T>(
    repo: RepoRef,
    operation: string,
    request: (named: ResolvedRepo) => Promise<T>,
  ): Promise<T> => {
    const at = await client.resolve(repo)
    return client.request(`${operation} of ${at.owner}/${at.repo}`, () => request(at))
  }

  async function findComment(repo: RepoRef, number: number, topic: Topic): Promise<PublishedComment | undefined> {
    const bot = await client.botLogin()
    const ours = (comment: {
      readonly user: { readonly login: string } | null
      readonly body?: string | undefined | null
    }): boolean => comment.user?.login === bot && hasMarker(topic, comment.body ?? '')
    const cachedId = commentIds.get(`${repo.id}/${number}/${topic}`)
    if (cachedId !== undefined) {
      const { data } = await named(repo, 'reading a comment', ({ octokit, owner, repo: name }) =>
        octokit.rest.issues.getComment({ owner, repo: name, comment_id: cachedId }),
      ).catch((error: unknown) => {
        if (isProblem(error, 'forge.not-found')) return { data: undefined }
        throw error
      })
      if (data !== undefined && ours(data)) return published(data)
      commentIds.delete(`${repo.id}/${number}/${topic}`)
    }
    const comments = await named(repo, 'listing comments', ({ octokit, owner, repo: name }) =>
      octokit.paginate(octokit.rest.issues.listComments, { owner, repo: name, issue_number: number, per_page: 100 }),
    )
    const found = comments.find(ours)
    if (found === undefined) return undefined
    commentIds.set(`${repo.id}/${number}/${topic}`, found.id)
    return published(found)
  }

  return {
    commentLimit: COMMENT_LIMIT,
    async upsertComment(repo, number, topic, markdown) {
      const body = withMarker(topic, markdown)
      const present = await ensureExists(
        () => withRetry(() => findComment(repo, number, topic)),
        async () => {
          const { data } = await named(repo, 'writing a comment', ({ octokit, owner, repo: name }) =>
            octokit.rest.issues.createComment({ owner, repo: name, issue_number: number, body }),
          ).catch(explainComment)
          commentIds.set(`${repo.id}/${number}/${topic}`, data.id)
          return published(data)
        },
      )
      if (present.body.replaceAll('\r\n', '\n') === body) return present
      const { data } = await withRetry(() =>
        named(repo, 'editing a comment', ({ octokit, owner, repo: name }) =>
          octokit.rest.issues.updateComment({ owner, repo: name, comment_id: Number(present.id), body }),
        ),
      )
      return published(data)
    },

    // On a pull request this needs `pull_requests: write`, although GitHub documents it under `issues`.
    async addReaction(repo, _number, commentId) {
      await named(repo, 'reacting to a comment', ({ octokit, owner, repo: name }) =>
        octokit.rest.reactions.createForIssueComment({
          owner,
          repo: name,
          comment_id: Number(commentId),
          content: 'eyes',
        }),
      )
    },

    async upsertCheck(repo, _number, check) {
      const id = sha256Hex(
        JSON.stringify([
          check.state,
          check.title,
          check.summary,
          check.detailsUrl ?? '',
          check.annotations.map((a) => [a.file, a.line, a.column, a.code, a.what]),
          ...(check.asked === undefined ? [] : [check.asked]),
        ]),
      )
      const annotations = check.annotations.slice(0, MAX_ANNOTATIONS).map((problem) => ({
        path: problem.file,
        start_line: problem.line,
        end_line: problem.line,
        start_column: problem.column,
        end_column: problem.column,
        annotation_level: 'failure' as const,
        title: problem.code,
        message: `${problem.what}${problem.remedy === undefined ? '' : `\n→ ${problem.remedy}`}`.slice(
          0,
          ANNOTATION_TEXT_LIMIT,
        ),
      }))
      const output = { title: check.title.slice(0, 255), summary: check.summary.slice(0, CHECK_TEXT_LIMIT) }
      const fields = {
        ...progressOf(check),
        external_id: id,
        ...(check.detailsUrl === undefined ? {} : { details_url: check.detailsUrl }),
      }
      const partialId = `${id}/begun`
      const latest = async (): Promise<CheckRun | undefined> => {
        const { data } = await named(repo, 'listing checks', ({ octokit, owner, repo: name }) =>
          octokit.rest.checks.listForRef({
            owner,
            repo: name,
            ref: check.commit,
            check_name: check.name,
            // Any app or workflow can create a check with this name; only this app's own counts and can be updated.
            app_id: Number(client.config.appId),
            filter: 'latest',
            per_page: 10,
          }),
        )
        return data.check_runs.find((run) => run.name === check.name)
      }
      const current = await withRetry(latest)
      if (current?.external_id === id) return
      // Annotations can only be appended. Reuse a run only if it is unfinished and has no other annotations.
      const isReusable = (run: CheckRun | undefined): run is CheckRun =>
        run !== undefined &&
        run.status !== 'completed' &&
        (run.external_id === partialId || run.output.annotations_count === 0)
      const target = isReusable(current)
        ? current
        : await ensureExists(
            async () => {
              const now = await withRetry(latest)
              return now?.external_id === partialId ? now : undefined
            },
            async (): Promise<CheckRun> => {
              const { data } = await named(repo, 'creating a check', ({ octokit, owner, repo: name }) =>
                octokit.rest.checks.create({
                  owner,
                  repo: name,
                  name: check.name,
                  head_sha: check.commit,
                  status: 'in_progress',
                  external_id: partialId,
                  output: { title: output.title, summary: output.summary },
                }),
              )
              return data
            },
          )
      const unsent = annotations.slice(target.output.annotations_count)
      const batches = Math.max(1, Math.ceil(unsent.length / ANNOTATIONS_PER_REQUEST))
      for (let i = 0; i < batches; i++) {
        const last = i === batches - 1
        await named(repo, 'updating a check', ({ octokit, owner, repo: name }) =>
          octokit.rest.checks.update({
            owner,
            repo: name,
            check_run_id: target.id,
            ...(last ? fields : { external_id: partialId }),
            output: {
              ...output,
              annotations: unsent.slice(i * ANNOTATIONS_PER_REQUEST, (i + 1) * ANNOTATIONS_PER_REQUEST),
            },
          }),
        )
      }
    },

    async deployment(repo, { environment, commit, state, description }) {
      const find = async (): Promise<number | undefined> => {
        const { data } = await named(repo, 'listing deployments', ({ octokit, owner, repo: name }) =>
          octokit.rest.repos.listDeployments({ owner, repo: name, environment, sha: commit, per_page: 1 }),
        )
        return data[0]?.id
      }
      const id = await ensureExists(
        () => withRetry(find),
        async () => {
          const { data } = await named(repo, 'creating a deployment', ({ octokit, owner, repo: name }) =>
            // Slipway has already decided to deploy, so turn off GitHub's auto-merge and status requirements.
            octokit.rest.repos.createDeployment({
              owner,
              repo: name,
              ref: commit,
              environment,
              auto_merge: false,
              required_contexts: [],
              description: description.slice(0, DESCRIPTION_LIMIT),
            }),
          )
          if (!('id' in data))
            throw new Problem({
              code: 'forge.refused',
              what: `creating a deployment: ${data.message ?? 'rejected'}`,
              retry: 'later',
            })
          return data.id
        },
      )
      const { data: statuses } = await withRetry(() =>
        named(repo, 'reading a deployment', ({ octokit, owner, repo: name }) =>
          octokit.rest.repos.listDeploymentStatuses({ owner, repo: name, deployment_id: id, per_page: 1 }),
        ),
      )
      const [latest] = statuses
      if (latest?.state === DEPLOYMENT_STATES[state] && latest.description === description.slice(0, DESCRIPTION_LIMIT))
        return
      await named(repo, 'updating a deployment', ({ octokit, owner, repo: name }) =>
        octokit.rest.repos.createDeploymentStatus({
          owner,
          repo: name,
          deployment_id: id,
          state: DEPLOYMENT_STATES[state],
          description: description.slice(0, DESCRIPTION_LIMIT),
          auto_inactive: true,
        }),
      )
    },

    async commitFiles(repo, branch, expectedHead, files, message) {
      if ((await reader.branchHead(repo, branch)) !== expectedHead) return undefined
      const base = await withRetry(() =>
        named(repo, 'reading a commit', ({ octokit, owner, repo: name }) =>
          octokit.rest.git.getCommit({ owner, repo: name, commit_sha: expectedHead }),
        ),
      )
      const { data: tree } = await named(repo, 'writing a tree', ({ octokit, owner, repo: name }) =>
        octokit.rest.git.createTree({
          owner,
          repo: name,
          base_tree: base.data.tree.sha,
          tree: [...files].map(([path, content]) => ({
            path,
            mode: '100644' as const,
            type: 'blob' as const,
            ...(content === null ? { sha: null } : { content }),
          })),
        }),
      )
      const { data: commit } = await named(repo, 'writing a commit', ({ octokit, owner, repo: name }) =>
        octokit.rest.git.createCommit({ owner, repo: name, message, tree: tree.sha, parents: [expectedHead] }),
      )
      try {
        await named(repo, 'moving a branch', ({ octokit, owner, repo: name }) =>
          octokit.rest.git.updateRef({ owner, repo: name, ref: `heads/${branch}`, sha: commit.sha, force: false }),
        )
      } catch (error) {
        const now = await reader.branchHead(repo, branch)
        if (now === commit.sha) return commit.sha
        if (now !== expectedHead) return undefined
        throw error
      }
      return commit.sha
    },

    createBranch: (repo, branch, commit) =>
      ensureBranch(
        branch,
        commit,
        () => reader.branchHead(repo, branch),
        () =>
          named(repo, 'creating a branch', ({ octokit, owner, repo: name }) =>
            octokit.rest.git.createRef({ owner, repo: name, ref: `refs/heads/${branch}`, sha: commit }),
          ),
      ),

    async createPullRequest(repo, { branch, base, title, body }) {
      const pull = await ensureExists(
        async () => (await reader.openPullRequests(repo)).find((open) => open.headBranch === branch && !open.fork),
        async () => {
          const { data } = await named(repo, 'opening a pull request', ({ octokit, owner, repo: name }) =>
            octokit.rest.pulls.create({ owner, repo: name, head: branch, base, title, body }),
          )
          // Reading it again could get a 404 for some seconds.
          return pullOf(repo, data)
        },
      )
      return pull
    },
  }
}

function progressOf(
  check: Check,
):
  | { readonly status: 'in_progress' }
  | { readonly status: 'completed'; readonly conclusion: 'success' | 'failure' | 'neutral' | 'action_required' } {
  switch (check.state) {
    case 'pending':
      return { status: 'in_progress' }
    case 'success':
    case 'failure':
    case 'neutral':
      return { status: 'completed', conclusion: check.state }
    case 'action-required':
      return { status: 'completed', conclusion: 'action_required' }
    default:
      return check.state satisfies never
  }
}

function published(data: {
  readonly id: number
  readonly body?: string | null | undefined
  readonly updated_at: string
}): PublishedComment {
  return { id: String(data.id), body: data.body ?? '', updatedAt: new Date(data.updated_at).toISOString() }
}
