import { lastCancel } from '../../core/policy/approval-order.ts'
import { inlineCode } from '../../core/report/escape.ts'
import type { RepoRef } from '../../ports/forge.ts'
import { after, type App } from '../app.ts'
import { reconcileCluster } from '../jobs/reconcile-cluster.ts'
import { schedulePublish } from '../publish/publish.ts'
import { type ClusterDocument, type JobDocument, keys, RETENTION_MS } from '../state/documents.ts'
import { updateDocument } from '../state/update-document.ts'
import { scheduleRepair } from '../tasks/cluster-tasks.ts'
import type { CommandContext } from './command-context.ts'

/**
 * A cancel that withdraws the approvals of a pull request's deletions may also be meant for a destructive run, so it stops
 * those too. Other runs continue.
 * @returns A reply for each cluster with such a run.
 */
export async function cancelDestructions(
  app: App,
  repo: RepoRef,
  names: readonly string[],
  context: CommandContext,
): Promise<readonly string[]> {
  const replies: string[] = []
  for (const name of names) {
    const cluster = (await app.store.get<ClusterDocument>(keys.cluster(repo, name)))?.value
    if (cluster?.job === undefined) continue
    const { job, plan } = (await app.store.get<JobDocument>(keys.job(cluster.job)))?.value ?? {}
    if (job?.state === 'succeeded' || plan === undefined || plan.destroys.length === 0) continue
    await scheduleRepair(app, repo, name)
    replies.push(`${inlineCode(name)}: ${await cancelJob(app, cluster, context)}`)
  }
  return replies
}

/** Cancels a cluster's job. A restart needs all approvals again, even if the job had already stopped. */
export async function cancelJob(
  app: App,
  { repo, cluster: name }: ClusterDocument,
  { author: by, given, receivedAt }: CommandContext,
): Promise<string> {
  const updated = await updateDocument<ClusterDocument>(app.store, keys.cluster(repo, name), (current) => {
    if (!current?.wanted) return undefined
    const { approval: _, ...desired } = current.wanted
    return { ...current, wanted: desired, cancelledAt: receivedAt, lastCancel: lastCancel(current.lastCancel, given) }
  })
  const cluster = updated.document?.value
  const id = cluster?.job
  const stored = id === undefined ? undefined : (await app.store.get<JobDocument>(keys.job(id)))?.value
  if (!cluster || id === undefined || !stored || !['waiting', 'queued', 'running'].includes(stored.job.state))
    return 'no run was waiting or in progress.'
  const now = await app.store.now()
  const { document } = await updateDocument<JobDocument>(
    app.store,
    keys.job(id),
    (current) => {
      if (!current) return undefined
      const { job } = current
      if (job.state === 'running')
        return job.cancelAsked ? undefined : { ...current, job: { ...job, cancelAsked: true } }
      if (job.state !== 'queued' && job.state !== 'waiting') return undefined
      const progress = { lastSeq: 0, total: 0, done: [], running: [], failed: [] }
      return { ...current, since: now, job: { order: job.order, state: 'cancelled', by, progress } }
    },
    { expiresAt: after(now, RETENTION_MS) },
  )
  await schedulePublish(app, { repo, kind: 'deployment', cluster: name })
  const stopping = document?.value.job
  if (stopping?.state === 'running' && stopping.leaseUntil <= now) {
    // No runner will acknowledge the cancellation.
    await reconcileCluster(app, repo, name)
    return `the run was cancelled; runner ${inlineCode(stopping.runner)} was offline. Completed steps are not rolled back.`
  }
  return stopping?.state === 'running'
    ? 'the runner was asked to stop, including the steps in progress. Their state is checked when the job resumes.'
    : 'the run was cancelled.'
}
