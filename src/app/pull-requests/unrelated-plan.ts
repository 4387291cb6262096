import type { PendingPlan } from '../../core/report/plan.ts'
import type { RepoRef } from '../../ports/forge.ts'
import type { App } from '../app.ts'
import { type ClusterDocument, type JobDocument, keys } from '../state/documents.ts'
import type { AffectedCluster } from './affected-clusters.ts'

/**
 * A pull request that leaves the cluster file alone changes no machine. The steps in its plan belong to another change,
 * so they are replaced by a pointer to that.
 */
export async function withoutUnrelatedPlan(
  app: App,
  repo: RepoRef,
  affected: AffectedCluster,
): Promise<AffectedCluster> {
  if (affected.kind !== 'planned' || affected.sameSpec !== true) return affected
  const { plan } = affected.derived
  if (plan === undefined || plan.steps.length === 0) return affected
  const cluster = (await app.store.get<ClusterDocument>(keys.cluster(repo, affected.cluster)))?.value
  // A spec from a direct push is reviewed in the pull request that adds its bundle, and merging that runs the plan.
  const reviewsPush = cluster?.wanted?.pull === undefined && affected.bundleChanges.length > 0
  if (reviewsPush && plan.destroys.length === 0) return affected
  const job =
    cluster?.job === undefined ? undefined : (await app.store.get<JobDocument>(keys.job(cluster.job)))?.value.job
  const pending: PendingPlan =
    job === undefined || job.state === 'succeeded' ? { of: 'drift' } : { of: 'job', pull: job.order.pull }
  const { rootChanges: _root, unapproved: _unapproved, objections: _objections, ...own } = affected
  return {
    ...own,
    pending,
    derived: { ...own.derived, plan: { ...plan, steps: [], machines: [], destroys: [], moves: [] } },
  }
}
