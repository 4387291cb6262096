import { type Fault, objectKey, type Rollout, ROLLOUT_LIMITS, type RolloutResult } from '../../model/rollout.ts'
import { isFailure, rolloutState } from '../rollout-record.ts'
import { replaces } from '../standing.ts'
import { attributedSymptoms } from './blame.ts'
import { graceOf, withExcuses } from './early-crashes.ts'
import { type Attributed, faultKey, type RolloutObservation, workloadsOf } from './observation.ts'
import { lastedMs, NO_MEMORY, type Round, type WatchMemory, withObservation, withSymptoms } from './watch-memory.ts'

export interface Judgement {
  readonly result: RolloutResult
  readonly memory: WatchMemory
}

/** What is known of one rollout in one round. */
interface Evidence extends RolloutObservation {
  readonly symptoms: readonly Attributed[]
  /** The symptoms that have outlasted their grace periods. */
  readonly certain: readonly Attributed[]
  /** Everything has been applied and has worked for the settling time. */
  readonly isSettled: boolean
  /** The later rollouts that change one of its objects. */
  readonly successors: readonly Rollout[]
}

type Verdict = Pick<RolloutResult, 'state'> & Partial<RolloutResult>

/** The first rule that gives a verdict decides. If none does, the rollout is healthy. */
const RULES: readonly ((evidence: Evidence) => Verdict | false)[] = [failed, notApplied, blocked, watching, unseen]

/**
 * Judges a cluster's rollouts together, because one may block another or change its objects again.
 * @param observations - Oldest first. A rollout that is already healthy needs no units.
 * @returns The judgements by commit, except of those that were healthy.
 */
export function judgeRollouts(observations: readonly RolloutObservation[], round: Round): Map<string, Judgement> {
  const all = [...observations]
  const memories = new Map(all.map((one) => [one.rollout.commit, withObservation(one, round)]))
  const memoryOf = ({ commit }: Rollout): WatchMemory => memories.get(commit) ?? NO_MEMORY
  const judgements = new Map<string, Judgement>()
  for (const [index, observation] of all.entries()) {
    const { rollout } = observation
    if (rollout.result?.state === 'healthy') continue
    const symptoms = attributedSymptoms(observation, { all, memoryOf, now: round.now })
    const timed = withSymptoms(memoryOf(rollout), observation, symptoms, round)
    const memory = withExcuses(timed, observation, symptoms, round)
    const certain = symptoms.filter((one) => lastedMs(one, memory, round) >= graceOf(one, observation, memory))
    const successors = successorsOf(rollout, all.slice(index + 1))
    const isSettled = hasSettled(observation, memory, round)
    const result = resultOf({ ...observation, symptoms, certain, isSettled, successors })
    judgements.set(rollout.commit, { result, memory })
    // The later ones are blocked by this result.
    all[index] = { ...observation, rollout: { ...rollout, result } }
  }
  return judgements
}

function hasSettled({ units }: RolloutObservation, { ready }: WatchMemory, round: Round): boolean {
  const isFinal = units.every(({ workloads, others }) => workloads.length === 0 && others.every((one) => one.isFinal))
  return ready !== undefined && (isFinal || round.monotonicNow - ready.since >= round.settlingMs)
}

/** A release counts as an object, because only the cluster knows its workloads. */
function successorsOf(rollout: Rollout, later: readonly RolloutObservation[]): readonly Rollout[] {
  const changedBy = ({ scope }: Rollout) =>
    [...scope.objects, ...scope.units.filter((one) => one.opaque)].map(objectKey)
  const own = new Set(changedBy(rollout))
  return later.map((one) => one.rollout).filter((one) => changedBy(one).some((key) => own.has(key)))
}

