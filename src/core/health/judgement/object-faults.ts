import { objectKey, type Rollout, type Symptom } from '../../model/rollout.ts'
import type { UnhealthyObject } from '../../model/unit.ts'
import { timeAt } from '../object-health.ts'
import { WORKLOAD_KINDS } from '../workload.ts'
import type { ChangedWorkload } from './changed-workload.ts'
import { faultKey, type RolloutObservation, type UnitObservation } from './observation.ts'
import { predates, unitKey } from './progress.ts'
import type { WatchMemory } from './watch-memory.ts'

/** A symptom of an applied object. */
export interface ObjectFault {
  readonly symptom: Symptom
  /** When it began, in epoch milliseconds. */
  readonly since: number
  /** The {@link unitKey} of the unit that it belongs to, if the rollout does not list it. */
  readonly ofUnit?: string | undefined
  readonly workload?: ChangedWorkload | undefined
}

export interface BlameContext {
  /** All rollouts of the cluster, oldest first. */
  readonly all: readonly RolloutObservation[]
  readonly memoryOf: (rollout: Rollout) => WatchMemory
  /** Epoch milliseconds. */
  readonly now: number
}

/** What is wrong with the objects that a rollout changes through one unit, by their own status and by the engine's. */
export function objectFaults(
  observed: UnitObservation,
  rollout: Rollout,
  context: BlameContext,
): readonly ObjectFault[] {
  const { unit, status, workloads, others, unhealthy } = observed
  const { all, memoryOf, now } = context
  // For a fault without a timestamp, such as a missing address. The oldest rollout has watched it for longest.
  const firstSeen = (symptom: Symptom): number =>
    all.map((one) => memoryOf(one.rollout).began?.get(faultKey(symptom))).find((at) => at !== undefined) ?? now
  const later = all.slice(all.findIndex((one) => one.rollout.commit === rollout.commit) + 1)
  const isReplaced = (object: string): boolean =>
    later.some(
      ({ rollout: { result, scope } }) =>
        result?.state === 'healthy' && scope.objects.some((one) => objectKey(one) === object),
    )
  // An engine's timeout ignores progress, and its verdict outlasts a recovery, so the pods alone judge a workload.
  const ofWorkloads = workloads.flatMap((workload) => {
    const { object, symptom, held, isOfUnit, unreadySince } = workload
    if (symptom === undefined || (held !== undefined && symptom.reason === 'NotReady')) return []
    // The oldest rollout has watched a crash loop for longest.
    const crash = all.map((one) => memoryOf(one.rollout).crashes?.get(object)).find((one) => one?.isCrashing)
    const since = (symptom.reason === 'CrashLoopBackOff' ? crash?.at : unreadySince) ?? firstSeen(symptom)
    return { symptom, since, workload, ofUnit: isOfUnit ? unitKey(unit) : undefined }
  })
  const ofOthers = others.flatMap(({ object, symptom, since: recorded, unproven }) => {
    const since = recorded ?? (symptom === undefined ? now : firstSeen(symptom))
    const named = unhealthy.find((one) => one.object === object && !one.isHook)
    // A timeout of the engine shortens a deadline, but sets none for a Job that still runs.
    if (named && (named.verdict === 'failed' || unproven || (symptom && symptom.graceMs < Infinity)))
      return {
        symptom: { ...(symptom ?? symptomOf(named)), graceMs: Math.min(named.graceMs, symptom?.graceMs ?? Infinity) },
        since,
      }
    // It has not recovered just because it is gone, as a Job is after its TTL, or while the engine checks it again.
    const isHidden = unproven === 'NotFound' || (unproven !== undefined && status?.waiting !== undefined)
    const last =
      rollout.result?.state === 'failed' && rollout.result.faults.find((one) => one.object === object && !one.unit)
    if (symptom !== undefined) return { symptom, since }
    return isHidden && last && !isReplaced(object) ? { symptom: { ...last, graceMs: Infinity }, since } : []
  })
  const unlisted = unhealthy
    .filter((one) => concerns(one, observed, rollout, context))
    .map((one) => ({ symptom: symptomOf(one), since: timeAt(one, 'since') ?? now, ofUnit: unitKey(unit) }))
  return [...ofWorkloads, ...ofOthers, ...unlisted]
}

function symptomOf({ object, reason, message, graceMs }: UnhealthyObject): Symptom {
  return { object, reason, message, graceMs }
}

/** True if the engine's verdict on something that the rollout does not list may still be about it. */
function concerns(named: UnhealthyObject, observed: UnitObservation, rollout: Rollout, context: BlameContext): boolean {
  const { unit, others } = observed
  const isNamed = ({ object }: { readonly object: string }): boolean => object === named.object
  if (named.isHook) return named.commits.includes(rollout.commit) || rollout.result?.faults.some(isNamed) === true
  const isOld = predates(named.since, rollout) || context.memoryOf(rollout).failingBefore?.has(faultKey(named))
  if (isOld || others.some(isNamed) || WORKLOAD_KINDS.some((kind) => named.object.startsWith(`${kind} `))) return false
  if (named.object !== objectKey(unit)) return unit.opaque
  // The engine does not say which object it means. It may be one of this commit that Slipway cannot judge.
  const same = context.all.flatMap(({ units }) => units).filter((one) => unitKey(one.unit) === unitKey(unit))
  const isExplained = same.some((one) => [...one.workloads, ...one.others].some(({ symptom }) => symptom))
  return !isExplained && (unit.opaque || others.some(({ unproven, isFinal }) => unproven && !isFinal))
}
