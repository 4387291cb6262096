import type { FileProblem } from '../../core/model/problem.ts'
import { reportProblems } from '../../core/report/problem.ts'
import type { Check } from '../../ports/forge.ts'
import type { Derived } from '../repository/derive-cluster.ts'
import type { PlannedHead, ProposedHead } from './plan-head.ts'

/** Name of the check on every pull request; a branch protection rule can require it. */
export const CHECK = 'slipway'

/** Maximum annotations on one check. */
const MAX_ANNOTATIONS = 200

/** GitHub limits check summaries to 65,535 characters. */
const SUMMARY_CHARACTERS = 60_000

export function buildCheck(
  pull: ProposedHead,
  { clusters, proposedPolicy: proposed, secrets, unplanned }: PlannedHead,
): Check {
  const planned = clusters.flatMap((cluster) => (cluster.kind === 'planned' ? [cluster] : []))
  const annotations = [
    ...(unplanned === undefined ? [] : [unplanned]),
    ...(proposed?.problems ?? []),
    ...secrets.problems,
    ...planned.flatMap(({ derived }) => derived.problems.map((problem) => withPosition(derived, problem))),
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
  const title =
    clusters.length === 0
      ? 'No cluster changes'
      : `Planned: ${clusters.map(({ cluster }) => cluster).join(', ')}`.slice(0, 250)
  return {
    ...base,
    state: 'success',
    title,
    summary: 'See the plan comment for what merging will do.',
    annotations: [],
  }
}

/** A problem without a position is reported on the first line of the cluster file. */
function withPosition(derived: Derived, problem: Derived['problems'][number]): FileProblem {
  return { file: derived.file, line: 1, column: 1, ...problem }
}
