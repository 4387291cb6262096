import { Hono, type Context } from 'hono'
import * as z from 'zod'
import { atLeast, beforeMergeIsRecorded, fullName, mayMerge, type Repository } from '../git/hosted-repository.ts'
import type { PullRequest } from '../git/hosted-repository.ts'
import { bodyOf, Flag } from './body.ts'
import { actorOf, callerOf, projectFor, findProject } from './caller.ts'
import { commitsJson, diffJson } from './commits.ts'
import { pageOf } from './page.ts'
import { createPipeline, headPipeline, pipelineJson } from './pipelines.ts'
import { forbidden, notFound, ApiError } from './errors.ts'
import { userJson } from './users.ts'
import { withMilliseconds, type GitlabWorld } from './world.ts'

const NewMergeRequest = z.object({
  source_branch: z.string(),
  target_branch: z.string(),
  title: z.string().min(1).max(255),
  description: z.string().nullish(),
  target_project_id: z.coerce.number().int().optional(),
  remove_source_branch: Flag.optional(),
})
const ChangedMergeRequest = z.object({
  title: z.string().min(1).max(255).optional(),
  description: z.string().nullish(),
  state_event: z.enum(['close', 'reopen']).optional(),
  target_branch: z.string().optional(),
})
const Merge = z.object({
  sha: z.string().optional(),
  squash: Flag.default(false),
  merge_commit_message: z.string().optional(),
  should_remove_source_branch: Flag.optional(),
})

/** GitLab's name for a merge request's state. */
export function stateName(pull: PullRequest): 'opened' | 'closed' | 'merged' {
  return pull.state === 'open' ? 'opened' : pull.state
}

export function mergeRequestUrl(world: Pick<GitlabWorld, 'url'>, pull: PullRequest): string {
  return `${world.url}/${fullName(pull.repository)}/-/merge_requests/${pull.number}`
}

export function mergeMessage(pull: PullRequest): string {
  const reference = `${fullName(pull.repository)}!${pull.number}`
  return `Merge branch '${pull.headBranch}' into '${pull.baseBranch}'\n\n${pull.title}\n\nSee merge request ${reference}\n`
}

/** A merge request in a list. */
async function listedJson(world: GitlabWorld, pull: PullRequest) {
  const { repository } = pull
  const mergeable = pull.state === 'open' && (await world.hosting.mergeable(pull)) !== undefined
  const merger = pull.merge === undefined ? null : userJson(world, pull.merge.by)
  const closed = pull.state === 'closed'
  return {
    id: pull.id,
    iid: pull.number,
    project_id: repository.id,
    title: pull.title,
    description: pull.body ?? '',
    state: stateName(pull),
    created_at: withMilliseconds(pull.createdAt),
    updated_at: withMilliseconds(pull.updatedAt),
    merged_by: merger,
    merge_user: merger,
    merged_at: pull.merge === undefined ? null : withMilliseconds(pull.merge.at),
    closed_by: closed && pull.closedBy !== undefined ? userJson(world, pull.closedBy) : null,
    closed_at: closed && pull.closedAt !== undefined ? withMilliseconds(pull.closedAt) : null,
    target_branch: pull.baseBranch,
    source_branch: pull.headBranch,
    user_notes_count: pull.comments.length,
    upvotes: 0,
    downvotes: 0,
    author: userJson(world, pull.author),
    assignees: [],
    assignee: null,
    reviewers: [],
    source_project_id: pull.headRepository?.id ?? null,
    target_project_id: repository.id,
    labels: [],
    draft: false,
    imported: false,
    imported_from: 'none',
    work_in_progress: false,
    milestone: null,
    merge_when_pipeline_succeeds: false,
    merge_status: mergeable ? 'can_be_merged' : 'cannot_be_merged',
    detailed_merge_status: pull.state === 'open' ? (mergeable ? 'mergeable' : 'conflict') : 'not_open',
    merge_after: null,
    sha: pull.state === 'open' && world.faults.strikes('unpreparedMergeRequest') ? null : pull.headSha,
    // A fast-forward has no merge commit, and an automatic rebase leaves `sha` as it was (`from_source_branch.rb`).
    merge_commit_sha: pull.merge?.method === 'rebase' ? null : (pull.merge?.sha ?? null),
    squash_commit_sha: null,
    discussion_locked: pull.locked ?? null,
    should_remove_source_branch: null,
    force_remove_source_branch: null,
    prepared_at: withMilliseconds(pull.createdAt),
    reference: `!${pull.number}`,
    references: {
      short: `!${pull.number}`,
      relative: `!${pull.number}`,
      full: `${fullName(repository)}!${pull.number}`,
    },
    web_url: mergeRequestUrl(world, pull),
    time_stats: { time_estimate: 0, total_time_spent: 0, human_time_estimate: null, human_total_time_spent: null },
    squash: false,
    squash_on_merge: false,
    task_completion_status: { count: 0, completed_count: 0 },
    has_conflicts: pull.state === 'open' && !mergeable,
    blocking_discussions_resolved: true,
    approvals_before_merge: null,
  }
}

