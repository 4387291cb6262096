import type { PullRequest, RepoRef } from '../../ports/forge.ts'
import { after, type App, forgeOf } from '../app.ts'
import { updateDocument } from '../state/update-document.ts'
import { affectedClusters, type ClusterTree, clusterTrees } from '../repository/cluster-tree.ts'
import { keys, RETENTION_MS, type PullRequestDocument } from '../state/documents.ts'
import { CHECK } from './plan-check.ts'

/**
 * Records a pull request that was merged before its last commit was planned: the clusters it touches, with no reviewed
 * plans. That gives its run a place for comments and approval.
 */
export async function recordMerged(app: App, repo: RepoRef, pull: PullRequest): Promise<void> {
  const forge = forgeOf(app, repo)
  const { number, head, fork, baseBranch, baseCommit } = pull
  if (baseBranch !== (await forge.repository(repo)).defaultBranch) return
  const mergeBase = baseCommit && (await forge.mergeBase(repo, baseCommit, head))
  const before = mergeBase
    ? clusterTrees(await forge.listFiles(repo, mergeBase, 'clusters/'))
    : new Map<string, ClusterTree>()
  const trees = clusterTrees(await forge.listFiles(repo, head, 'clusters/'))
  const specs = affectedClusters(before, trees)
    .map((cluster) => ({ cluster, was: before.get(cluster)?.specBlob, is: trees.get(cluster)?.specBlob }))
    .filter(({ was, is }) => was !== undefined || is !== undefined)
  const plannedAt = await app.store.now()
  const title = 'Merged before it was planned'
  const document: PullRequestDocument = {
    repo: { forge: repo.forge, id: repo.id },
    number,
    title: pull.title,
    state: 'merged',
    head,
    fork,
    plannedAt,
    check: { name: CHECK, commit: head, state: 'success', title, summary: '', annotations: [] },
    clusters: Object.fromEntries(specs.map(({ cluster, is }) => [cluster, is ?? ''])),
    changes: specs.filter(({ was, is }) => was !== is).map(({ cluster }) => cluster),
    reviews: {},
    jobs: {},
  }
  await updateDocument<PullRequestDocument>(
    app.store,
    keys.pull(repo, number),
    (current) => (current?.head === head ? undefined : { ...current, ...document, jobs: current?.jobs ?? {} }),
    { expiresAt: after(plannedAt, RETENTION_MS) },
  )
}
