import * as z from 'zod'
import { isProblem, Problem } from '../../core/base/problem.ts'
import {
  BATCH_FILES,
  type Check,
  type DeploymentState,
  type ForgePublisher,
  type ForgeReader,
  type RepoRef,
  type Topic,
} from '../../ports/forge.ts'
import type { FileSource } from '../file-reader.ts'
import { ensureBranch } from '../ensure-branch.ts'
import { ensureExists, explainForbidden, withRetry } from '../forge-problem.ts'
import { hasMarker, withMarker } from '../marker.ts'
import { syncAnnotations } from './annotations.ts'
import { ALL_PAGES, complete, type GitlabClient } from './client.ts'
import { MergeRequest, pullOf } from './reader.ts'

/** GitLab allows 1,000,000 characters, but a comment that long is unreadable. */
const COMMENT_LIMIT = 200_000
const DESCRIPTION_LIMIT = 255
/** A merge request learns of a push, and then of its pipeline, after some seconds; longer on a busy instance. */
const PIPELINE_WAITS_MS = [1_000, 2_000, 4_000, 8_000] as const
const CI_FILE = '.gitlab-ci.yml'

const Note = z.looseObject({
  id: z.int(),
  body: z.string(),
  updated_at: z.string(),
  author: z.looseObject({ id: z.int() }),
})
const Status = z.looseObject({
  name: z.string(),
  status: z.string(),
  description: z.string().nullish(),
  target_url: z.string().nullish(),
  pipeline_id: z.int().nullish(),
})
/** The pipeline only saves requests, so an unexpected response does not fail the write. */
const PostedStatus = Status.pick({ pipeline_id: true }).catch({})
const Deployment = z.looseObject({ id: z.int(), sha: z.string(), status: z.string() })
interface CommitAction {
  readonly action: 'create' | 'update' | 'delete'
  readonly filePath: string
  readonly content?: string
}

const Commit = z.looseObject({ id: z.string(), parent_ids: z.array(z.string()).nullish() })

interface StatusTarget {
  readonly commit: string
  readonly ref?: string | undefined
  readonly pipeline?: number
  /** True if the pipeline that GitLab creates for the status will be the merge request's head pipeline. */
  readonly becomesHead?: boolean
  /** Where a fork's merge request would show the status. The token may have no access there. */
  readonly inFork?: { readonly project: number; readonly ref: string }
}

const CHECK_STATES: Readonly<Record<Check['state'], 'running' | 'success' | 'failed' | 'canceled'>> = {
  pending: 'running',
  success: 'success',
  failure: 'failed',
  'action-required': 'failed',
  neutral: 'canceled',
}

const DEPLOYMENT_STATES: Readonly<Record<DeploymentState, 'running' | 'success' | 'failed' | 'canceled'>> = {
  queued: 'running',
  'in-progress': 'running',
  success: 'success',
  failure: 'failed',
  inactive: 'canceled',
}

/** @see gitlab-org/gitlab, app/services/ci/create_commit_status_service.rb and app/policies/ci/pipeline_policy.rb */
export const PROTECTED_STATUS_REMEDY =
  'GitLab accepts a commit status on a protected branch only from a user who may merge or push to it. ' +
  'Add the token\'s user or role to "Allowed to merge" under Settings → Repository, or do without the status.'

/** @see gitlab-org/gitlab, app/policies/project_policy.rb (environments_disabled, builds_disabled) */
const explainDeployment = explainForbidden({
  remedy:
    'GitLab refuses the deployment. Turn on CI/CD and Environments under Settings → General → Visibility. ' +
    "If the environment is protected, allow the token's user to deploy to it.",
  retry: 'later',
})

