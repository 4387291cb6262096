import { formatTime, type Instant } from '../../core/base/instant.ts'
import type { Job } from '../../core/model/job.ts'
import { inlineCode, plainText } from '../../core/report/escape.ts'
import { offlineSince } from '../../core/report/offline-runner.ts'
import { pullRequestPrefix } from '../../core/report/pull-request-prefix.ts'
import { destroysCluster } from '../jobs/evaluate-policy.ts'
import type { JobDocument } from '../state/documents.ts'

/** What a command made of a job. It is in the past tense, so that it stays true while the job goes on. */
export function describeOutcome(document: JobDocument): string {
  const { job, repo } = document
  const { pull, cluster } = job.order
  if (job.state === 'waiting') return `the run was not started: ${plainText(job.why.what)}.`
  if (job.state === 'succeeded') return 'no steps were left to run.'
  if (job.state !== 'queued' && job.state !== 'running') return describeJob(document)
  const where =
    pull === undefined ? `\`/slipway status ${cluster}\`` : `The run comment on ${pullRequestPrefix(repo.forge)}${pull}`
  return `the run was queued. ${where} shows its progress.`
}

/** A job's state in one sentence. */
export function describeJob({ job, plan }: JobDocument): string {
  switch (job.state) {
    case 'waiting':
      return `the run is waiting: ${plainText(job.why.what)}.`
    case 'queued':
      return 'the run is queued.'
    case 'running':
      return job.progress.total === 0
        ? `the run has started on ${inlineCode(job.runner)}.`
        : `the run is in progress on ${inlineCode(job.runner)}, ${job.progress.done.length} of ${job.progress.total} steps done.`
    case 'stopped':
      return `the run failed: ${plainText(job.problem.what)}.`
    case 'succeeded':
      return plan && destroysCluster(plan)
        ? 'the cluster was destroyed.'
        : 'the cluster is up to date with the default branch.'
    case 'cancelled':
      return `the run was cancelled by ${plainText(job.by)}.`
    case 'superseded':
      return 'the run was superseded by a newer merge.'
    default:
      return job satisfies never
  }
}

export function describeRunning(job: Extract<Job, { state: 'running' }>, now: Instant): string {
  const since = offlineSince(job, Date.parse(now))
  if (since === undefined) return 'the run had already started.'
  const runner = inlineCode(job.runner)
  return `the run is assigned to runner ${runner}, which has been offline since ${formatTime(since, Date.parse(now))}. Restart that runner, or comment \`/slipway cancel\` and then \`/slipway apply\`.`
}
