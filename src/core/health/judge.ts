import { type Fault, objectKey, type Rollout, ROLLOUT_LIMITS, type RolloutResult } from '../model/rollout.ts'
import { RETRIED_MS } from './apply-error.ts'
import { type Attributed, attributedSymptoms, faultKey, type RolloutObservation } from './blame.ts'
import { unitKey } from './progress.ts'
import { successorsOf } from './successors.ts'

/** What earlier rounds saw of one rollout. Without it, as after a restart, the waits only begin again. */
export interface WatchMemory {
  /** By {@link unitKey}. */
  readonly applied: ReadonlySet<string>
  /** By {@link faultKey}: the failures of its units before they got to the commit. */
  readonly failingBefore: ReadonlySet<string>
  /** By {@link faultKey}: when each symptom was first and last seen, in epoch milliseconds. */
  readonly symptoms: ReadonlyMap<string, { readonly first: number; readonly last: number }>
  /** Since when everything has been ready with these restart counts. */
  readonly ready?: { readonly since: number; readonly restarts: string } | undefined
}

export const NO_MEMORY: WatchMemory = { applied: new Set(), failingBefore: new Set(), symptoms: new Map() }

export interface Judgement {
  readonly result: RolloutResult
  readonly memory: WatchMemory
}

interface Round {
  /** By commit. */
  readonly memories: ReadonlyMap<string, WatchMemory>
  /** Milliseconds on a monotonic clock. */
  readonly now: number
  readonly settlingMs: number
}

/**
 * Judges a cluster's rollouts together, because one may block another or change its objects again.
 * @param observations - Oldest first. A rollout that is already healthy needs no units.
 * @returns The judgements by commit, except of those that were healthy.
 */
export function judgeRollouts(
  observations: readonly RolloutObservation[],
  round: Round,
): ReadonlyMap<string, Judgement> {
  const all = [...observations]
  const memoryOf = ({ commit }: Rollout): WatchMemory => round.memories.get(commit) ?? NO_MEMORY
  const context = { all, failingBefore: (rollout: Rollout) => memoryOf(rollout).failingBefore }
  const judgements = new Map<string, Judgement>()
  for (const [index, observation] of all.entries()) {
    const { rollout } = observation
    if (rollout.result?.state === 'healthy') continue
    const later = all.slice(index + 1).map((one) => one.rollout)
    const judgement = judge(observation, attributedSymptoms(observation, context), later, memoryOf(rollout), round)
    judgements.set(rollout.commit, judgement)
    // The later ones are blocked by this result.
    all[index] = { ...observation, rollout: { ...rollout, result: judgement.result } }
  }
  return judgements
}

function judge(
  observation: RolloutObservation,
  found: readonly Attributed[],
  later: readonly Rollout[],
  before: WatchMemory,
  { now, settlingMs }: Round,
): Judgement {
  const { rollout, units } = observation
  const previous = rollout.result
  const successors = successorsOf(observation, later)
  const { changedAgain } = successors
  const isChangedAgain = ({ symptom, unit }: Attributed): boolean => {
    const isAboutUnit = symptom.unit !== undefined || symptom.object === objectKey(unit)
    // A unit that reads Git must get past this commit, whatever a later one does to it.
    if (isAboutUnit && unit.followsGit) return false
    return changedAgain.has(symptom.object) || (unit.opaque && changedAgain.has(objectKey(unit)))
  }
  const wasBroken = previous?.state === 'failed' || previous?.state === 'blocked'
  const symptoms = found.flatMap((one) => (isChangedAgain(one) ? successors.blocks(one) : [one]))
  // What this rollout broke must work again before it has recovered, whichever commit does that.
  const isUnrepaired =
    wasBroken && found.some(({ symptom }) => previous.faults.some(({ object }) => object === symptom.object))
  const isReady =
    symptoms.length === 0 &&
    !isUnrepaired &&
    units.every(({ phase, unit }) => phase === 'applied' || changedAgain.has(objectKey(unit)))

  const workloads = units.flatMap((one) => one.workloads)
  const unchanged = units
    .filter(({ unit }) => !(unit.opaque && changedAgain.has(objectKey(unit))))
    .flatMap((one) => one.workloads)
  const restarts = (wasBroken ? workloads : unchanged.filter(({ object }) => !changedAgain.has(object))).map(
    (one) => one.restarts,
  )
  const ready = isReady ? keepIfSame(before.ready, { since: now, restarts: restarts.join() }) : undefined
  const needsSettling = restarts.length > 0 || units.some(({ others }) => others.length > 0)
  const isSettled = ready !== undefined && (!needsSettling || now - ready.since >= settlingMs) && !successors.areAwaited

  const memory = { ...remember(before, observation, symptoms, now), ready }
  const certain = symptoms.filter(
    ({ symptom }) => now - (memory.symptoms.get(faultKey(symptom))?.first ?? now) >= symptom.graceMs,
  )
  const base = {
    faults: [],
    workloads: workloads
      .filter(({ object }) => wasBroken || !changedAgain.has(object))
      .toSorted((a, b) => Number(a.symptom === undefined) - Number(b.symptom === undefined))
      .slice(0, ROLLOUT_LIMITS.workloads)
      .map(({ object, ready, desired }) => ({ object, ready, desired })),
    ...(successors.rollouts.length > 0 && {
      changedAgainBy: successors.rollouts.slice(-ROLLOUT_LIMITS.faults).map(({ commit }) => commit),
    }),
  }
  const result = isSettled
    ? { ...base, ...settledState(observation) }
    : { ...base, ...unsettledState(observation, certain, symptoms) }
  return { result: wasBroken && !supersedes(result, previous) ? previous : result, memory }
}

