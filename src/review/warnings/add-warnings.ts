import { directoryOf } from '../../core/base/paths.ts'
import type { ManifestReview } from '../../core/gitops/manifest-review.ts'
import type { Facts } from '../../core/model/facts.ts'
import { clustersWithEngine } from '../compare/target.ts'
import { hiddenSyncs } from './hidden-syncs.ts'
import { isKustomization } from './manifest-files.ts'
import { mistakesIn } from './mistakes.ts'
import type { ReviewedCluster, WarningContext } from './model.ts'
import { unlistedManifests } from './unlisted.ts'
import { closeness, reachedFiles, unreachedFiles, unreachedLosses, unreachedNotes } from './unreached.ts'

/** Adds to each cluster's review the changed manifests that no review has reached, and the mistakes that are certain. */
export async function addWarnings(
  context: WarningContext,
  clusters: readonly ReviewedCluster[],
  loadFacts: (cluster: string) => Promise<Facts | undefined> = async () => undefined,
): Promise<readonly ManifestReview[]> {
  // Manifests that are too complex already need approval, and any file may be among them.
  if (context.userFiles.size === 0 || clusters.length === 0 || clusters.some(({ resolved }) => resolved.length === 0))
    return clusters.map(({ review }) => review)
  const reached = clusters.map(reachedFiles)
  const everyFile = new Set(reached.flatMap((files) => [...files]))
  const userFiles = new Set(withoutIdleClusters(context, clusters))
  const unreached = await unreachedFiles({ ...context, userFiles }, clusters, everyFile)
  const syncs = clusters.map(({ resolved }) =>
    unreached.length === 0
      ? []
      : resolved.flatMap(({ target, before, after }) =>
          [before, after].flatMap((side) => hiddenSyncs(side, target.repositoryUrl)),
        ),
  )
  const unlisted = await unlistedManifests(context, clusters, unreached, syncs.flat())
  const explained = new Set(unlisted.map(({ file }) => file))
  // A kustomization decides alone about the files beside it.
  const built = new Set([...everyFile].filter(isKustomization).map(directoryOf))
  const distances = reached.map(closeness)
  const nearest = (path: string): number => {
    const shared = distances.map((of) => of(path))
    return shared.indexOf(Math.max(...shared))
  }

  const reviews: ManifestReview[] = []
  for (const [at, cluster] of clusters.entries()) {
    const { review } = cluster
    const losses = unreached
      .filter(({ path }) => !built.has(directoryOf(path)))
      .flatMap((file) => unreachedLosses(file, syncs[at] ?? []))
    const notes = unreachedNotes(unreached.filter(({ path }) => nearest(path) === at && !explained.has(path)))
    const warnings = [
      ...(review.warnings ?? []),
      ...unlisted.filter(({ file }) => nearest(file) === at),
      ...(await mistakesIn(context, cluster, loadFacts)),
    ]
    reviews.push({
      ...review,
      losses: [...review.losses, ...losses],
      notes: [...notes, ...review.notes],
      ...(warnings.length > 0 && { warnings }),
    })
  }
  return reviews
}

/** Leaves out the directories of clusters that are new, are being destroyed or have no engine. */
function withoutIdleClusters(context: WarningContext, clusters: readonly ReviewedCluster[]): readonly string[] {
  const idle = [context.before, context.after]
    .flatMap(clustersWithEngine)
    .filter((name) => !clusters.some(({ review }) => review.cluster === name))
  return [...context.userFiles].filter((path) => !idle.some((name) => path.startsWith(`clusters/${name}/`)))
}
