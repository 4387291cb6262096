import { DAY_MS, MINUTE_MS } from '../../core/base/duration.ts'
import type { Instant } from '../../core/base/instant.ts'
import {
  type DatedResult,
  isFailure,
  MAX_EARLIER_RESULTS,
  type RolloutState,
  rolloutState,
} from '../../core/health/rollout-record.ts'
import { hasProgressed, replaces } from '../../core/health/standing.ts'
import type { RolloutResult } from '../../core/model/rollout.ts'
import { MAX_WATCHED_ROLLOUTS } from '../../core/protocol/rollouts.ts'
import { after } from '../app.ts'
import type { RolloutDocument, RolloutIndexDocument } from '../state/rollout-documents.ts'
import { recheckTime } from '../tasks/cluster-tasks.ts'

/** A rollout without a result is `unknown` after this long without progress. */
const TIME_LIMIT_MS = 30 * MINUTE_MS
/** Pods that keep losing and regaining readiness look like progress, so it counts only for this long. */
const MAX_PROGRESS_MS = DAY_MS
/** The same, if no runner that watches has been seen for this long. */
export const RUNNER_LIMIT_MS = 5 * MINUTE_MS
/** The clock stands still for at most this long. */
const MAX_HELD_MS = 7 * DAY_MS

/** How long a rollout with each result stays on the runners' list, so that it can recover. */
const WATCHED_FOR_MS: Readonly<Record<Exclude<RolloutState, 'watching' | 'healthy'>, number>> = {
  failed: 7 * DAY_MS,
  blocked: 7 * DAY_MS,
  'not-applied': DAY_MS,
  unknown: DAY_MS,
}

/** The rollouts of a cluster that can be listed. */
const MAX_RECENT = 50

/** The rollout after a runner's report, or `undefined` if the report changes nothing. */
export function afterReport(
  rollout: RolloutDocument,
  report: RolloutResult,
  now: Instant,
): RolloutDocument | undefined {
  const { result, reportedAt } = rollout
  // The job may be creating or restarting the cluster.
  if (rollout.closed || (rollout.held && report.cause === 'unreachable')) return undefined
  const ageMs = reportedAt === undefined ? Infinity : Date.parse(now) - Date.parse(reportedAt)
  return replaces(result, report, ageMs) ? { ...withResult(rollout, report, now), reportedAt: now } : undefined
}

/** The rollout once its commit is off the branch. A result that a runner has observed stays. */
export function afterForcePush(rollout: RolloutDocument, now: Instant): RolloutDocument | undefined {
  const state = rolloutState(rollout)
  if (rollout.closed || state === 'healthy') return undefined
  const removed: RolloutResult = {
    state: 'not-applied',
    faults: [],
    workloads: [],
    detail: 'A force push removed the commit from the default branch',
  }
  return { ...(state === 'failed' ? rollout : withResult(rollout, removed, now)), closed: true, unannounced: 'state' }
}

function withResult(rollout: RolloutDocument, result: RolloutResult, now: Instant): RolloutDocument {
  const was = rolloutState(rollout)
  if (hasProgressed(rollout.result, result) && after(rollout.since, MAX_PROGRESS_MS) > now)
    return { ...rollout, result, clockFrom: now }
  if (was === 'watching' && result.state === 'watching') return { ...rollout, result }
  if (was === result.state) return { ...rollout, result, unannounced: rollout.unannounced ?? 'details' }
  const { result: past, resultAt = now, earlier } = rollout
  return {
    ...rollout,
    result,
    resultAt: now,
    earlier: past === undefined || was === 'watching' ? earlier : withEarlier(earlier, { at: resultAt, result: past }),
    clockFrom: result.state === 'watching' ? now : undefined,
    held: undefined,
    unannounced: 'state',
  }
}

/** The comments of the first failure and the first block are found by their entries, so those are never dropped. */
function withEarlier(earlier: readonly DatedResult[], past: DatedResult): readonly DatedResult[] {
  const all = [...earlier, past]
  if (all.length <= MAX_EARLIER_RESULTS) return all
  const isFirstFailure = ({ result: { state } }: DatedResult, index: number): boolean =>
    isFailure(state) && all.findIndex(({ result }) => result.state === state) === index
  return all.toSpliced(
    all.findIndex((one, index) => !isFirstFailure(one, index)),
    1,
  )
}

