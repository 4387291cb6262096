import type { Instant } from '../model/facts.ts'
import { type Job, LEASE_MS } from '../model/job.ts'

type Running = Extract<Job, { state: 'running' }>

/**
 * When a running job's runner was last heard of, once its lease has run out: from then on somebody else may take the
 * job, and a person has to know. `undefined` while the lease lasts.
 * @param now - Milliseconds since the epoch.
 */
export function offlineSince({ leaseUntil }: Running, now: number): Instant | undefined {
  const until = Date.parse(leaseUntil)
  return until > now ? undefined : new Date(until - LEASE_MS).toISOString()
}

/** `14:02 UTC`, with its date when that is not today. */
export function formatTime(instant: Instant, now: number): string {
  const today = new Date(now).toISOString().slice(0, 10)
  const date = instant.slice(0, 10)
  return `${date === today ? '' : `${date} `}${instant.slice(11, 16)} UTC`
}
