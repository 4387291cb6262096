import { formatMinute } from '../../core/base/instant.ts'
import { faultMessages } from '../../core/health/fault-messages.ts'
import { rolloutState, type RolloutStatus } from '../../core/health/rollout-record.ts'
import type { PullRequestPrefix } from '../../core/report/pull-request-prefix.ts'
import { describeOrigin, describeRolloutInFull, ROLLOUT_LABELS } from '../../core/report/rollout.ts'
import { table } from '../output/table.ts'

/** A row for each rollout, followed by the cluster's messages about it. */
export function rolloutsText(rollouts: readonly RolloutStatus[], prefix: PullRequestPrefix): string {
  if (rollouts.length === 0) return ''
  const rows = rollouts.flatMap((rollout) => [
    [
      describeOrigin(rollout, prefix),
      formatMinute(rollout.since),
      ROLLOUT_LABELS[rolloutState(rollout)],
      describeRolloutInFull(rollout, prefix),
    ],
    ...faultMessages(rollout).map((message) => ['', '', '', message]),
  ])
  return table([['rollout', 'started', 'result', 'details'], ...rows])
}
