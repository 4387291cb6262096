import type { ProblemFields } from '../../src/core/base/problem.ts'
import { LEASE_MS } from '../../src/core/model/job.ts'
import { Problem } from '../../src/core/base/problem.ts'
import type { RunEvent, RunEventBody } from '../../src/core/model/run-event.ts'
import { inComment, withContinuation } from '../../src/core/report/continuation.ts'
import { redact } from '../../src/secrets/redact.ts'
import { type Clock, monotonicNow } from '../../src/ports/clock.ts'
import type { Log } from '../../src/ports/log.ts'
import { REQUEST_TIMEOUT_MS, type AppClient } from './app-client.ts'
import { wireEvent } from './wire-event.ts'

/** Events are batched at this interval, to avoid one request per event. */
const FLUSH_MS = 1_000
/** After the first half minute, batches are sent less often, because each costs the app several database writes. */
const FAST_PHASE_MS = 30_000
const SLOW_FLUSH_MS = 5_000
/** A heartbeat at this interval renews the lease, which lasts 90 s. */
const RENEW_MS = 15_000
/** Events per upload. The app accepts 200. */
const BATCH = 100
/** Log characters per upload. The app accepts 200,000. */
const LOG_CHARACTERS = 100_000
/**
 * How long the runner relies on a lease, measured from before the request that granted it. It is a duration, because
 * the app's clock may differ by minutes, and it leaves room for one more request before expiry is checked.
 */
const LOCAL_LEASE_MS = LEASE_MS - REQUEST_TIMEOUT_MS - 2 * FLUSH_MS
/** How long the final events are retried while the app is unreachable. */
const FINAL_FLUSH_MS = 60_000

/** The delay between those retries. */
const FINAL_RETRY_MS = 2_000

/** Sends a job's events in order, renews its lease, and signals when the job must stop. */
export interface Reporter {
  emit(event: RunEventBody): void
  log(line: string): void
  /** Aborted when the lease is lost or the job is cancelled. */
  readonly signal: AbortSignal
  /** Aborted when the app was unreachable for longer than the lease. Another runner may own the job by then. */
  readonly expired: AbortSignal
  /** Sends the remaining events and stops. */
  close(): Promise<void>
}

export function reporter(input: {
  readonly client: AppClient
  readonly job: string
  readonly fence: number
  readonly clock: Clock
  readonly log: Log
}): Reporter {
  const { client, job, fence, clock } = input
  const abort = new AbortController()
  const expiry = new AbortController()
  const stopTimer = new AbortController()
  let queue: RunEvent[] = []
  let logText = ''
  let seq = 0
  // The response that delivered the job may have taken up to one request timeout.
  let leaseUntil = monotonicNow(clock) + LOCAL_LEASE_MS - REQUEST_TIMEOUT_MS
  let lastSent = monotonicNow(clock)
  const startedAt = lastSent

  async function flush(): Promise<void> {
    const events = queue.slice(0, BATCH)
    const sentLog = logText.slice(0, LOG_CHARACTERS)
    const requestedAt = monotonicNow(clock)
    const response = await client.events(job, {
      fence,
      events: events as never,
      ...(sentLog === '' ? {} : { log: sentLog }),
    })
    lastSent = monotonicNow(clock)
    queue = queue.filter((event) => event.seq > response.acknowledged)
    logText = logText.slice(sentLog.length)
    if (response.lease === 'held') leaseUntil = requestedAt + LOCAL_LEASE_MS
    if (response.lease === 'lost') {
      queue = []
      abort.abort(
        new Problem({
          code: 'runner.lease-lost',
          what: 'another job or runner now holds the lease on this cluster',
          retry: 'later',
        }),
      )
    }
    if (response.cancel)
      abort.abort(new Problem({ code: 'runner.cancelled', what: 'the run was cancelled', retry: 'later' }))
  }

  const loop = (async () => {
    for (;;) {
      await clock.sleep(FLUSH_MS, stopTimer.signal).catch(() => undefined)
      if (stopTimer.signal.aborted) break
      const isFull = queue.length >= BATCH || logText.length >= LOG_CHARACTERS
      const batchMs = isFull || monotonicNow(clock) - startedAt < FAST_PHASE_MS ? 0 : SLOW_FLUSH_MS
      if (monotonicNow(clock) - lastSent < (queue.length === 0 && logText === '' ? RENEW_MS : batchMs)) continue
      try {
        await flush()
      } catch (error) {
        input.log.warn('cannot report to the app', { error: redact(String(error)) })
      }
      if (monotonicNow(clock) > leaseUntil) expiry.abort()
    }
  })()

  return {
    signal: abort.signal,
    expired: expiry.signal,
    emit(event) {
      queue.push({ ...wireEvent(event), seq: ++seq, at: new Date(clock.now()).toISOString() })
      const line = eventLine(event)
      if (line !== undefined)
        logText = `${logText}${new Date(clock.now()).toISOString()} ${line}\n`.slice(-4 * LOG_CHARACTERS)
    },
    log(line) {
      logText = `${logText}${new Date(clock.now()).toISOString()} ${redact(line)}\n`.slice(-4 * LOG_CHARACTERS)
    },
    async close() {
      stopTimer.abort()
      await loop
      const until = monotonicNow(clock) + FINAL_FLUSH_MS
      while (queue.length > 0 || logText !== '') {
        const left = queue.length + logText.length
        const refused = await flush().then(
          () => false,
          (error: unknown) => error instanceof Problem && error.retry === 'never',
        )
        if (refused || monotonicNow(clock) > until) {
          input.log.warn('the app did not acknowledge the final events of a run', { job, events: queue.length })
          break
        }
        // No progress: the app is unreachable or does not acknowledge the events.
        if (queue.length + logText.length >= left) await clock.sleep(FINAL_RETRY_MS)
      }
    },
  }
}

/** Formats an event as one line for the run log and the runner's own log. */
export function eventLine(event: RunEventBody): string | undefined {
  const describe = (problem: ProblemFields): string => {
    const { what, code, remedy } = withContinuation(problem, inComment())
    return `${what} (${code})${remedy === undefined ? '' : ` → ${remedy}`}`
  }
  switch (event.kind) {
    case 'started':
      return `started: ${event.steps} steps`
    case 'step-started':
      return `${event.step}: started`
    case 'step-progress':
      return `${event.step}: ${event.warning ? 'warning: ' : ''}${redact(event.text)}`
    case 'step-done':
      if (event.outcome === 'away') return `${event.step}: skipped, its machine is offline`
      return `${event.step}: ${event.outcome === 'already' ? 'already done' : 'done'} in ${(event.tookMs / 1000).toFixed(1)} s`
    case 'step-failed':
      return `${event.step}: failed: ${redact(describe(event.problem))}`
    case 'refused':
      return `refused: ${redact(describe(event.problem))}`
    case 'finished':
      return `finished: ${event.outcome}`
    default:
      return event satisfies never
  }
}
