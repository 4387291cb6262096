import type { Drift } from '../../core/model/drift.ts'
import { pullRequestPrefix } from '../../core/report/pull-request-prefix.ts'
import { requestTerm } from '../forge-terms.ts'
import type { ClusterDocument, InspectionDocument, JobDocument } from '../state/documents.ts'

export interface CurrentDrift extends Drift {
  /** How to correct it, with commands in backticks. */
  readonly remedy: string
}

/**
 * True unless a change is waiting, queued or running, or was left unfinished.
 * @param job - The cluster's newest job, unless its document has expired.
 */
export function isApplied(
  { wanted: desired, served = 0, orphaned }: ClusterDocument,
  job: JobDocument | undefined,
): boolean {
  if (desired === undefined || orphaned) return false
  return job === undefined ? served >= desired.asked : job.job.state === 'succeeded' && job.asked >= desired.asked
}

/** The stored drift, unless a change was requested since it was found. */
export function currentDrift(
  cluster: ClusterDocument,
  job: JobDocument | undefined,
  inspection: InspectionDocument | undefined,
): CurrentDrift | undefined {
  const { repo, cluster: name, wanted: desired } = cluster
  if (!inspection?.drift || inspection.asked !== desired?.asked || !isApplied(cluster, job)) return undefined
  const where =
    desired.pull === undefined
      ? `any ${requestTerm(repo)}`
      : `${requestTerm(repo)} ${pullRequestPrefix(repo.forge)}${desired.pull}`
  return {
    ...inspection.drift,
    remedy: `Comment \`/slipway plan ${name}\` on ${where}, review the plan, then comment \`/slipway apply ${name}\`.`,
  }
}