function resultOf(evidence: Evidence): RolloutResult {
  const { rollout, successors } = evidence
  const workloads = workloadsOf(evidence)
    .toSorted((a, b) => Number(a.symptom === undefined) - Number(b.symptom === undefined))
    .slice(0, ROLLOUT_LIMITS.workloads)
    .map(({ object, ready, desired }) => ({ object, ready, desired }))
  const changedAgainBy = successors.slice(-ROLLOUT_LIMITS.faults).map(({ commit }) => commit)
  const verdict = RULES.map((rule) => rule(evidence)).find((one) => one !== false) ?? healthy(evidence)
  const result = { faults: [], workloads, ...(successors.length > 0 && { changedAgainBy }), ...verdict }
  const standing = isFailure(rolloutState(rollout)) ? rollout.result : undefined
  return standing === undefined || replaces(standing, result) ? result : standing
}

function failed({ certain }: Evidence): Verdict | false {
  const caused = certain.filter((one) => one.blocked === undefined)
  return caused.length > 0 && { state: 'failed', faults: faultsOf(caused) }
}

function notApplied({ rollout, units }: Evidence): Verdict | false {
  const newTemplates = new Set(rollout.scope.objects.filter(({ keeps }) => keeps !== 'pods').map(objectKey))
  const faults = units.flatMap(({ unit, status, phase, workloads }) => {
    if (phase !== 'applied')
      return status?.paused && phase !== 'queued' ? { object: objectKey(unit), reason: status.paused } : []
    const changed = workloads.filter(({ object, isOfUnit }) => isOfUnit || newTemplates.has(object))
    return changed.flatMap(({ object, held }): Fault[] => (held === undefined ? [] : [{ object, reason: held }]))
  })
  return faults.length > 0 && { state: 'not-applied', faults: faults.slice(0, ROLLOUT_LIMITS.faults) }
}

function blocked({ certain }: Evidence): Verdict | false {
  const by = certain.find((one) => one.blocked?.by !== undefined)?.blocked?.by
  return certain.length > 0 && { state: 'blocked', faults: faultsOf(certain), ...(by !== undefined && { by }) }
}

/** It also waits for a successor that has no result, or that fails in a workload that they share. */
function watching(evidence: Evidence): Verdict | false {
  const own = new Set(workloadsOf(evidence).map(({ object }) => object))
  const isAwaited = ({ result }: Rollout): boolean =>
    (result?.state ?? 'watching') === 'watching' ||
    (result !== undefined && isFailure(result.state) && result.faults.some((one) => !one.unit && own.has(one.object)))
  const { isSettled, successors, symptoms } = evidence
  return (!isSettled || successors.some(isAwaited)) && { state: 'watching', faults: faultsOf(symptoms) }
}

function unseen({ rollout, units }: Evidence): Verdict | false {
  if (rollout.scope.incomplete)
    return { state: 'unknown', cause: 'too-large', detail: 'the commit changes more than Slipway can follow' }
  const remote = units.find(({ status }) => status?.isRemote)
  const detail = remote && `${objectKey(remote.unit)} deploys to another cluster`.slice(-ROLLOUT_LIMITS.name)
  return detail !== undefined && { state: 'unknown', cause: 'unreachable', detail }
}

function healthy({ rollout, units }: Evidence): Verdict {
  const all = units
    .flatMap(({ others }) => others.flatMap(({ object, unproven }) => (unproven ? { object, reason: unproven } : [])))
    .toSorted((a, b) => Number(a.reason === 'OnlyApplied') - Number(b.reason === 'OnlyApplied'))
  const unproven = all.slice(0, ROLLOUT_LIMITS.faults)
  const moreUnproven = all.length - unproven.length + (rollout.scope.unlisted ?? 0)
  return { state: 'healthy', ...(all.length > 0 && { unproven }), ...(moreUnproven > 0 && { moreUnproven }) }
}

function faultsOf(attributed: readonly Attributed[]): readonly Fault[] {
  const distinct = new Map(attributed.map(({ symptom }) => [faultKey(symptom), symptom]))
  return [...distinct.values()].slice(0, ROLLOUT_LIMITS.faults).map((symptom) => {
    const { graceMs: _, progress: __, ...fault } = symptom
    return fault
  })
}
