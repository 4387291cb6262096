import type { PollResponse, PollRequest, SignedJob, SignedRotation } from '../../core/model/wire.ts'
import type { RepoRef } from '../../ports/forge.ts'
import { after, type App } from '../app.ts'
import { updateDocument, forEachDocument, listAll } from '../state/update-document.ts'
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
import { plannerMismatch } from '../jobs/planner-mismatch.ts'
import { eligibleRunners, enrolledRunners } from '../jobs/eligible-runners.ts'

/** How soon a runner asks again: at once while something goes on, seldom otherwise; each costs a few reads. */
const PACE_BUSY_MS = 1_000
const PACE_IDLE_MS = 5_000

/** Somebody is at work on a pull that was planned this recently, and will soon merge it. */
const PULL_ATTENTION_MS = 300_000

/** Facts older than this are asked for again. */
const FACTS_AGE_MS = 600_000

/**
 * The same while an open pull changes the cluster, so that reviewers see it as it is. Pulls from forks do not count: a
 * text that is anybody's never causes a look at the machines.
 */
const FACTS_FOR_PULL_AGE_MS = 120_000

/** Between two requests for facts of one cluster: gathering them takes seconds to a minute. */
const FACTS_RETRY_MS = 30_000

/** Most clusters asked about in one answer, as the wire allows. */
const FACTS_WANTED = 50

/** How exactly the time of a runner's last sign of life is kept: a write for every poll would be wasted. */
const SEEN_PRECISION_MS = 10_000

/** Answers a runner that asks what to do. */
export async function poll(app: App, runner: RunnerDocument, request: PollRequest): Promise<PollResponse> {
  await noteSeen(app, runner, request)
  const now = await app.store.now()
  const wanted: { repository: string; cluster: string; commit: string }[] = []
  const mismatch = plannerMismatch(runner.id, request.planners)
  const notes = mismatch === undefined ? [] : [mismatch]
  let job: SignedJob | undefined
  let rotation: SignedRotation | undefined
  let busy = !request.idle

  for (const repo of runner.repositories) {
    const pulls = (await listAll<OpenPullRequestDocument>(app.store, keys.openPulls(repo))).map(({ value }) => value)
    const changed = new Set(pulls.flatMap((pull) => pull.clusters))
    if (pulls.some(({ plannedAt }) => after(plannedAt, PULL_ATTENTION_MS) > now)) busy = true
    const runners = await enrolledRunners(app, repo)
    await forEachDocument<ClusterDocument>(app.store, keys.clusters(repo), async (cluster) => {
      const current = cluster.job && (await app.store.get<JobDocument>(keys.job(cluster.job)))?.value.job
      const state = current ? current.state : undefined
      // A job may wait days for an outdated runner, which need not poll faster meanwhile.
      if (mismatch === undefined && (state === 'queued' || state === 'running')) busy = true
      const forOthers = !eligibleRunners(runners, cluster.cluster, now).some(({ id }) => id === runner.id)
      let factsWanted = false
      if (request.idle && !job && !forOthers) {
        const claim = await claimJob(app, cluster, runner, request)
        if (claim.outcome === 'given') job = claim.job
        if (claim.outcome === 'not-yet') {
          notes.push(claim.why)
          factsWanted = claim.factsWanted
        }
      }
      if (request.idle && !job && !rotation && state !== 'running' && !cluster.orphaned)
        rotation = await claimRotation(app, cluster, runner)
      if (cluster.wanted === undefined || cluster.orphaned || (state === 'running' && !factsWanted) || job) return
      if (forOthers) return
      const facts = (await app.store.get<FactsDocument>(keys.facts(repo, cluster.cluster)))?.value
      const ageMs = changed.has(cluster.cluster) ? FACTS_FOR_PULL_AGE_MS : FACTS_AGE_MS
      const { look } = cluster.wanted
      factsWanted ||= look !== undefined && (facts === undefined || facts.receivedAt < look.since)
      if ((factsWanted || stale(facts, now, ageMs)) && (await mayAsk(app, repo, cluster.cluster, now))) {
        wanted.push({ repository: repo.id, cluster: cluster.cluster, commit: cluster.wanted.commit })
      }
    })
  }
  return {
    ...(job === undefined ? {} : { job }),
    ...(rotation === undefined || job !== undefined ? {} : { rotation }),
    // A runner with a job to do looks at the cluster anyway.
    factsWanted: job ? [] : wanted.slice(0, FACTS_WANTED),
    paceMs: busy || rotation !== undefined || wanted.length > 0 ? PACE_BUSY_MS : PACE_IDLE_MS,
    ...(notes.length === 0 ? {} : { note: notes.join('; ').slice(0, 4_000) }),
  }
}

/** Whether to ask for facts now: a site that cannot be looked at must not be asked with every poll. */
async function mayAsk(app: App, repo: RepoRef, cluster: string, now: string): Promise<boolean> {
  const key = keys.factsAsked(repo, cluster)
  return (await app.store.put(key, { at: now }, undefined, { expiresAt: after(now, FACTS_RETRY_MS) })) !== undefined
}

function stale(facts: FactsDocument | undefined, now: string, ageMs: number): boolean {
  return facts === undefined || after(facts.receivedAt, ageMs) < now
}

async function noteSeen(app: App, runner: RunnerDocument, request: PollRequest): Promise<void> {
  const now = await app.store.now()
  await updateDocument<RunnerDocument>(app.store, keys.runner(runner.id), (known) => {
    if (!known) return undefined
    const recent = known.lastSeen !== undefined && after(known.lastSeen, SEEN_PRECISION_MS) > now
    const { version, planners, clusters = ['*'] } = request
    const same =
      known.version === version &&
      String(known.planners) === String(planners) &&
      String(known.clusters) === String(clusters)
    if (recent && same) return undefined
    return { ...known, lastSeen: now, version, planners, clusters }
  })
}
