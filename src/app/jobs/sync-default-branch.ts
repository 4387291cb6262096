import { canonical, digest } from '../../core/canonical.ts'
import { Problem } from '../../core/model/problem.ts'
import type { RepoInfo, RepoRef } from '../../ports/forge.ts'
import { after, type App, forgeOf } from '../app.ts'
import { updateDocument, listAll } from '../state/update-document.ts'
import { type ClusterTree, clusterTrees } from '../repository/cluster-tree.ts'
import {
  type BranchDocument,
  type ClusterDocument,
  keys,
  RETENTION_MS,
  type PullRequestDocument,
  type DesiredState,
} from '../state/documents.ts'
import { syncBundles } from '../repository/sync-bundles.ts'
import { readPolicy } from '../repository/policy.ts'
import { schedulePublish } from '../publish/publish.ts'
import { reconcileCluster } from './reconcile-cluster.ts'

/** Pulls that are asked about when finding where a change came from; more merges without a job are unheard of. */
const CANDIDATES = 10

/** Looks until nobody else wrote meanwhile; each loss means that somebody's look went through. */
const TURNS = 5

/**
 * Looks at the default branch as it is now and writes down what it asks of each cluster. Pushes, merges and the sweep
 * all end here, in any order and number.
 *
 * A change is taken to come from the merged pull whose planned cluster file, or what the merge made of it, is the very
 * file that is now on the branch; without such a pull it was never reviewed, and waits for a person.
 */
export async function syncDefaultBranch(app: App, repo: RepoRef): Promise<void> {
  for (let turn = 0; turn < TURNS; turn += 1) {
    if (await considerOnce(app, repo)) return
  }
  app.log.warn('a branch moved while it was looked at', { repo: repo.id })
}

/**
 * What the store knows is read before the branch, and only that is replaced: a slow look never puts an older commit
 * over what a later one wrote.
 * @returns Whether nobody else wrote meanwhile.
 */
async function considerOnce(app: App, repo: RepoRef): Promise<boolean> {
  const forge = forgeOf(app, repo)
  const seen = (await app.store.get<BranchDocument>(keys.branch(repo)))?.value
  const known = new Map(
    (await listAll<ClusterDocument>(app.store, keys.clusters(repo))).map(({ value }) => [value.cluster, value]),
  )
  const info = await forge.repository(repo)
  const head = await forge.branchHead(repo, info.defaultBranch)
  if (head === undefined) return true
  const trees = clusterTrees(await forge.listFiles(repo, head, 'clusters/'))
  const policy = (await readPolicy(app, info, head)).policy ?? seen?.policy
  const newPolicy =
    seen?.policy && policy && digest(seen.policy) !== digest(policy)
      ? { before: seen.policy, digest: digest(policy) }
      : undefined

  // Each look has asked for a commit of its time, so one question tells whether a force push took any away.
  const rewritten =
    seen !== undefined && seen.commit !== head && (await forge.mergeBase(repo, seen.commit, head)) !== seen.commit

  let settled = true
  const failures: unknown[] = []
  for (const before of known.values()) {
    if (trees.get(before.cluster)?.specBlob === undefined) settled = (await orphan(app, before)) && settled
  }
  for (const tree of trees.values()) {
    const { specBlob } = tree
    if (specBlob === undefined) continue
    const look = {
      info,
      head,
      tree,
      specBlob,
      newPolicy,
      rewritten,
      firstLook: seen === undefined,
      before: known.get(tree.cluster),
    }
    try {
      settled = (await considerCluster(app, look)) && settled
    } catch (error) {
      // The next cluster would get the same answer.
      if (error instanceof Problem && error.code === 'forge.rate-limited') throw error
      app.log.warn('considering a cluster', { repo: repo.id, cluster: tree.cluster, error })
      failures.push(error)
    }
  }
  if (!settled) return false
  if (failures.length === 0) {
    await updateDocument<BranchDocument>(app.store, keys.branch(repo), (current) =>
      current?.commit !== seen?.commit || current?.commit === head
        ? undefined
        : { commit: head, ...(policy && { policy }) },
    )
  }
  await syncBundles(app, info, head)
  // The others have what they need; the branch is looked at again for this one.
  if (failures.length > 0) throw failures[0]
  return true
}

/** One cluster of a commit, beside what was known of it before the commit was asked for. */
interface Look {
  readonly info: RepoInfo
  readonly head: string
  readonly tree: ClusterTree
  readonly specBlob: string
  /** Where the commit that was looked at last had another policy. */
  readonly newPolicy: DesiredState['newPolicy'] | undefined
  /** Commits of before are no longer on the branch. */
  readonly rewritten: boolean
  readonly firstLook: boolean
  readonly before: ClusterDocument | undefined
}

/** Whether what a cluster is asked for is still what it was. */
function unmoved(before: ClusterDocument | undefined, now: ClusterDocument | undefined): boolean {
  const asked = (document: ClusterDocument | undefined): string =>
    canonical([document?.wanted ?? null, document?.orphaned ?? null])
  return asked(before) === asked(now)
}

