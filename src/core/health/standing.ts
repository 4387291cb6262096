import { HOUR_MS } from '../base/duration.ts'
import type { RolloutResult } from '../model/rollout.ts'
import { isFailure } from './rollout-record.ts'

/** A failing object may alternate between reasons. Each would edit the comments. */
const SAME_FAILURE_MS = HOUR_MS

const gist = ({ state, faults, cause, by }: RolloutResult): string =>
  JSON.stringify([state, cause, by, faults.map(({ object, reason }) => [object, reason])])

const readyPods = ({ workloads }: RolloutResult): number => workloads.reduce((sum, { ready }) => sum + ready, 0)

/** True if a rollout without a result has more ready pods than before. */
export function hasProgressed(from: RolloutResult | undefined, to: RolloutResult): boolean {
  return from?.state === 'watching' && to.state === 'watching' && readyPods(to) > readyPods(from)
}

/** The changes that are not worth a report. */
const IGNORED: readonly ((from: RolloutResult, to: RolloutResult, ageMs: number) => boolean)[] = [
  (from) => from.state === 'healthy',
  // Counts and messages change all the time.
  (from, to) => gist(from) === gist(to) && !hasProgressed(from, to),
  (from, to) => from.cause === 'timeout' && to.state === 'watching',
  // An outage proves nothing.
  (from, to) => from.state === 'not-applied' && to.state === 'unknown' && to.cause !== 'too-large',
  // A crashing pod is up now and then, and an engine clears its error while it retries.
  (from, to) => isFailure(from.state) && !isFailure(to.state) && to.state !== 'healthy' && to.cause !== 'too-large',
  (from, to) => from.state === 'failed' && to.state === 'blocked',
  // The same objects keep failing, and no other rollout has turned out to be the cause.
  (from, to, ageMs) =>
    isFailure(to.state) &&
    from.state === to.state &&
    (to.by ?? from.by) === from.by &&
    to.faults.every(({ object, reason }) =>
      from.faults.some((known) => known.object === object && (known.reason === reason || ageMs < SAME_FAILURE_MS)),
    ),
]

/**
 * Whether a new result replaces the one that stands. This is the only rule against flapping. The runner applies it before it
 * reports, and the app before it stores, because several runners of any release may report.
 * @param ageMs - How long ago `standing` was reported. Only the app knows.
 */
export function replaces(standing: RolloutResult | undefined, next: RolloutResult, ageMs = Infinity): boolean {
  return standing === undefined || !IGNORED.some((applies) => applies(standing, next, ageMs))
}