type State = Pick<RolloutResult, 'state'> & Partial<RolloutResult>

function settledState({ rollout, units }: RolloutObservation): State {
  if (rollout.scope.incomplete)
    return { state: 'unknown', cause: 'too-large', detail: 'the commit changes more than Slipway can follow' }
  const remote = units.find(({ status }) => status?.isRemote)
  if (remote === undefined) return { state: 'healthy' }
  return {
    state: 'unknown',
    cause: 'unreachable',
    detail: `${objectKey(remote.unit)} deploys to another cluster`.slice(-ROLLOUT_LIMITS.name),
  }
}

function unsettledState(
  { units }: RolloutObservation,
  certain: readonly Attributed[],
  all: readonly Attributed[],
): State {
  const caused = certain.filter(({ blocked }) => blocked === undefined)
  if (caused.length > 0) return { state: 'failed', faults: faultsOf(caused) }
  const paused = units.flatMap(({ unit, status, phase }) =>
    status?.paused === undefined || phase === 'applied' || phase === 'queued'
      ? []
      : [{ object: objectKey(unit), reason: status.paused }],
  )
  if (paused.length > 0) return { state: 'not-applied', faults: paused.slice(0, ROLLOUT_LIMITS.faults) }
  if (certain.length === 0) return { state: 'watching', faults: faultsOf(all) }
  const by = certain.find(({ blocked }) => blocked?.by !== undefined)?.blocked?.by
  return { state: 'blocked', faults: faultsOf(certain), ...(by !== undefined && { by }) }
}

function faultsOf(attributed: readonly Attributed[]): readonly Fault[] {
  const distinct = new Map(attributed.map(({ symptom }) => [faultKey(symptom), symptom]))
  return [...distinct.values()].slice(0, ROLLOUT_LIMITS.faults).map((symptom) => {
    const { graceMs: _, ...fault } = symptom
    return fault
  })
}

/**
 * A failure stands until the rollout has recovered, or fails in another way. Between two retries or crashes, it would
 * otherwise flap.
 */
function supersedes(result: RolloutResult, previous: RolloutResult): boolean {
  if (result.state !== 'failed') return result.state === 'healthy' || result.state === 'unknown'
  const known = new Set(previous.faults.map(faultKey))
  return previous.state === 'blocked' || result.faults.some((fault) => !known.has(faultKey(fault)))
}

function keepIfSame(before: WatchMemory['ready'], now: NonNullable<WatchMemory['ready']>): WatchMemory['ready'] {
  return before?.restarts === now.restarts ? before : now
}

function remember(
  before: WatchMemory,
  { units }: RolloutObservation,
  symptoms: readonly Attributed[],
  now: number,
): WatchMemory {
  // An engine clears its error while it retries.
  const seen = new Map([...before.symptoms].filter(([, { last }]) => now - last < RETRIED_MS))
  for (const key of symptoms.map(({ symptom }) => faultKey(symptom)))
    seen.set(key, { first: seen.get(key)?.first ?? now, last: now })
  const earlier = units.flatMap(({ phase, status }) =>
    phase === 'pending' && status?.failure ? [faultKey(status.failure.symptom)] : [],
  )
  return {
    applied: new Set(units.filter(({ phase }) => phase === 'applied').map(({ unit }) => unitKey(unit))),
    failingBefore: new Set([...before.failingBefore, ...earlier]),
    symptoms: seen,
  }
}
