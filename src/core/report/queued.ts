import type { Job } from '../model/job.ts'
import { inlineCode } from './escape.ts'
import type { PullRequestPrefix } from './pull-request-prefix.ts'
import { formatTime, offlineSince } from './offline-runner.ts'

/** A merged pull whose change has no job of its own, and why. */
export type QueuedChange = { readonly cluster: string } & (
  | {
      readonly why: 'runs-first'
      readonly job: Extract<Job, { state: 'running' }>
    }
  /** Another merge asks for the present state, which holds this one too. */
  | { readonly why: 'covered'; readonly by: number }
  /** The file was changed again without a pull, and what both ask for waits. */
  | { readonly why: 'pushed-over' }
)

/** What the comment says of a cluster while another run of it comes first. */
export function queuedSection(behind: QueuedChange, mark: PullRequestPrefix, now: number): string {
  const { cluster } = behind
  if (behind.why === 'covered')
    return `### ${inlineCode(cluster)}: in the run of ${mark}${behind.by}\n\n${mark}${behind.by} was merged as well and holds this change too; the run is shown there.`
  if (behind.why === 'pushed-over')
    return [
      `### ${inlineCode(cluster)}: waiting`,
      'After this merge its file was changed again on the default branch, without a pull that was planned. Nobody has seen the plan of both.',
      '**Next:** comment `/slipway apply` to run it as it is now; `/slipway status` says how it goes.',
    ].join('\n\n')
  const { job } = behind
  const { pull } = job.order
  const other = pull === undefined ? 'An earlier run' : `The run of ${mark}${pull}`
  const { done, total } = job.progress
  const since = offlineSince(job, now)
  if (since === undefined)
    return `### ${inlineCode(cluster)}: waiting\n\n${other} comes first: runner ${inlineCode(job.runner)} is at it, ${done.length} of ${Math.max(total, done.length)} steps done. This one follows by itself.`
  return [
    `### ${inlineCode(cluster)}: waiting, and no word from runner ${inlineCode(job.runner)} since ${formatTime(since, now)}`,
    `${other} comes first, and its runner has fallen silent in the middle of it.`,
    `**Next:** start runner ${inlineCode(job.runner)} again (\`slipway runner start\`), or comment \`/slipway cancel\` to give the earlier run up: this one then takes its turn and goes on from what is there.`,
  ].join('\n\n')
}
