import { lastCancel } from '../../core/policy/approval-order.ts'
import { inlineCode } from '../../core/report/escape.ts'
import { after, type App } from '../app.ts'
import { reconcileCluster } from '../jobs/reconcile-cluster.ts'
import { schedulePublish } from '../publish/publish.ts'
import { type ClusterDocument, type JobDocument, keys, RETENTION_MS } from '../state/documents.ts'
import { updateDocument } from '../state/update-document.ts'
import type { CommandContext } from './command-context.ts'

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
    return 'has no waiting or running job.'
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
    return `is cancelled; runner ${inlineCode(stopping.runner)} was offline. Completed steps are not rolled back.`
  }
  return stopping?.state === 'running'
    ? 'is being cancelled, including the steps in progress. Their state is checked when the job resumes.'
    : 'is cancelled.'
}
