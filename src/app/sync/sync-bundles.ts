import { digest } from '../../core/base/canonical.ts'
import { LimitedMap } from '../../core/base/limited-map.ts'
import { byCodeUnit } from '../../core/base/order.ts'
import type { RepoInfo } from '../../ports/forge.ts'
import { after, type App, forgeOf, isDue } from '../app.ts'
import { updateDocument, forEachDocument } from '../state/update-document.ts'
import { type ClusterTree, clusterTrees, sameFiles } from '../repository/cluster-tree.ts'
import { type ClusterDocument, type JobDocument, keys } from '../state/documents.ts'
import { openBundlePullRequest } from '../repository/bundle-pull-request.ts'
import { isUnplannable, markUnplannable } from '../tasks/mark-unplannable.ts'
import { ClusterKey, RECONCILE_CLUSTER, scheduleRepair } from '../tasks/cluster-tasks.ts'
import { scheduleTask, type TaskDefinition } from '../tasks/task.ts'
import { detachedSince } from '../state/detached.ts'

/** Backoff after a failure. It is retried for as long as the cluster's directory stays the same. */
const FIRST_WAIT_MS = 240_000
const LONGEST_WAIT_MS = 3_600_000
const CACHED_FILES = 10_000

/** Digest of the URL and the branch that a GitOps engine follows. */
export function gitAddress({ git }: RepoInfo): string {
  return digest([git.sshUrl, git.branch])
}

/** Every push syncs the default branch, and comparing a directory with the last one is cheaper than hashing it. */
const lastDigests = new LimitedMap<{ readonly files: ClusterTree['files']; readonly value: string }>(CACHED_FILES)

function digestOfTree(info: RepoInfo, { cluster, files }: ClusterTree): string {
  const address = gitAddress(info)
  const last = lastDigests.get(`${address}/${cluster}`)
  if (last !== undefined && sameFiles(last.files, files)) return last.value
  const value = digest([address, [...files].sort(([a], [b]) => byCodeUnit(a, b))])
  lastDigests.set(`${address}/${cluster}`, { files, value }, files.size)
  return value
}

/** Schedules a check of each cluster whose directory, repository URL or branch has changed. */
export async function scheduleBundleChecks(
  app: App,
  info: RepoInfo,
  trees: ReadonlyMap<string, ClusterTree>,
): Promise<void> {
  await forEachDocument<ClusterDocument>(app.store, keys.clusters(info), async (cluster) => {
    const tree = trees.get(cluster.cluster)
    if (tree?.specBlob !== undefined && cluster.tree !== digestOfTree(info, tree))
      await scheduleTask(app, syncBundleTask, cluster)
  })
}

/** Checks a cluster's bundle on the default branch, and opens a pull request if it is outdated. */
export const syncBundleTask: TaskDefinition<ClusterKey> = {
  name: 'sync-bundle',
  key: ClusterKey,
  async run(app, { repo, cluster: name }) {
    const cluster = (await app.store.get<ClusterDocument>(keys.cluster(repo, name)))?.value
    if (cluster?.wanted === undefined || cluster.orphaned || isUnplannable(cluster.wanted)) return
    if ((await detachedSince(app.store, repo, name)) !== undefined) return
    const forge = forgeOf(app, repo)
    const info = await forge.repository(repo)
    const head = await forge.branchHead(repo, info.defaultBranch)
    if (head === undefined) return
    const tree = clusterTrees(await forge.listFiles(repo, head, 'clusters/')).get(name)
    // If the spec has changed again, syncing the branch schedules another check.
    if (tree?.specBlob === cluster.wanted.specBlob) await syncBundle(app, info, head, tree, cluster)
  },
  giveUp: markUnplannable,
}

async function syncBundle(
  app: App,
  info: RepoInfo,
  head: string,
  tree: ClusterTree,
  before: ClusterDocument,
): Promise<void> {
  const address = gitAddress(info)
  const treeDigest = digestOfTree(info, tree)
  const failure = before.bundleTrouble?.tree === treeDigest ? before.bundleTrouble : undefined
  const now = await app.store.now()
  if (before.tree === treeDigest) return
  if (failure && !isDue(failure.notBefore, now)) return scheduleTask(app, syncBundleTask, before, failure.notBefore)
  const key = keys.cluster(info, tree.cluster)
  try {
    // A cluster that predates Slipway's installation is left alone until it changes.
    const isNew = before.tree === undefined && before.wanted?.asked === 0
    const upToDate = isNew || (await openBundlePullRequest(app, info, head, tree))
    // Until the branch has the new bundle, the old one would point the engine back at the old address.
    const follows = upToDate ? address : (before.follows ?? address)
    const moved = before.follows !== undefined && before.follows !== follows
    const needsRun = moved && (await hasRun(app, before))
    if (moved) await scheduleRepair(app, info, tree.cluster)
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
    if (changed && moved) await scheduleTask(app, RECONCILE_CLUSTER, before)
  } catch (error) {
    app.log.warn('failed to open a bundle pull request', { repo: info.id, cluster: tree.cluster, error })
    const attempts = (failure?.attempts ?? 0) + 1
    const notBefore = after(now, Math.min(LONGEST_WAIT_MS, FIRST_WAIT_MS * 2 ** (attempts - 1)))
    await scheduleTask(app, syncBundleTask, before, notBefore)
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
