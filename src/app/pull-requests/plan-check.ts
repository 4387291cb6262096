import { count } from '../../core/base/count.ts'
import type { FileProblem } from '../../core/base/problem.ts'
import type { Plan } from '../../core/model/plan.ts'
import { type ObjectsPreview, PREVIEW_WAIT_MINUTES } from '../../core/model/previews/preview.ts'
import { type DeletionDecision, describeDecision } from '../../core/policy/deletion-approval.ts'
import { plainText, shorten } from '../../core/report/escape.ts'
import { fit } from '../../core/report/fit.ts'
import { plainLossName, reportDataLoss } from '../../core/report/manifests.ts'
import { rejectionsIn } from '../../core/report/previews/preview.ts'
import { reportProblems } from '../../core/report/problem.ts'
import type { Check } from '../../ports/forge.ts'
import type { Derived } from '../repository/derive-cluster.ts'
import type { StoredPreview } from '../state/documents.ts'
import type { PlannedHead, ProposedHead } from './plan-head.ts'

/** Name of the check on every pull request; a branch protection rule can require it. */
export const CHECK = 'slipway'

/** Maximum annotations on one check. */
const MAX_ANNOTATIONS = 200

/** GitHub limits check summaries to 65,535 characters. */
const SUMMARY_CHARACTERS = 60_000

export interface CheckedPreviews {
  /** The previews that the check waits for. */
  readonly pending: readonly StoredPreview[]
  /** The results, by cluster. */
  readonly rendered: ReadonlyMap<string, ObjectsPreview>
}

/** @param deletions - The policy's decision on the data that merging deletes, if it deletes any. */
export function buildCheck(
  pull: ProposedHead,
  { clusters, proposedPolicy: proposed, secrets, unplanned, manifests }: PlannedHead,
  deletions: DeletionDecision | undefined,
  { pending, rendered }: CheckedPreviews = { pending: [], rendered: new Map() },
): Check {
  const planned = clusters.flatMap((cluster) => (cluster.kind === 'planned' ? [cluster] : []))
  const annotations = [
    ...(unplanned === undefined ? [] : [unplanned]),
    ...(proposed?.problems ?? []),
    ...secrets.problems,
    ...manifests.flatMap(({ problems = [] }) => problems),
    ...planned.flatMap(({ derived, newHosts }) =>
      [...derived.problems, ...(newHosts?.problems ?? [])].map((problem) => withPosition(derived, problem)),
    ),
  ]
  const outdated = planned.filter(({ missing }) => missing.length > 0)
  const base = { name: CHECK, commit: pull.head }
  if (annotations.length > 0) {
    const s = annotations.length === 1 ? '' : 's'
    return {
      ...base,
      state: 'failure',
      title: `${annotations.length} problem${s}; nothing was changed`,
      summary: reportProblems({ problems: annotations, limit: SUMMARY_CHARACTERS }),
      annotations: annotations.slice(0, MAX_ANNOTATIONS),
    }
  }
  if (deletions !== undefined && deletions.state !== 'approved')
    return { ...base, ...deletionCheck(manifests, deletions) }
  if (outdated.length > 0 && !pull.fork) {
    return {
      ...base,
      state: 'failure',
      title: `Outdated bundle: ${outdated.map(({ cluster }) => cluster).join(', ')}`,
      summary:
        'Run `slipway render` and commit the result, or set `spec.bundles.commit` in the policy so that Slipway commits it.',
      annotations: [],
    }
  }
  // Without an earlier observation nothing can be rejected, so the spec has not been checked against the cluster.
  const unchecked = planned.filter(({ derived: { plan } }) => plan?.apiUnreachable && !plan.apiUnreachable.lastSeenAt)
  if (unchecked.length > 0) {
    const waiting = unchecked.map(({ cluster }) => cluster).join(', ')
    return {
      ...base,
      state: 'pending',
      title: shorten(`Waiting for the Kubernetes API: ${waiting}`, MAX_TITLE_CHARACTERS),
      summary: 'The plan is incomplete. Slipway plans again when the API responds.',
      annotations: [],
    }
  }
  if (pending.length > 0) {
    const previewed = [...new Set(pending.map(({ cluster }) => cluster))].join(', ')
    return {
      ...base,
      state: 'pending',
      title: shorten(`Waiting for a runner's preview: ${previewed}`, MAX_TITLE_CHARACTERS),
      summary: `The plan comment has the rest of the review. If no runner answers within ${PREVIEW_WAIT_MINUTES} minutes, this check ends without the preview.`,
      annotations: [],
    }
  }
  const names = [...new Set([...clusters, ...manifests].map(({ cluster }) => cluster))]
  // A dry run can be wrong, for example about a change that is merged with another, so it only warns.
  const rejected = [...rendered.values()].reduce((sum, result) => sum + rejectionsIn(result), 0)
  const warning = rejected === 0 ? '' : `, but a dry run rejects ${count(rejected, 'object')}`
  const extent = describeExtent(planned.flatMap(({ derived }) => derived.plan ?? []))
  const title =
    names.length === 0
      ? 'No cluster changes'
      : `Planned${extent}${deletions === undefined ? '' : ', with approved deletions'}${warning}: ${names.join(', ')}`.slice(
          0,
          MAX_TITLE_CHARACTERS,
        )
  return {
    ...base,
    state: 'success',
    title,
    summary: 'See the plan comment for what merging will do.',
    annotations: [],
  }
}

function describeExtent(plans: readonly Plan[]): string {
  if (plans.some(({ apiUnreachable }) => apiUnreachable)) return ' in part, without the Kubernetes API'
  return plans.some((plan) => plan.unreachableHosts ?? plan.repairsOnly ?? plan.outages)
    ? ' in part, because of an outage'
    : ''
}

function deletionCheck(
  manifests: PlannedHead['manifests'],
  decision: DeletionDecision,
): Omit<Check, 'name' | 'commit'> {
  const losses = manifests.flatMap((review) => review.losses)
  const verb = losses.some(({ certain }) => certain) ? 'deletes' : 'may delete'
  const summary = reportDataLoss(manifests, plainText(describeDecision(decision), SUMMARY_CHARACTERS))
  return {
    state: 'failure',
    title: shorten(`Merging ${verb} ${losses.map(plainLossName).join(', ')}`, MAX_TITLE_CHARACTERS),
    summary: fit([() => summary, () => summary.replaceAll('\n- ', '\n\n- ')], SUMMARY_CHARACTERS),
    annotations: [],
  }
}

/** GitLab's limit for the description of a commit status is 255. */
const MAX_TITLE_CHARACTERS = 250

/** A problem without a position is reported on the first line of the cluster file. */
function withPosition(derived: Derived, problem: Derived['problems'][number]): FileProblem {
  return { file: derived.file, line: 1, column: 1, ...problem }
}
