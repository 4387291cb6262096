import type { Instant } from '../model/facts.ts'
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

/** `14:02 UTC`, preceded by the date unless it is today. */
export function formatTime(instant: Instant, now: number): string {
  const today = new Date(now).toISOString().slice(0, 10)
  const date = instant.slice(0, 10)
  return `${date === today ? '' : `${date} `}${instant.slice(11, 16)} UTC`
}
