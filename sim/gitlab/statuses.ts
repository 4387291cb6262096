import { Hono } from 'hono'
import * as z from 'zod'
import { mayMerge, type Repository } from '../git/hosted-repository.ts'
import { bodyOf } from './body.ts'
import { actorOf, projectFor } from './caller.ts'
import { pageOf } from './page.ts'
import { createPipeline, newestPipeline } from './pipelines.ts'
import { forbidden, notFound, ApiError } from './errors.ts'
import { userJson } from './users.ts'
import { withMilliseconds, type CommitStatus, type GitlabWorld } from './world.ts'

const NewStatus = z.object({
  state: z.enum(['pending', 'running', 'success', 'failed', 'canceled', 'skipped']),
  ref: z.string().optional(),
  name: z.string().optional(),
  context: z.string().optional(),
  target_url: z.string().max(255).nullish(),
  description: z.string().nullish(),
  coverage: z.coerce.number().optional(),
  pipeline_id: z.coerce.number().int().optional(),
})
const MAX_DESCRIPTION = 255
/** GitLab's names for state transitions, as used in its error messages. */
const TRANSITION = {
  pending: 'enqueue',
  running: 'run',
  success: 'success',
  failed: 'drop',
  canceled: 'cancel',
  skipped: 'skip',
} as const

function isFinished(state: CommitStatus['state']): boolean {
  return state !== 'pending' && state !== 'running'
}

function statusJson(world: GitlabWorld, status: CommitStatus) {
  return {
    id: status.id,
    sha: status.sha,
    ref: status.ref,
    status: status.state,
    name: status.name,
    target_url: status.targetUrl,
    description: status.description,
    created_at: withMilliseconds(status.createdAt),
    started_at: status.startedAt === null ? null : withMilliseconds(status.startedAt),
    finished_at: status.finishedAt === null ? null : withMilliseconds(status.finishedAt),
    allow_failure: false,
    coverage: null,
    pipeline_id: status.pipeline.id,
    author: userJson(world, status.author),
  }
}

/** The first branch that contains the commit, which may not be the intended one. Heads from forks are on no branch. */
async function branchWith({ git }: Repository, sha: string): Promise<string | undefined> {
  for (const [ref, head] of git.refs('refs/heads/')) {
    if (await git.isAncestor(sha, head)) return ref.slice('refs/heads/'.length)
  }
  return undefined
}

export function statusRoutes(world: GitlabWorld): Hono {
  const { hosting } = world
  return new Hono()
    .post('/projects/:id/statuses/:sha', async (context) => {
      const repository = projectFor(context, world, 'write')
      const request = await bodyOf(context, NewStatus)
      const sha = await repository.git.resolve(context.req.param('sha'))
      if (sha === undefined) throw notFound('Commit')
      const known = newestPipeline(world, repository, sha, request.ref)
      const ref = request.ref ?? known?.ref ?? (await branchWith(repository, sha))
      if (ref === undefined) throw notFound('References for commit')
      const name = request.name ?? request.context ?? 'default'
      const { description } = request
      if (description !== undefined && description !== null && description.length > MAX_DESCRIPTION) {
        throw new ApiError(400, { description: ['is too long (maximum is 255 characters)'] })
      }
      const now = hosting.now()
      const pipeline = known ?? createPipeline(world, { repository, sha, ref, source: 'external' })
      // `Ci::CreateCommitStatusService` creates the pipeline, and then requires `update_pipeline`. `Ci::PipelinePolicy` denies
      // that to a user who may neither push nor merge to its branch.
      if (!mayMerge(repository, pipeline.ref, hosting.role(repository, actorOf(context, world)))) throw forbidden()
      const open = world.statuses.findLast(
        (status) => status.pipeline === pipeline && status.name === name && !isFinished(status.state),
      )
      if (open?.state === request.state || (open?.state === 'running' && request.state === 'pending')) {
        const step = TRANSITION[request.state]
        throw new ApiError(
          400,
          `Cannot transition status via :${step} from :${open.state} (Reason(s): Status cannot transition via "${step}")`,
        )
      }
      const status: CommitStatus = open ?? {
        id: hosting.nextId(),
        repository,
        sha,
        ref,
        name,
        pipeline,
        state: request.state,
        description: null,
        targetUrl: null,
        author: actorOf(context, world),
        createdAt: now,
        startedAt: null,
        finishedAt: null,
      }
      if (open === undefined) world.statuses.push(status)
      status.state = request.state
      status.description = description === undefined ? status.description : description
      status.targetUrl = request.target_url === undefined ? status.targetUrl : request.target_url
      if (request.state === 'running') status.startedAt = now
      if (isFinished(request.state)) status.finishedAt = now
      return context.json(statusJson(world, status), 201)
    })
    .get('/projects/:id/repository/commits/:sha/statuses', async (context) => {
      const repository = projectFor(context, world, 'read')
      const sha = await repository.git.resolve(context.req.param('sha'))
      if (sha === undefined) throw notFound('Commit')
      const { all = 'false', name, ref } = context.req.query()
      const at = world.statuses.filter(
        (status) =>
          status.repository === repository &&
          status.sha === sha &&
          (name === undefined || status.name === name) &&
          (ref === undefined || status.ref === ref),
      )
      const newest = at.filter(
        (status) =>
          at.findLast(({ name: other, pipeline }) => other === status.name && pipeline === status.pipeline) === status,
      )
      return context.json(pageOf(context, all === 'true' ? at : newest).map((status) => statusJson(world, status)))
    })
}