/** What decides whether a rollout's time has run out. */
export interface RolloutClock {
  /** Its merge's job is pending, the engine is not installed yet, or the cluster is in maintenance. */
  readonly held: boolean
  /** `outdated`: the cluster has runners, but none that watches. `offline`: none that watches was seen lately. */
  readonly runner: 'watching' | 'outdated' | 'offline'
  readonly now: Instant
}

/** The rollout after time has passed, or `undefined` if nothing changes. A runner never gives up, so this does. */
export function afterWaiting(rollout: RolloutDocument, clock: RolloutClock): RolloutDocument | undefined {
  const { since, clockFrom = since, result } = rollout
  const { runner, now } = clock
  if (rolloutState(rollout) !== 'watching') return undefined
  if (clock.held && after(since, MAX_HELD_MS) > now)
    return rollout.held ? undefined : { ...rollout, held: true, unannounced: 'state' }
  const unknown = (cause: RolloutResult['cause']): RolloutDocument =>
    withResult(rollout, { faults: [], workloads: [], ...result, state: 'unknown', cause }, now)
  if (runner === 'outdated') return unknown('outdated-runner')
  if (rollout.held) return { ...rollout, held: undefined, clockFrom: now, unannounced: 'state' }
  if (runner === 'offline' && after(clockFrom, RUNNER_LIMIT_MS) <= now) return unknown('no-runner')
  if (after(clockFrom, TIME_LIMIT_MS) <= now) return unknown(result === undefined ? 'no-runner' : 'timeout')
  return undefined
}

/** When time alone may next change the rollout or take it off the list. `undefined` once its result is final. */
export function nextCheck(rollout: RolloutDocument, now: Instant): Instant | undefined {
  const { since, clockFrom = since, resultAt = since } = rollout
  const state = rolloutState(rollout)
  if (rollout.closed || state === 'healthy') return undefined
  if (rollout.held) return recheckTime(since, now, MINUTE_MS)
  if (state === 'watching')
    return [after(clockFrom, RUNNER_LIMIT_MS), after(clockFrom, TIME_LIMIT_MS)].find((at) => at > now) ?? now
  const end = after(resultAt, WATCHED_FOR_MS[state])
  return end > now ? end : undefined
}

/**
 * The rollouts to watch: those whose result can still change, and the healthy ones after the first of them, which may
 * have changed its objects again. Beyond the protocol's limit, the oldest healthy ones are left out first.
 */
export function stillWatched(rollouts: readonly RolloutDocument[], now: Instant): readonly RolloutDocument[] {
  const isOpen = (rollout: RolloutDocument): boolean => nextCheck(rollout, now) !== undefined
  const isHealthy = (rollout: RolloutDocument): boolean => rolloutState(rollout) === 'healthy'
  const first = rollouts.findIndex(isOpen)
  const listed = first === -1 ? [] : rollouts.slice(first).filter((rollout) => isOpen(rollout) || isHealthy(rollout))
  const decided = listed.filter((rollout) => !isHealthy(rollout) && rolloutState(rollout) !== 'watching')
  const excess = Math.max(0, listed.length - MAX_WATCHED_ROLLOUTS)
  // A rollout without a result stays until it has one, if only `unknown`.
  const dropped = new Set([...listed.filter(isHealthy), ...decided].slice(0, excess))
  return listed.filter((rollout) => !dropped.has(rollout))
}

/** The index with a new rollout, or `undefined` if it has it. */
export function withRollout(index: RolloutIndexDocument | undefined, commit: string): RolloutIndexDocument | undefined {
  const { recent = [], watched = [] } = index ?? {}
  if (recent.includes(commit) || watched.includes(commit)) return undefined
  return { recent: [...recent, commit].slice(-MAX_RECENT), watched: [...watched, commit] }
}