/** A full merge request. */
async function mergeRequestJson(world: GitlabWorld, pull: PullRequest, context: Context) {
  const version = pull.versions.at(-1)
  const files = await filesOf(pull)
  const account = callerOf(context, world)
  const pipeline = headPipeline(world, pull)
  const head = pipeline === undefined ? null : pipelineJson(world, pipeline)
  const listed = await listedJson(world, pull)
  const [base, tip] = listed.sha === null ? [null, null] : [version?.base, version?.head]
  return {
    ...listed,
    subscribed: false,
    changes_count: `${files.length}`,
    latest_build_started_at: null,
    latest_build_finished_at: null,
    first_deployed_to_production_at: null,
    pipeline: head,
    head_pipeline: head,
    diff_refs: { base_sha: base, head_sha: tip, start_sha: version?.start },
    merge_error: null,
    first_contribution: false,
    user: { can_merge: mayMerge(pull.repository, pull.baseBranch, world.hosting.role(pull.repository, account)) },
  }
}

function filesOf(pull: PullRequest) {
  const version = pull.versions.at(-1)
  return pull.repository.git.diff(version?.base ?? pull.baseSha, pull.headSha)
}

export function mergeRequestOf(context: Context, repository: Repository): PullRequest {
  const pull = repository.pulls.find(({ number }) => `${number}` === context.req.param('iid'))
  if (pull === undefined) throw notFound()
  return pull
}

