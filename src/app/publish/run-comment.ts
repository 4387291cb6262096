import { byCodeUnit } from '../../core/base/order.ts'
import type { QueuedChange } from '../../core/report/queued.ts'
import type { KeyRow } from '../../core/report/rotation/key-table.ts'
import { reportRun, type RunRecord } from '../../core/report/run.ts'
import { credentialSection } from '../../core/report/rotation/credential.ts'
import { identitySection } from '../../core/report/rotation/age-key.ts'
import { pullRequestPrefix } from '../../core/report/pull-request-prefix.ts'
import { rotationSection } from '../../core/report/rotation/deploy-key.ts'
import { type AnyRotation, requestingPullRequest } from '../../core/rotation/base.ts'
import type { App } from '../app.ts'
import { clusterUrl } from '../dashboard-links.ts'
import { destructionKeys, type ListingComment } from '../approvals/listed-changes.ts'
import {
  type ClusterDocument,
  type FactsDocument,
  type JobDocument,
  keys,
  type StepDurationsDocument,
  type PullRequestDocument,
} from '../state/documents.ts'
import { keyStatus, appTokenRows, runnerKeyRows } from '../status/key-status.ts'
import { plannerMismatch } from '../runners/planner-mismatch.ts'
import { eligibleRunners, enrolledRunners, isInMaintenance } from '../runners/eligible-runners.ts'
import { configError } from '../runners/runner-denials.ts'

/** A pull request's run comment: its jobs and rotations. `undefined` if there are none. */
export async function runComment(
  app: App,
  pull: PullRequestDocument,
  limit: number,
): Promise<ListingComment | undefined> {
  const enrolled = await enrolledRunners(app, pull.repo)
  const now = await app.store.now()
  const runs = []
  const changes: string[] = []
  for (const [cluster, id] of Object.entries(pull.jobs)) {
    const document = (await app.store.get<JobDocument>(keys.job(id)))?.value
    if (!document) continue
    const { job, plan } = document
    const facts = (await app.store.get<FactsDocument>(keys.facts(pull.repo, cluster)))?.value.facts
    const durations = (await app.store.get<StepDurationsDocument>(keys.pace(pull.repo, cluster)))?.value.pace
    const runners = eligibleRunners(enrolled, cluster, now)
    const runnerSeen = runners
      .flatMap(({ lastSeen }) => (lastSeen === undefined ? [] : [lastSeen]))
      .sort(byCodeUnit)
      .at(-1)
    const mismatches = runners.flatMap((runner) => {
      const invalid = configError(runner)
      return plannerMismatch(runner.id, runner.planners) ?? (invalid === undefined ? [] : `${invalid}.`)
    })
    const pending =
      job.state === 'succeeded' || job.state === 'superseded' || document.resolvedBy !== undefined ? undefined : plan
    if (pending) changes.push(...destructionKeys(pending))
    runs.push({
      cluster,
      ...(await runRecord(app, document)),
      earlier: await earlierRuns(app, pull.earlierJobs?.[cluster] ?? []),
      result: document.result,
      dashboardUrl: clusterUrl(app, pull.repo, cluster),
      runners: runners.length,
      inMaintenance: isInMaintenance(enrolled, cluster, now),
      ...(mismatches.length > 0 && { plannerMismatches: mismatches }),
      ...(plan && { steps: plan.steps }),
      ...(pending && { plan: { ...pending, destroys: [] }, destroys: pending.destroys }),
      destroyed: job.state === 'succeeded' ? plan?.destroys : undefined,
      ...(durations && { durations }),
      ...(facts && job.state === 'succeeded' && { facts }),
      ...(runnerSeen !== undefined && { runnerSeen }),
      ...(job.state === 'running' && !enrolled.some((runner) => runner.id === job.runner) && { holderRevoked: true }),
    })
  }
  const keyParts = await keySections(app, pull)
  const queued = await queuedChanges(app, pull)
  if (runs.length === 0 && queued.length === 0 && keyParts.rotations.length === 0) return undefined
  const prefix = pullRequestPrefix(pull.repo.forge)
  const report = { runs, queued, ...keyParts, prefix, now: app.clock.now(), limit }
  return { markdown: reportRun(report), changes }
}

