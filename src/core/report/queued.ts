import { formatTime } from '../base/instant.ts'
import type { Job } from '../model/job.ts'
import { inlineCode } from './escape.ts'
import { type PullRequestPrefix, pullRequestNoun } from './pull-request-prefix.ts'
import { offlineSince } from './offline-runner.ts'

/** A merged change that has no job of its own, and the reason. */
export type QueuedChange = { readonly cluster: string } & (
  | {
      readonly why: 'runs-first'
      readonly job: Extract<Job, { state: 'running' }>
    }
  /** The job of another merge includes this change. */
  | { readonly why: 'covered'; readonly by: number }
  /** The file was then changed by a direct push, and the combined change needs approval. */
  | { readonly why: 'pushed-over' }
)

/** The comment section for a cluster whose change has no run of its own yet. */
export function queuedSection(queued: QueuedChange, prefix: PullRequestPrefix, now: number): string {
  const { cluster } = queued
  if (queued.why === 'covered')
    return `### ${inlineCode(cluster)}: included in the run of ${prefix}${queued.by}\n\n${prefix}${queued.by} was also merged and includes this change. Follow the run there.`
  if (queued.why === 'pushed-over')
    return [
      `### ${inlineCode(cluster)}: waiting`,
      `After this merge, the cluster file changed again on the default branch without a planned ${pullRequestNoun(prefix)}. The combined plan has not been reviewed.`,
      '**Next:** comment `/slipway apply` to apply the current spec, and `/slipway status` to check its progress.',
    ].join('\n\n')
  const { job } = queued
  const { pull } = job.order
  const other = pull === undefined ? 'An earlier run' : `The run of ${prefix}${pull}`
  const { done, total } = job.progress
  const since = offlineSince(job, now)
  const steps = total === 0 ? '' : `, with ${done.length} of ${Math.max(total, done.length)} steps done`
  if (since === undefined)
    return `### ${inlineCode(cluster)}: waiting\n\n${other} is in progress on runner ${inlineCode(job.runner)}${steps}. This run starts automatically afterwards.`
  return [
    `### ${inlineCode(cluster)}: waiting, runner ${inlineCode(job.runner)} offline since ${formatTime(since, now)}`,
    `${other} must finish first, but its runner went offline.`,
    `**Next:** restart runner ${inlineCode(job.runner)} (\`slipway runner start\`), or comment \`/slipway cancel\` to cancel the earlier run. This run then continues from the current state.`,
  ].join('\n\n')
}
