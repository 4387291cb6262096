import type { Instant } from '../base/instant.ts'
import { type Job, LEASE_MS } from '../model/job.ts'

type Running = Extract<Job, { state: 'running' }>

/**
 * When the runner of a job last reported, if its lease has expired and another runner may claim the job. Returns
 * `undefined` while the lease is valid.
 * @param now - Milliseconds since the epoch.
 */
export function offlineSince({ leaseUntil }: Running, now: number): Instant | undefined {
  const until = Date.parse(leaseUntil)
  return until > now ? undefined : new Date(until - LEASE_MS).toISOString()
}

/** True if the job waits for a runner to start or resume it. */
export function isUnclaimed(job: Job, now: number): boolean {
  return job.state === 'queued' || (job.state === 'running' && offlineSince(job, now) !== undefined)
}