export function mergeRequestRoutes(world: GitlabWorld): Hono {
  const { hosting } = world
  const versionJson = (pull: PullRequest, version: PullRequest['versions'][number]) => ({
    id: version.id,
    head_commit_sha: version.head,
    base_commit_sha: version.base,
    start_commit_sha: version.start,
    created_at: withMilliseconds(version.at),
    merge_request_id: pull.id,
    state: 'collected',
    real_size: '1',
    patch_id_sha: null,
  })
  const approvalsJson = (pull: PullRequest) => ({
    user_has_approved: false,
    user_can_approve: true,
    approved: true,
    approvals_required: 0,
    approvals_left: 0,
    approved_by: pull.reviews
      .filter(({ state }) => state === 'APPROVED')
      .map(({ author, at }) => ({ user: userJson(world, author), approved_at: withMilliseconds(at) })),
  })
  return new Hono()
    .get('/projects/:id/merge_requests', async (context) => {
      const repository = projectFor(context, world, 'read')
      const { state = 'all', source_branch, target_branch, sort = 'desc', updated_after } = context.req.query()
      const iids = context.req.queries('iids[]')
      const matching = repository.pulls.filter(
        (pull) =>
          (state === 'all' || state === stateName(pull)) &&
          (source_branch === undefined || source_branch === pull.headBranch) &&
          (target_branch === undefined || target_branch === pull.baseBranch) &&
          (updated_after === undefined || Date.parse(pull.updatedAt) >= Date.parse(updated_after)) &&
          (iids === undefined || iids.includes(`${pull.number}`)),
      )
      const shown = pageOf(context, sort === 'asc' ? matching : matching.reverse())
      return context.json(await Promise.all(shown.map((pull) => listedJson(world, pull))))
    })
    .post('/projects/:id/merge_requests', async (context) => {
      const source = projectFor(context, world, 'read')
      const request = await bodyOf(context, NewMergeRequest)
      const target =
        request.target_project_id === undefined ? source : findProject(world, `${request.target_project_id}`)
      if (target === undefined) throw notFound('Project')
      const author = actorOf(context, world)
      if (!atLeast(hosting.role(source, author), 'write')) throw forbidden()
      const opened = await hosting.openPullRequest(target, {
        headRepository: source,
        headBranch: request.source_branch,
        baseBranch: request.target_branch,
        title: request.title,
        body: request.description ?? null,
        author,
      })
      switch (opened) {
        case 'exists': {
          const open = target.pulls.find((pull) => pull.state === 'open' && pull.headBranch === request.source_branch)
          throw new ApiError(409, [
            `Another open merge request already exists for this source branch: !${open?.number ?? 0}`,
          ])
        }
        case 'no-head':
          throw new ApiError(400, { source_branch: ["doesn't exist"] })
        case 'no-base':
          throw new ApiError(400, { target_branch: ["doesn't exist"] })
        case 'no-commits':
          throw new ApiError(422, { base: ['There are no commits between the branches'] })
        default:
          return context.json(await mergeRequestJson(world, opened, context), 201)
      }
    })
    .get('/projects/:id/merge_requests/:iid', async (context) => {
      const pull = mergeRequestOf(context, projectFor(context, world, 'read'))
      if (world.faults.strikes('staleRead', `pull ${pull.number}`)) throw notFound()
      if (pull.state === 'merged' && world.faults.strikes('staleMerge'))
        return context.json({
          ...(await mergeRequestJson(world, beforeMergeIsRecorded(pull), context)),
          state: 'locked',
        })
      return context.json(await mergeRequestJson(world, pull, context))
    })
    .put('/projects/:id/merge_requests/:iid', async (context) => {
      const pull = mergeRequestOf(context, projectFor(context, world, 'read'))
      const actor = actorOf(context, world)
      if (pull.author !== actor && !atLeast(hosting.role(pull.repository, actor), 'write')) throw forbidden()
      const { title, description, state_event, target_branch } = await bodyOf(context, ChangedMergeRequest)
      if (target_branch !== undefined) pull.baseBranch = target_branch
      const change = {
        ...(title === undefined ? {} : { title }),
        ...(description === undefined ? {} : { body: description }),
      }
      hosting.editPullRequest(pull, change, actor)
      if (state_event === 'close') hosting.closePullRequest(pull, actor)
      if (state_event === 'reopen') hosting.reopenPullRequest(pull, actor)
      return context.json(await mergeRequestJson(world, pull, context))
    })
    .put('/projects/:id/merge_requests/:iid/merge', async (context) => {
      const pull = mergeRequestOf(context, projectFor(context, world, 'read'))
      const actor = actorOf(context, world)
      if (!mayMerge(pull.repository, pull.baseBranch, hosting.role(pull.repository, actor)))
        throw new ApiError(401, '401 Unauthorized')
      const { sha, squash, merge_commit_message } = await bodyOf(context, Merge)
      const merged = await hosting.mergePullRequest(pull, actor, {
        method: squash ? 'squash' : 'merge',
        message: merge_commit_message ?? mergeMessage(pull),
        ...(sha === undefined ? {} : { expectedHead: sha }),
      })
      if ('sha' in merged) return context.json(await mergeRequestJson(world, pull, context))
      switch (merged.refused) {
        case 'head-moved':
          throw new ApiError(409, 'SHA does not match HEAD of source branch')
        case 'not-open':
          throw new ApiError(405, '405 Method Not Allowed')
        case 'conflict':
        case 'base-moved':
          throw new ApiError(422, 'Branch cannot be merged')
        default:
          return merged.refused satisfies never
      }
    })
    .get('/projects/:id/merge_requests/:iid/changes', async (context) => {
      const pull = mergeRequestOf(context, projectFor(context, world, 'read'))
      const changes = (await filesOf(pull)).map(diffJson)
      return context.json({ ...(await mergeRequestJson(world, pull, context)), changes, overflow: false })
    })
    .get('/projects/:id/merge_requests/:iid/diffs', async (context) => {
      const pull = mergeRequestOf(context, projectFor(context, world, 'read'))
      return context.json(pageOf(context, await filesOf(pull)).map(diffJson))
    })
    .get('/projects/:id/merge_requests/:iid/commits', async (context) => {
      const pull = mergeRequestOf(context, projectFor(context, world, 'read'))
      const base = pull.versions.at(-1)?.base ?? pull.baseSha
      const shas = pageOf(context, await pull.repository.git.log(`${base}..${pull.headSha}`))
      return context.json(await commitsJson(world, pull.repository, shas))
    })
    .get('/projects/:id/repository/commits/:sha/merge_requests', async (context) => {
      const repository = projectFor(context, world, 'read')
      const sha = await repository.git.resolve(context.req.param('sha'))
      if (sha === undefined) throw notFound('Commit')
      const found: PullRequest[] = []
      for (const pull of repository.pulls) {
        const base = pull.versions.at(-1)?.base ?? pull.baseSha
        const within =
          (await repository.git.isAncestor(sha, pull.headSha)) && !(await repository.git.isAncestor(sha, base))
        if (within || pull.merge?.sha === sha) found.push(pull)
      }
      return context.json(await Promise.all(pageOf(context, found).map((pull) => listedJson(world, pull))))
    })
    .get('/projects/:id/merge_requests/:iid/versions', (context) => {
      const pull = mergeRequestOf(context, projectFor(context, world, 'read'))
      const newestFirst = pageOf(context, [...pull.versions].reverse())
      return context.json(newestFirst.map((version) => versionJson(pull, version)))
    })
    .get('/projects/:id/merge_requests/:iid/versions/:version', async (context) => {
      const pull = mergeRequestOf(context, projectFor(context, world, 'read'))
      const version = pull.versions.find(({ id }) => `${id}` === context.req.param('version'))
      if (version === undefined) throw notFound()
      const { git } = pull.repository
      const diffs = (await git.diff(version.base, version.head)).map(diffJson)
      const commits = await commitsJson(world, pull.repository, await git.log(`${version.base}..${version.head}`))
      return context.json({ ...versionJson(pull, version), commits, diffs })
    })
    .get('/projects/:id/merge_requests/:iid/approvals', (context) =>
      context.json(approvalsJson(mergeRequestOf(context, projectFor(context, world, 'read')))),
    )
    .post('/projects/:id/merge_requests/:iid/pipelines', (context) => {
      const { repository, number, headSha: sha } = mergeRequestOf(context, projectFor(context, world, 'write'))
      const ref = `refs/merge-requests/${number}/head`
      return context.json(
        pipelineJson(world, createPipeline(world, { repository, sha, ref, source: 'merge_request_event' })),
      )
    })
    .post('/projects/:id/merge_requests/:iid/approve', async (context) => {
      const pull = mergeRequestOf(context, projectFor(context, world, 'write'))
      const { sha } = await bodyOf(context, z.object({ sha: z.string().optional() }))
      if (sha !== undefined && sha !== pull.headSha) throw new ApiError(409, 'SHA does not match HEAD of source branch')
      hosting.addReview(pull, actorOf(context, world), 'APPROVED', '')
      return context.json(approvalsJson(pull), 201)
    })
}
