import { after, type App } from '../app.ts'
import { schedulePublish } from '../publish/publish.ts'
import { continueRotations, republishRotations } from '../rotation/continue-rotations.ts'
import { type ClusterDocument, type JobDocument, keys } from '../state/documents.ts'
import {
  CHECK_CLUSTER,
  type ClusterKey,
  RECONCILE_CLUSTER,
  REPAIR_CLUSTER,
  START_DUE_ROTATIONS,
} from '../tasks/cluster-tasks.ts'
import { scheduleTask, type TaskDefinition } from '../tasks/task.ts'
import { markUnplannable } from '../tasks/mark-unplannable.ts'
import { reconcileCluster } from './reconcile-cluster.ts'

/** A job that ended longer ago is not published again, so that an upgrade does not edit old comments. */
const REPUBLISH_MS = 3_600_000

/** Try again an hour after the last attempt, because only these tasks set the cluster's timers. */
const RETRY_AFTER_GIVING_UP_MS = 3_600_000

/** Plans a cluster's job again, because its spec, its facts, the policy or the release may have changed. */
export const reconcileClusterTask: TaskDefinition<ClusterKey> = {
  ...RECONCILE_CLUSTER,
  run: (app, { repo, cluster }) => reconcileCluster(app, repo, cluster),
  giveUp,
}

/** A cluster's timer: for a lease, a job's expiry, an approval, a maintenance window, an offline runner or a rotation. */
export const checkClusterTask: TaskDefinition<ClusterKey> = {
  ...CHECK_CLUSTER,
  run: (app, key) => checkCluster(app, key, 0),
  giveUp,
}

/** Completes what a crash may have interrupted; see `scheduleRepair`. */
export const repairClusterTask: TaskDefinition<ClusterKey & { readonly minute: number }> = {
  ...REPAIR_CLUSTER,
  async run(app, key) {
    await scheduleTask(app, START_DUE_ROTATIONS, key)
    await republishRotations(app, key, after(await app.store.now(), -REPUBLISH_MS))
    await checkCluster(app, key, REPUBLISH_MS)
  },
  giveUp,
}

/** @param republishMs - Also publish a job that changed this recently. */
async function checkCluster(app: App, key: ClusterKey, republishMs: number): Promise<void> {
  // A cluster that cannot be planned must not block a key rotation, nor the reverse.
  try {
    await continueRotations(app, key)
  } finally {
    await reconcileCluster(app, key.repo, key.cluster, { unlessDecided: true })
    await republishJob(app, key, republishMs)
  }
}

/** The reports of a queued job, and of a running one whose lease has expired, say since when the runner is offline. */
async function republishJob(app: App, { repo, cluster }: ClusterKey, republishMs: number): Promise<void> {
  const id = (await app.store.get<ClusterDocument>(keys.cluster(repo, cluster)))?.value.job
  const document = id === undefined ? undefined : (await app.store.get<JobDocument>(keys.job(id)))?.value
  if (!document) return
  const { job, since } = document
  const now = await app.store.now()
  const offline = job.state === 'running' && job.leaseUntil <= now
  if (job.state !== 'queued' && !offline && after(since, republishMs) <= now) return
  await schedulePublish(app, { repo, kind: 'deployment', cluster })
  if (job.order.pull !== undefined) await schedulePublish(app, { repo, kind: 'run', number: job.order.pull })
}

async function giveUp(app: App, key: ClusterKey, reason: 'failed' | 'crashed'): Promise<void> {
  await scheduleTask(app, RECONCILE_CLUSTER, key, after(await app.store.now(), RETRY_AFTER_GIVING_UP_MS))
  await scheduleTask(app, CHECK_CLUSTER, key, after(await app.store.now(), RETRY_AFTER_GIVING_UP_MS))
  await markUnplannable(app, key, reason)
}
