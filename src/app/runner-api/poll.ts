import type { PollResponse, PollRequest } from '../../core/protocol/wire.ts'
import type { RepoRef } from '../../ports/forge.ts'
import { after, type App } from '../app.ts'
import { forEachDocument, listAll } from '../state/update-document.ts'
import { claimJob } from '../jobs/claim-job.ts'
import { claimRotation } from '../rotation/claim-rotation.ts'
import {
  type ClusterDocument,
  type FactsDocument,
  type JobDocument,
  keys,
  type OpenPullRequestDocument,
  type RunnerDocument,
} from '../state/documents.ts'
import { plannerMismatch } from '../runners/planner-mismatch.ts'
import { eligibleRunners, enrolledRunners, isInMaintenance } from '../runners/eligible-runners.ts'
import {
  factsAreOutdated,
  isRecentlyPlanned,
  mayClaimJob,
  mayClaimRotation,
  mayRequestFacts,
  type PolledCluster,
  pollResponse,
  type PollResult,
} from './decide-poll.ts'
import { CHECK_CLUSTER, recheckTime } from '../tasks/cluster-tasks.ts'
import { scheduleTask } from '../tasks/task.ts'
import { hasWatchList } from './decide-watch-list.ts'
import { nextPreview } from './previews.ts'
import { recordCapabilities } from './record-capabilities.ts'

/** Minimum interval between requests for one cluster's facts. Gathering them takes up to a minute. */
const FACTS_RETRY_MS = 30_000
const MAX_FACTS_RETRY_MS = 300_000

/** A runner that was silent for this long may have been reported as offline. */
const ABSENCE_MS = 60_000

/** Handles a runner's poll: assigns it a job, a rotation task or a preview, or asks it for facts. */
export async function poll(app: App, runner: RunnerDocument, request: PollRequest): Promise<PollResponse> {
  const now = await app.store.now()
  const runnerChanged =
    (await recordCapabilities(app, runner, request)) || after(runner.lastSeen ?? now, ABSENCE_MS) < now
  const result: PollResult = { factsRequests: [], notes: [], watched: [], hasRecentPlan: false }
  for (const repo of runner.repositories) {
    const repository = await loadRepository(app, repo)
    result.hasRecentPlan ||= repository.openPullRequests.some((open) => isRecentlyPlanned(open, now))
    const context = { ...repository, runner, runnerChanged, request, now }
    if (request.config?.policy.previews !== undefined) result.preview ??= await nextPreview(app, context)
    await forEachDocument<ClusterDocument>(app.store, keys.clusters(repo), (cluster) =>
      pollCluster(app, context, cluster, result),
    )
  }
  return pollResponse(result, request.idle, plannerMismatch(runner.id, request.planners))
}

interface RepositoryState {
  readonly repo: RepoRef
  readonly openPullRequests: readonly OpenPullRequestDocument[]
  readonly runners: readonly RunnerDocument[]
}

interface PollContext extends RepositoryState {
  readonly runner: RunnerDocument
  /** The runner is new, was upgraded or reconfigured, or is back online. */
  readonly runnerChanged: boolean
  readonly request: PollRequest
  readonly now: string
}

async function loadRepository(app: App, repo: RepoRef): Promise<RepositoryState> {
  const open = await listAll<OpenPullRequestDocument>(app.store, keys.openPulls(repo))
  return { repo, openPullRequests: open.map(({ value }) => value), runners: await enrolledRunners(app, repo) }
}

async function loadCluster(
  app: App,
  { runners, runner, now }: PollContext,
  cluster: ClusterDocument,
): Promise<PolledCluster & { readonly jobSince: string | undefined }> {
  const job = cluster.job ? await app.store.get<JobDocument>(keys.job(cluster.job)) : undefined
  return {
    jobState: job?.value.job.state,
    jobSince: job?.value.since,
    orphaned: cluster.orphaned,
    eligible: eligibleRunners(runners, cluster.cluster, now).some(({ id }) => id === runner.id),
  }
}

/** Adds to `result` after each write, so that a claim is still delivered if a later read finds an invalid document. */
async function pollCluster(
  app: App,
  context: PollContext,
  cluster: ClusterDocument,
  result: PollResult,
): Promise<void> {
  const { repo, runner, request, now } = context
  const { cluster: name, wanted: desired } = cluster
  const state = await loadCluster(app, context, cluster)
  if (request.watches && state.eligible && hasWatchList(cluster)) result.watched.push(cluster)
  const isActive = state.jobState === 'queued' || state.jobState === 'running'
  if (isActive && context.runnerChanged) await scheduleTask(app, CHECK_CLUSTER, cluster)
  if (isInMaintenance(context.runners, name, now)) return
  if (state.jobState === 'queued' && state.eligible)
    result.queuedMs = Math.min(result.queuedMs ?? Infinity, Date.parse(now) - Date.parse(state.jobSince ?? now))

  const claim = mayClaimJob(state, request.idle, result) ? await claimJob(app, cluster, runner, request) : undefined
  if (claim?.outcome === 'claimed') result.job = claim.job
  if (claim?.outcome === 'not-yet') result.notes.push(claim.why)
  if (mayClaimRotation(state, request.idle, result)) {
    const rotation = await claimRotation(app, cluster, runner)
    if (rotation) result.rotation = rotation
  }

  const requiredForClaim = claim?.outcome === 'not-yet' && claim.needsFacts
  if (desired === undefined || !mayRequestFacts(state, requiredForClaim, result)) return
  const facts = (await app.store.get<FactsDocument>(keys.facts(repo, name)))?.value
  const inReview = context.openPullRequests.some(({ clusters }) => clusters.includes(name))
  if (!requiredForClaim && !factsAreOutdated(facts, desired, inReview, now)) return
  const waitingSince = requiredForClaim && state.jobState === 'queued' ? state.jobSince : undefined
  if (await reserveFactsRequest(app, keys.factsAsked(repo, name), now, waitingSince)) {
    result.factsRequests.push({ repository: repo.id, cluster: name, commit: desired.commit })
  }
}

/**
 * Rate-limits requests for facts, so that an unreachable site is not probed on every poll.
 * @param waitingSince - Since when a job has waited for these facts. The longer that lasts, the less often they are requested.
 */
async function reserveFactsRequest(app: App, key: string, now: string, waitingSince = now): Promise<boolean> {
  const expiresAt = [recheckTime(waitingSince, now, FACTS_RETRY_MS), after(now, MAX_FACTS_RETRY_MS)].toSorted()[0]!
  return (await app.store.put(key, { at: now }, undefined, { expiresAt })) !== undefined
}
