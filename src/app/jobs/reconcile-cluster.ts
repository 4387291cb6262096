import { PLANNER } from '../../core/model/plan.ts'
import type { RepoRef } from '../../ports/forge.ts'
import type { Stored } from '../../ports/store.ts'
import type { App } from '../app.ts'
import { schedulePublish } from '../publish/publish.ts'
import { type ClusterDocument, type FactsDocument, type JobDocument, keys } from '../state/documents.ts'
import { type ClusterState, decideNextJob, type JobDecision, needsFacts, needsRunners } from './decide-next-job.ts'
import { eligibleRunners, enrolledRunners } from '../runners/eligible-runners.ts'
import { handOver, markResolved } from './job-history.ts'
import { planJob } from './plan-job.ts'
import { releaseCluster } from './release-cluster.ts'
import { createJob, linkToPullRequest, replaceJob, type WriteOutcome } from './write-job.ts'
import { recordJobState } from '../state/cluster-counts.ts'
import { indexRun } from './run-index.ts'
import { CHECK_CLUSTER, DETECT_DRIFT } from '../tasks/cluster-tasks.ts'
import { scheduleTask } from '../tasks/task.ts'
import { nextCheck } from './next-check.ts'
import { NOTIFY_JOB, scheduleWatch, WATCH_CLUSTER } from '../tasks/watch-tasks.ts'

/** Each state change takes one iteration, and each write conflict another. */
const MAX_ITERATIONS = 10

/**
 * Reconciles a cluster's job with its desired state and newest facts: creates, queues, holds or ends the job, and
 * sets the cluster's timer. Idempotent.
 * @param options.unlessDecided - Keep a decision that was made from the same desired state and facts. Timers set
 *   this because planning reads from the forge; a policy change arrives with a push, which plans again.
 */
export async function reconcileCluster(
  app: App,
  repo: RepoRef,
  cluster: string,
  options: { readonly unlessDecided?: boolean } = {},
): Promise<void> {
  await converge(app, repo, cluster, options.unlessDecided ?? false)
  await recordJobState(app, repo, cluster)
  const document = (await app.store.get<ClusterDocument>(keys.cluster(repo, cluster)))?.value
  const job = document?.job === undefined ? undefined : await app.store.get<JobDocument>(keys.job(document.job))
  const at = document && job && nextCheck(document, job.value, await app.store.now())
  if (at !== undefined) await scheduleTask(app, CHECK_CLUSTER, { repo, cluster }, at)
  if (document === undefined) return
  if (job) await indexRun(app, job.value)
  if (job) await markResolved(app, job.value)
  await scheduleTask(app, DETECT_DRIFT, { repo, cluster })
  await scheduleWatch(app, WATCH_CLUSTER, { repo, cluster })
  if (document.job !== undefined) await scheduleWatch(app, NOTIFY_JOB, document.job)
}

async function converge(app: App, repo: RepoRef, cluster: string, unlessDecided: boolean): Promise<void> {
  const newId = app.random.id()
  for (let iteration = 0; iteration < MAX_ITERATIONS; iteration += 1) {
    const stored = await app.store.get<ClusterDocument>(keys.cluster(repo, cluster))
    if (!stored) return
    const state = await loadClusterState(app, stored.value)
    const decision = decideNextJob(state, unlessDecided)
    if ((await applyDecision(app, { ...state, repo, stored, newId }, decision)) === 'done') return
  }
  app.log.warn('cluster reconciliation did not converge', { repo: repo.id, cluster })
}

async function loadClusterState(app: App, cluster: ClusterDocument): Promise<ClusterState> {
  const { repo, cluster: name, job: id } = cluster
  const now = await app.store.now()
  const current = id === undefined ? undefined : (await app.store.get<JobDocument>(keys.job(id)))?.value
  const state = { cluster, current, now }
  const facts = needsFacts(state) ? (await app.store.get<FactsDocument>(keys.facts(repo, name)))?.value : undefined
  const runners = needsRunners(state) ? eligibleRunners(await enrolledRunners(app, repo), name, now) : []
  return { ...state, facts, hasUpgradedRunner: runners.some(({ planners }) => planners?.includes(PLANNER)) }
}

interface WriteContext extends ClusterState {
  readonly repo: RepoRef
  /** The version of the cluster's document that the decision is based on. */
  readonly stored: Stored<ClusterDocument>
  /** The same in every iteration, so that a retry reuses the job document. */
  readonly newId: string
}

async function applyDecision(
  app: App,
  context: WriteContext,
  { releaseLease, action }: JobDecision,
): Promise<WriteOutcome> {
  const { repo, stored, facts, now } = context
  const inputs = { repo, cluster: stored.value.cluster, facts }
  if (releaseLease && context.current) await releaseCluster(app, context.current)
  switch (action.kind) {
    case 'none':
      return 'done'
    case 'report-queued':
      await schedulePublish(app, { repo, kind: 'run', number: action.pullRequest })
      return 'done'
    case 'link':
      await linkToPullRequest(app, action.current)
      return 'done'
    case 'end':
      return replaceJob(app, action.current, action.job, now)
    case 'replan': {
      const { current, desired, decidedFrom } = action
      const { id, createdAt } = current.job.order
      const { job, plan, turnsAt } = await planJob(app, { ...inputs, id, desired, started: current.fence > 0 }, now)
      await linkToPullRequest(app, current)
      // Expiry counts from when the job is queued, however long it waited for approval or a maintenance window.
      const { expiresAt } = job.state === 'queued' && current.job.state !== 'queued' ? job.order : current.job.order
      const order = { ...job.order, createdAt, expiresAt }
      return replaceJob(app, current, { ...job, order }, now, { plan, decidedFrom, turnsAt })
    }
    case 'follow-up':
    case 'create': {
      const { desired, decidedFrom } = action
      const supersedes = action.kind === 'create' ? action.supersedes : undefined
      const planned = await planJob(app, { ...inputs, id: context.newId, desired, started: false }, now)
      if (action.kind === 'follow-up' && planned.job.state === 'succeeded' && action.current.plan !== undefined) {
        // That job was all that the cluster needed.
        const { repairsOnly: _, unreachableHosts: __, outages: ___, ...plan } = action.current.plan
        return replaceJob(app, action.current, action.current.job, now, { plan, decidedFrom, turnsAt: undefined })
      }
      const log = { chunks: 0, characters: 0, dropped: 0 }
      const created: JobDocument = { repo, ...planned, asked: desired.asked, fence: 0, decidedFrom, log, since: now }
      const resolves = context.current ? await handOver(app, context.current, facts?.facts) : []
      return createJob(app, stored, { ...created, ...(resolves.length > 0 && { resolves }) }, supersedes, now)
    }
    default:
      return action satisfies never
  }
}