export function gitlabPublisher(client: GitlabClient, reader: ForgeReader, source: FileSource): ForgePublisher {
  const { api } = client
  const id = (repo: RepoRef): number => Number(repo.id)

  async function findNote(repo: RepoRef, number: number, topic: Topic): Promise<z.infer<typeof Note> | undefined> {
    const self = await client.self()
    const notes = await client.request('listing notes', z.array(Note), () =>
      complete(
        'notes',
        api.MergeRequestNotes.all(id(repo), number, { sort: 'asc', orderBy: 'created_at', ...ALL_PAGES }),
      ),
    )
    return notes.find((note) => note.author.id === self.id && hasMarker(topic, note.body))
  }

  /**
   * Finds where to post a status so that the merge request shows it and waits for it: in its head pipeline. A pipeline
   * that CI creates later would replace ours, and one created before the merge request knows the commit never becomes
   * its head pipeline.
   */
  async function findStatusTarget(repo: RepoRef, number: number, commit: string): Promise<StatusTarget> {
    for (let attempt = 0; ; attempt++) {
      const merge = await withRetry(() =>
        client.request('reading a merge request', MergeRequest, () => api.MergeRequests.show(id(repo), number)),
      )
      const pipeline = merge.head_pipeline
      if (pipeline?.project_id === id(repo) && (await isPipelineFor(repo, pipeline, commit)))
        return { commit: pipeline.sha, ref: pipeline.ref, pipeline: pipeline.id }
      // A fork's head is on no branch of this project. Of external pipelines, its merge request shows only those on
      // the fork's branch (`pipelines_for_merge_request_finder.rb`).
      const project = merge.source_project_id
      if (project !== merge.target_project_id) {
        const ref =
          pipeline !== null && pipeline !== undefined && pipeline.sha === commit ? pipeline.ref : merge.source_branch
        const inFork = typeof project === 'number' ? { inFork: { project, ref } } : {}
        return { commit, ref: `refs/merge-requests/${number}/head`, ...inFork }
      }
      const waitMs = PIPELINE_WAITS_MS[attempt]
      const pipelineExpected = merge.sha !== commit || (await source.stat(repo, commit, [CI_FILE])).length > 0
      if (waitMs === undefined || !pipelineExpected)
        return { commit, ref: merge.source_branch, becomesHead: merge.sha === commit }
      await new Promise((resolve) => setTimeout(resolve, waitMs))
    }
  }

  /** Merged results pipelines and merge trains run on a merge commit that GitLab creates from the commit. */
  async function isPipelineFor(
    repo: RepoRef,
    { sha, ref }: { readonly sha: string; readonly ref: string },
    commit: string,
  ): Promise<boolean> {
    if (sha === commit || !/^refs\/merge-requests\/\d+\/(?:merge|train)$/.test(ref)) return sha === commit
    const merge = await withRetry(() =>
      client.request('reading a commit', Commit, () => api.Commits.show(id(repo), sha)),
    )
    return merge.parent_ids?.includes(commit) === true
  }

  /** @returns The pipeline that has the status, if GitLab names it. */
  async function setStatus(project: number, target: StatusTarget, check: Check): Promise<number | undefined> {
    const state = CHECK_STATES[check.state]
    const description = check.title.slice(0, DESCRIPTION_LIMIT)
    const ref = target.ref === undefined ? {} : { ref: target.ref }
    const statuses = await withRetry(() =>
      client.request('listing commit statuses', z.array(Status), () =>
        api.Commits.allStatuses(project, target.commit, { name: check.name, ...ref }),
      ),
    )
    const current = statuses.find(
      (status) =>
        status.name === check.name && (target.pipeline === undefined || status.pipeline_id === target.pipeline),
    )
    if (
      current?.status !== state ||
      current.description !== description ||
      (current.target_url ?? undefined) !== check.detailsUrl
    ) {
      try {
        const posted = await client.request('setting a commit status', PostedStatus, () =>
          api.Commits.editStatus(project, target.commit, state, {
            name: check.name,
            description,
            ...ref,
            ...(check.detailsUrl === undefined ? {} : { targetUrl: check.detailsUrl }),
          }),
        )
        return posted.pipeline_id ?? undefined
      } catch (error) {
        // GitLab rejects a transition to the current state.
        if (!isProblem(error, 'forge.refused') || !/cannot transition/i.test((error as Problem).what)) throw error
      }
    }
    return current?.pipeline_id ?? undefined
  }

  return {
    commentLimit: COMMENT_LIMIT,
    async upsertComment(repo, number, topic, markdown) {
      const body = withMarker(topic, markdown)
      let note = await ensureExists(
        () => withRetry(() => findNote(repo, number, topic)),
        () => client.request('writing a note', Note, () => api.MergeRequestNotes.create(id(repo), number, body)),
      )
      if (note.body.replaceAll('\r\n', '\n') !== body)
        note = await withRetry(() =>
          client.request('editing a note', Note, () => api.MergeRequestNotes.edit(id(repo), number, note.id, { body })),
        )
      return { id: String(note.id), body: note.body, updatedAt: new Date(note.updated_at).toISOString() }
    },

    async addReaction(repo, number, commentId) {
      try {
        await client.request('reacting to a note', z.unknown(), () =>
          api.MergeRequestNoteAwardEmojis.award(id(repo), number, Number(commentId), 'eyes'),
        )
      } catch (error) {
        // GitLab rejects a repeated reaction with 404 and this text.
        if (!/has already been taken/.test(String(error))) throw error
      }
    },

    async upsertCheck(repo, number, check) {
      const target: StatusTarget =
        number === undefined
          ? { commit: check.commit, ref: check.branch }
          : await findStatusTarget(repo, number, check.commit)
      // A merge request waits for its status, so only that one is worth retrying.
      const pipeline = await setStatus(id(repo), target, check).catch(
        explainForbidden({ remedy: PROTECTED_STATUS_REMEDY, retry: number === undefined ? 'never' : 'later' }),
      )
      if (target.inFork !== undefined)
        await setStatus(target.inFork.project, { commit: target.commit, ref: target.inFork.ref }, check).catch(
          (error: unknown) => {
            // The fork's owner decides who may post there, and can delete the branch at any time.
            if (!['forge.forbidden', 'forge.not-found', 'forge.refused'].some((code) => isProblem(error, code)))
              throw error
          },
        )
      if (number !== undefined) await syncAnnotations(client, repo, number, check.annotations)
      return target.becomesHead === true ? pipeline?.toString() : undefined
    },

    async deployment(repo, { environment, commit, branch, state }) {
      const desired = DEPLOYMENT_STATES[state]
      const find = async (): Promise<z.infer<typeof Deployment> | undefined> => {
        const listed = await client.request('listing deployments', z.array(Deployment), () =>
          api.Deployments.all(id(repo), { environment, orderBy: 'id', sort: 'desc', perPage: 20, maxPages: 1 }),
        )
        const newest = listed.find((deployment) => deployment.sha === commit)
        // A finished deployment cannot run again, so resuming creates a new one.
        return desired === 'running' && newest?.status !== 'running' ? undefined : newest
      }
      const present = await ensureExists(
        () => withRetry(find),
        () =>
          client.request('creating a deployment', Deployment, () =>
            api.Deployments.create(id(repo), environment, commit, branch, false, { status: desired }),
          ),
      ).catch(explainDeployment)
      if (present.status !== desired)
        await client
          .request('updating a deployment', z.unknown(), () => api.Deployments.edit(id(repo), present.id, desired))
          .catch(explainDeployment)
    },

    async commitFiles(repo, branch, expectedHead, files, message) {
      if ((await reader.branchHead(repo, branch)) !== expectedHead) return undefined
      const paths = [...files.keys()]
      const present = new Set<string>()
      for (let at = 0; at < paths.length; at += BATCH_FILES)
        for (const { path } of await source.stat(repo, expectedHead, paths.slice(at, at + BATCH_FILES)))
          present.add(path)
      const actions = [...files].flatMap(([filePath, content]): CommitAction[] => {
        if (content === null) return present.has(filePath) ? [{ action: 'delete' as const, filePath }] : []
        return [{ action: present.has(filePath) ? ('update' as const) : ('create' as const), filePath, content }]
      })
      if (actions.length === 0) return expectedHead
      try {
        const commit = await client.request('writing a commit', Commit, () =>
          api.Commits.create(id(repo), branch, message, actions),
        )
        // If a user pushed in between, the commit has another parent and the caller must plan again.
        return commit.parent_ids?.[0] === expectedHead ? commit.id : undefined
      } catch (error) {
        const head = await reader.branchHead(repo, branch)
        if (head !== undefined && head !== expectedHead) return undefined
        throw error
      }
    },

    createBranch: (repo, branch, commit) =>
      ensureBranch(
        branch,
        commit,
        () => reader.branchHead(repo, branch),
        () => client.request('creating a branch', z.unknown(), () => api.Branches.create(id(repo), branch, commit)),
      ),

    async createPullRequest(repo, { branch, base, title, body }) {
      return ensureExists(
        async () => (await reader.openPullRequests(repo)).find((open) => open.headBranch === branch && !open.fork),
        async () => {
          const opened = await client.request('opening a merge request', MergeRequest, () =>
            api.MergeRequests.create(id(repo), branch, base, title, { description: body, removeSourceBranch: true }),
          )
          return pullOf(repo, opened)
        },
      )
    },
  }
}