async function considerCluster(app: App, look: Look): Promise<boolean> {
  const { info, head, tree, specBlob, firstLook } = look
  const before = look.rewritten ? await movedToTip(app, look) : look.before
  const repo: RepoRef = { forge: info.forge, id: info.id }
  const { cluster } = tree
  const key = keys.cluster(repo, cluster)
  const same = before?.wanted?.specBlob === specBlob && !before.orphaned
  let pushedOver: readonly PullRequestDocument[] = []
  if (!same || before.wanted?.pull === undefined) {
    const pulls = await pullsWithoutJob(app, info, cluster, specBlob)
    const origin = await originOf(app, info, pulls, cluster, specBlob)
    const others = pulls.filter(
      ({ changes, number, state }) => state === 'merged' && changes?.includes(cluster) && number !== origin?.pull,
    )
    if (origin?.pull !== undefined) for (const { number } of others) await hold(app, repo, cluster, number, origin.pull)
    if (!same || origin !== undefined) {
      const { changed } = await updateDocument<ClusterDocument>(app.store, key, (now) => {
        if (!unmoved(before, now)) return undefined
        const old = now?.wanted
        const newPolicy = same ? old?.newPolicy : look.newPolicy
        const asked = same && old !== undefined && old.asked > 0 ? old.asked : (old?.asked ?? 0) + 1
        const wanted: DesiredState = {
          commit: head,
          specBlob,
          ...origin,
          ...(newPolicy && { newPolicy }),
          asked: firstLook && origin === undefined && now === undefined ? 0 : asked,
        }
        return { fence: 0, ...now, repo, cluster, wanted, orphaned: false }
      })
      if (!changed) return false
    }
    if (origin === undefined) pushedOver = others
  }
  await reconcileCluster(app, repo, cluster)
  for (const { number } of pushedOver) await schedulePublish(app, { repo, kind: 'run', number })
  return true
}

/** What a cluster is asked for, at the new tip where that has the same file: runners take no commit that is not on the branch. */
async function movedToTip(
  app: App,
  { info, head, tree, specBlob, before }: Look,
): Promise<ClusterDocument | undefined> {
  if (before?.wanted?.specBlob !== specBlob) return before
  const { commit } = before.wanted
  const moved = await updateDocument<ClusterDocument>(app.store, keys.cluster(info, tree.cluster), (now) =>
    now?.wanted?.commit === commit ? { ...now, wanted: { ...now.wanted, commit: head } } : undefined,
  )
  return moved.changed ? moved.document?.value : before
}

/** Pulls that may have brought this file, newest first: those that have the very same, and merged ones that change it. */
async function pullsWithoutJob(
  app: App,
  info: RepoInfo,
  cluster: string,
  specBlob: string,
): Promise<readonly PullRequestDocument[]> {
  return (await listAll<PullRequestDocument>(app.store, keys.pulls(info)))
    .map(({ value }) => value)
    .filter(({ jobs, heldBy = {}, state }) => state !== 'closed' && !(cluster in jobs) && !(cluster in heldBy))
    .filter(
      ({ clusters, changes = [], state }) =>
        clusters[cluster] === specBlob || (state === 'merged' && changes.includes(cluster)),
    )
    .sort((a, b) => b.number - a.number)
    .slice(0, CANDIDATES)
}

/** A merge that got no job before another one came says whose job has its change. */
async function hold(app: App, repo: RepoRef, cluster: string, number: number, by: number): Promise<void> {
  await updateDocument<PullRequestDocument>(
    app.store,
    keys.pull(repo, number),
    (now) => (now ? { ...now, heldBy: { ...now.heldBy, [cluster]: by } } : undefined),
    { expiresAt: after(await app.store.now(), RETENTION_MS) },
  )
  await schedulePublish(app, { repo, kind: 'run', number })
}

/** The merged pull that brought this very file, with what was reviewed on it. */
async function originOf(
  app: App,
  info: RepoInfo,
  pulls: readonly PullRequestDocument[],
  cluster: string,
  specBlob: string,
): Promise<Pick<DesiredState, 'pull' | 'review'> | undefined> {
  const forge = forgeOf(app, info)
  for (const candidate of pulls) {
    const now = await forge.pull({ forge: info.forge, id: info.id }, candidate.number)
    // A pull may have been pointed at another branch since it was planned.
    if (now?.state !== 'merged' || now.baseBranch !== info.defaultBranch) continue
    if (candidate.clusters[cluster] !== specBlob) {
      // Where the file had changed on both sides, what Git made of it is in no branch of a pull.
      const merge = now.mergeCommit && clusterTrees(await forge.listFiles(info, now.mergeCommit, 'clusters/'))
      if (!merge || merge.get(cluster)?.specBlob !== specBlob) continue
    }
    const review = now.head === candidate.head && !candidate.fork ? candidate.reviews[cluster] : undefined
    return { pull: candidate.number, ...(review === undefined ? {} : { review }) }
  }
  return undefined
}

/** The cluster file is gone: what was asked is asked no more, and the machines are left as they are. */
async function orphan(app: App, before: ClusterDocument): Promise<boolean> {
  const { repo, cluster } = before
  if (!before.orphaned) {
    const { changed } = await updateDocument<ClusterDocument>(app.store, keys.cluster(repo, cluster), (now) =>
      now && unmoved(before, now) ? { ...now, orphaned: true } : undefined,
    )
    if (!changed) return false
    app.log.info('cluster file left the default branch', { repo: repo.id, cluster })
  }
  await reconcileCluster(app, repo, cluster)
  return true
}
