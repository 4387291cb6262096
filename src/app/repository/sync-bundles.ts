import { digest } from '../../core/canonical.ts'
import { Problem } from '../../core/model/problem.ts'
import type { RepoInfo } from '../../ports/forge.ts'
import { after, type App, forgeOf, isDue } from '../app.ts'
import { updateDocument, forEachDocument } from '../state/update-document.ts'
import { type ClusterTree, clusterTrees } from './cluster-tree.ts'
import { type ClusterDocument, type JobDocument, keys } from '../state/documents.ts'
import { openBundlePullRequest } from '../pull-requests/bundle-pull-request.ts'
import { reconcileCluster } from '../jobs/reconcile-cluster.ts'

/** Backoff after a failure: the next sweep retries, then at growing intervals. */
const FIRST_WAIT_MS = 240_000
const LONGEST_WAIT_MS = 3_600_000

/**
 * Checks the bundle of each cluster whose directory, repository URL or branch has changed, and opens a pull request if
 * it is outdated. A failure is logged and retried by a later sweep; it does not block other clusters.
 */
export async function syncBundles(app: App, info: RepoInfo, head: string): Promise<void> {
  const trees = clusterTrees(await forgeOf(app, info).listFiles(info, head, 'clusters/'))
  await forEachDocument<ClusterDocument>(app.store, keys.clusters(info), async (cluster) => {
    const tree = trees.get(cluster.cluster)
    // Skip a cluster until its desired state has been synced.
    if (tree?.specBlob === undefined || tree.specBlob !== cluster.wanted?.specBlob || cluster.orphaned) return
    await syncBundle(app, info, head, tree, cluster)
  })
}

async function syncBundle(
  app: App,
  info: RepoInfo,
  head: string,
  tree: ClusterTree,
  before: ClusterDocument,
): Promise<void> {
  const address = digest([info.git.sshUrl, info.git.branch])
  const treeDigest = digest([address, [...tree.files].sort(([a], [b]) => (a < b ? -1 : 1))])
  const failure = before.bundleTrouble?.tree === treeDigest ? before.bundleTrouble : undefined
  const now = await app.store.now()
  if (before.tree === treeDigest || (failure !== undefined && !isDue(failure.notBefore, now))) return
  const key = keys.cluster(info, tree.cluster)
  try {
    // A cluster that predates Slipway's installation is left alone until it changes.
    const isNew = before.tree === undefined && before.wanted?.asked === 0
    const upToDate = isNew || (await openBundlePullRequest(app, info, head, tree))
    // Until the branch has the new bundle, the old one would point the engine back at the old address.
    const follows = upToDate ? address : (before.follows ?? address)
    const moved = before.follows !== undefined && before.follows !== follows
    const needsRun = moved && (await hasRun(app, before))
    const { changed } = await updateDocument<ClusterDocument>(app.store, key, (current) => {
      // A concurrent sync was first.
      if (current?.wanted === undefined || current.tree !== before.tree) return undefined
      if (current.wanted.specBlob !== tree.specBlob) return undefined
      const { bundleTrouble: _, ...rest } = current
      const { wanted: desired } = current
      return {
        ...rest,
        tree: treeDigest,
        follows,
        wanted: needsRun ? { ...desired, commit: head, asked: desired.asked + 1 } : desired,
      }
    })
    if (changed && moved) await reconcileCluster(app, info, tree.cluster)
  } catch (error) {
    // The rate limit would hit the next cluster too.
    if (error instanceof Problem && error.code === 'forge.rate-limited') throw error
    app.log.warn('failed to open a bundle pull request', { repo: info.id, cluster: tree.cluster, error })
    const attempts = (failure?.attempts ?? 0) + 1
    const notBefore = after(now, Math.min(LONGEST_WAIT_MS, FIRST_WAIT_MS * 2 ** (attempts - 1)))
    const bundleTrouble = { tree: treeDigest, attempts, notBefore }
    await updateDocument<ClusterDocument>(app.store, key, (current) =>
      current !== undefined && current.tree === before.tree ? { ...current, bundleTrouble } : undefined,
    )
  }
}

/** True if a run has configured the engine or is about to. Any other job is planned again before it does. */
async function hasRun(app: App, { job: id, cancelledAt }: ClusterDocument): Promise<boolean> {
  if (id === undefined) return false
  const state = (await app.store.get<JobDocument>(keys.job(id)))?.value.job.state
  // The job's document may have expired.
  return state === undefined ? cancelledAt === undefined : state === 'succeeded' || state === 'running'
}
