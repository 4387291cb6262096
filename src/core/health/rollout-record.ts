import * as z from 'zod'
import { type Infer, Timestamp } from '../base/stored.ts'
import { Rollout, RolloutResult, type RolloutScope } from '../model/rollout.ts'

/** The most earlier results in a record. */
export const MAX_EARLIER_RESULTS = 6

const DatedResult = z.object({ at: Timestamp, result: RolloutResult })
export type DatedResult = Infer<typeof DatedResult>

/** A rollout with what has happened to it. */
export const RolloutRecord = Rollout.extend({
  /** Since when `result` has had its state. */
  resultAt: Timestamp.optional(),
  /** Its results before the current one, oldest first, without `watching`. The first failure and the first block stay. */
  earlier: z.array(DatedResult).max(MAX_EARLIER_RESULTS),
  /** It waits for its merge's job or for the engine to be installed, so it does not time out. */
  held: z.literal(true).optional(),
  /** Its result is final although it is not healthy, as when a force push has removed its commit. */
  closed: z.literal(true).optional(),
})
export type RolloutRecord = Infer<typeof RolloutRecord>

export type RolloutState = RolloutResult['state']

/** A commit on the default branch, and the pull request that put it there. */
export interface RolloutOrigin {
  readonly commit: string
  readonly pull?: number | undefined
  /** The pull request's title. Escape it before display. */
  readonly title?: string | undefined
}

/** A rollout as reports show it. */
export interface RolloutStatus extends Omit<RolloutRecord, 'scope'>, RolloutOrigin {
  readonly cluster: string
  /** This rollout's results name these other rollouts, in `by` and `changedAgainBy`. */
  readonly related: readonly RolloutOrigin[]
  /** What this commit and those that blocked it change. Published texts take their names from it. */
  readonly scope?: Pick<RolloutScope, 'units' | 'objects' | 'nearby' | 'templated' | 'containers'> | undefined
}

export function rolloutState({ result }: Pick<RolloutRecord, 'result'>): RolloutState {
  return result?.state ?? 'watching'
}

/** True for the results that a user is told about with a new comment and a notification. */
export function isFailure(state: RolloutState): state is 'failed' | 'blocked' {
  return state === 'failed' || state === 'blocked'
}

/** True if it is healthy after it had failed or was blocked. */
export function hasRecovered(rollout: Pick<RolloutRecord, 'result' | 'earlier'>): boolean {
  return rolloutState(rollout) === 'healthy' && rollout.earlier.some(({ result }) => isFailure(result.state))
}
