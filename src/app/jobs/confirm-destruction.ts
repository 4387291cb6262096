import { after, type App, forgeOf } from '../app.ts'
import { approvedAt, findUnreadCancels } from '../approvals/unread-cancels.ts'
import { clusterTrees } from '../repository/cluster-tree.ts'
import { type ClusterDocument, type JobDocument, keys } from '../state/documents.ts'

/** Runners poll every second while a job is queued, which is too often for a forge that is failing. */
const RETRY_MS = 30_000

/**
 * Reads the forge just before a destructive job is handed out, because webhooks get lost and the app may have been down.
 * @returns Why the job must wait, or `undefined` if it may start.
 */
export async function whyDestructionWaits(
  app: App,
  cluster: ClusterDocument,
  job: JobDocument,
): Promise<string | undefined> {
  const { repo, cluster: name } = cluster
  const key = keys.confirming(repo, name)
  const at = await app.store.now()
  const unread = `the destructive plan for ${name} waits until the comments since its approval have been read`
  const reservation = await app.store.put(key, { at }, undefined, { expiresAt: after(at, RETRY_MS) })
  if (reservation === undefined) return unread
  try {
    // A later merge drops the approvals of a job that is already running.
    const approvals = cluster.wanted?.approval?.people ?? [{ at: job.job.order.createdAt }]
    if (await findUnreadCancels(app, repo, approvals.map(approvedAt))) return unread
    if (job.job.state === 'queued' && (await isSpecReplaced(app, cluster, job)))
      return `the destructive plan for ${name} waits, because its spec has changed on the default branch`
  } catch (error) {
    app.log.warn('failed to read the forge before a destructive run', { repo: repo.id, cluster: name, error })
    return unread
  }
  await app.store.delete(key, reservation)
  return undefined
}

/** A revert stops a run as a cancel does. The catch-up finds it and supersedes the job. */
async function isSpecReplaced(app: App, { repo, cluster, wanted }: ClusterDocument, job: JobDocument) {
  if (wanted?.asked !== job.asked) return true
  const forge = forgeOf(app, repo)
  const head = await forge.branchHead(repo, (await forge.repository(repo)).defaultBranch)
  if (head === undefined) return true
  return clusterTrees(await forge.listFiles(repo, head, 'clusters/')).get(cluster)?.specBlob !== wanted.specBlob
}
