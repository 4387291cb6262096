import { digest } from '../../core/canonical.ts'
import { Problem } from '../../core/model/problem.ts'
import type { RepoInfo } from '../../ports/forge.ts'
import { after, type App, forgeOf, isDue } from '../app.ts'
import { updateDocument, forEachDocument } from '../state/update-document.ts'
import { type ClusterTree, clusterTrees } from './cluster-tree.ts'
import { type ClusterDocument, type JobDocument, keys } from '../state/documents.ts'
import { openBundlePullRequest } from '../pull-requests/bundle-pull-request.ts'
import { reconcileCluster } from '../jobs/reconcile-cluster.ts'

/** Between two attempts at one bundle: the next sweep tries again, later ones more and more seldom. */
const FIRST_WAIT_MS = 240_000
const LONGEST_WAIT_MS = 3_600_000

/**
 * Offers a bundle to each cluster whose folder has changed since it was last looked at, or the address where the GitOps
 * engine reads it. Trouble with one keeps no other waiting: it is logged, and tried again by a later sweep.
 */
export async function syncBundles(app: App, info: RepoInfo, head: string): Promise<void> {
  const trees = clusterTrees(await forgeOf(app, info).listFiles(info, head, 'clusters/'))
  await forEachDocument<ClusterDocument>(app.store, keys.clusters(info), async (cluster) => {
    const tree = trees.get(cluster.cluster)
    // One that could not be considered yet has its turn after that.
    if (tree?.specBlob === undefined || tree.specBlob !== cluster.wanted?.specBlob || cluster.orphaned) return
    await followBundle(app, info, head, tree, cluster)
  })
}

async function followBundle(
  app: App,
  info: RepoInfo,
  head: string,
  tree: ClusterTree,
  before: ClusterDocument,
): Promise<void> {
  const address = digest([info.git.sshUrl, info.git.branch])
  const seen = digest([address, [...tree.files].sort(([a], [b]) => (a < b ? -1 : 1))])
  const trouble = before.bundleTrouble?.tree === seen ? before.bundleTrouble : undefined
  const now = await app.store.now()
  if (before.tree === seen || (trouble !== undefined && !isDue(trouble.notBefore, now))) return
  const key = keys.cluster(info, tree.cluster)
  try {
    // What was there before Slipway was is left alone until it changes.
    const isNew = before.tree === undefined && before.wanted?.asked === 0
    const isThere = isNew || (await openBundlePullRequest(app, info, head, tree))
    // Until the branch has the right bundle, that would point the engine back.
    const follows = isThere ? address : (before.follows ?? address)
    const moved = before.follows !== undefined && before.follows !== follows
    const asks = moved && (await hasRun(app, before))
    const { changed } = await updateDocument<ClusterDocument>(app.store, key, (current) => {
      // Somebody else's look was faster.
      if (current?.wanted === undefined || current.tree !== before.tree) return undefined
      if (current.wanted.specBlob !== tree.specBlob) return undefined
      const { bundleTrouble: _, ...rest } = current
      const { wanted } = current
      return {
        ...rest,
        tree: seen,
        follows,
        wanted: asks ? { ...wanted, commit: head, asked: wanted.asked + 1 } : wanted,
      }
    })
    if (changed && moved) await reconcileCluster(app, info, tree.cluster)
  } catch (error) {
    // The next cluster would get the same answer.
    if (error instanceof Problem && error.code === 'forge.rate-limited') throw error
    app.log.warn('offering a bundle', { repo: info.id, cluster: tree.cluster, error })
    const attempts = (trouble?.attempts ?? 0) + 1
    const notBefore = after(now, Math.min(LONGEST_WAIT_MS, FIRST_WAIT_MS * 2 ** (attempts - 1)))
    const bundleTrouble = { tree: seen, attempts, notBefore }
    await updateDocument<ClusterDocument>(app.store, key, (current) =>
      current !== undefined && current.tree === before.tree ? { ...current, bundleTrouble } : undefined,
    )
  }
}

/** Whether a run has pointed the engine, or is about to. What has not begun, or was stopped, is planned anew before it does. */
async function hasRun(app: App, { job: id, cancelledAt }: ClusterDocument): Promise<boolean> {
  if (id === undefined) return false
  const state = (await app.store.get<JobDocument>(keys.job(id)))?.value.job.state
  // A job is forgotten in the end.
  return state === undefined ? cancelledAt === undefined : state === 'succeeded' || state === 'running'
}