async function runRecord(app: App, document: JobDocument): Promise<RunRecord> {
  const { job, resolvedBy } = document
  const laterId = job.state === 'superseded' ? job.byJob : resolvedBy
  const later = laterId === undefined ? undefined : (await app.store.get<JobDocument>(keys.job(laterId)))?.value
  const successor = later && { order: later.job.order, logUrl: logOf(app, later).logUrl }
  return { job, successor, ...logOf(app, document) }
}

async function earlierRuns(app: App, ids: readonly string[]): Promise<readonly RunRecord[]> {
  const records: RunRecord[] = []
  for (const id of ids) {
    const document = (await app.store.get<JobDocument>(keys.job(id)))?.value
    if (document) records.push(await runRecord(app, document))
  }
  return records
}

function logOf({ settings }: App, { job, fence }: JobDocument): Pick<RunRecord, 'logUrl' | 'logCommand'> {
  const { id } = job.order
  if (fence === 0) return {}
  return settings.localOnly ? { logCommand: `slipway logs ${id}` } : { logUrl: `${settings.publicUrl}/runs/${id}` }
}

/** The rotations that involve this pull request, and the key table of its clusters. */
async function keySections(
  app: App,
  pull: PullRequestDocument,
): Promise<{ readonly rotations: readonly string[]; readonly keys: readonly KeyRow[] }> {
  const all = await keyStatus(app, pull.repo)
  const ours = (rotation: AnyRotation): boolean =>
    requestingPullRequest(rotation) === pull.number || rotation.pull === pull.number
  const prefix = pullRequestPrefix(pull.repo.forge)
  const sections = all.flatMap(({ cluster, rotation, identityRotation, credentialRotations }) => [
    ...credentialRotations.filter(ours).map((one) => ({ cluster, text: credentialSection(one, prefix) })),
    ...(rotation && ours(rotation) ? [{ cluster, text: rotationSection(rotation) }] : []),
    ...(identityRotation && ours(identityRotation)
      ? [{ cluster, text: identitySection(identityRotation, prefix) }]
      : []),
  ])
  const about = new Set([...sections.map(({ cluster }) => cluster), ...Object.keys(pull.jobs)])
  const rows = all.filter(({ cluster }) => about.has(cluster)).flatMap((one) => one.keys)
  return {
    rotations: sections.map(({ text }) => text),
    keys:
      rows.length === 0
        ? []
        : [...rows, ...(await runnerKeyRows(app, pull.repo)), ...(await appTokenRows(app, pull.repo.forge))],
  }
}

/** Clusters that a merged pull request changes but has no job for, with the reason. */
async function queuedChanges(app: App, pull: PullRequestDocument): Promise<readonly QueuedChange[]> {
  if (pull.state !== 'merged') return []
  const queued: QueuedChange[] = []
  for (const cluster of Object.keys(pull.clusters).filter((name) => pull.jobs[name] === undefined)) {
    const by = pull.heldBy?.[cluster]
    if (by !== undefined) {
      queued.push({ cluster, why: 'covered', by })
      continue
    }
    const document = (await app.store.get<ClusterDocument>(keys.cluster(pull.repo, cluster)))?.value
    const { wanted: desired, job: id } = document ?? {}
    const ahead = id === undefined ? undefined : (await app.store.get<JobDocument>(keys.job(id)))?.value
    if (desired === undefined || ahead === undefined || document?.orphaned === true) continue
    const { state } = ahead.job
    if (desired.pull === pull.number && state === 'running' && ahead.asked < desired.asked)
      queued.push({ cluster, why: 'runs-first', job: ahead.job })
    if (desired.pull === undefined && state === 'waiting' && pull.changes?.includes(cluster) === true)
      queued.push({ cluster, why: 'pushed-over' })
  }
  return queued
}
