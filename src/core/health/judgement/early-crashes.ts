import { MINUTE_MS } from '../../base/duration.ts'
import { SETTLING_MS } from '../../model/rollout.ts'
import { isAmong } from '../configuration.ts'
import { isImageFault } from '../workload.ts'
import { type Attributed, type RolloutObservation, workloadsOf } from './observation.ts'
import { lastedMs, type Round, type WatchMemory } from './watch-memory.ts'

/** The longest that a crash loop is excused: a workload's deadline, and the kubelet's longest pause after it. */
const EXCUSED_MS = 15 * MINUTE_MS
/** A pod without a readiness probe is ready before it serves. */
const WARM_UP_MS = MINUTE_MS
/** A container that started just before its excuse ended still fails. */
const IN_FLIGHT_MS = 20_000

/** Notes the workloads that may be waiting for something of the same commit: a database, a migration, a repaired ConfigMap. */
export function withExcuses(
  memory: WatchMemory,
  { rollout, units }: RolloutObservation,
  found: readonly Attributed[],
  round: Round,
): WatchMemory {
  const { now, monotonicNow } = round
  const workloads = workloadsOf({ units })
  const isStarting = ({ symptom, blocked, since = 0 }: Attributed): boolean =>
    !blocked && symptom.graceMs > 0 && !isImageFault(symptom) && now - since < EXCUSED_MS
  const starting = [
    ...found.filter(isStarting).map(({ symptom }) => symptom),
    ...workloads.filter(({ symptom, newestPodAt = '' }) => !symptom && now - Date.parse(newestPodAt) < WARM_UP_MS),
  ]
  // A release that has workloads may be waiting for the very pod that crashes, so they speak for it.
  const awaitsUnit = units
    .filter((one) => one.phase !== 'applied' && one.phase !== 'failing' && one.workloads.length === 0)
    .some(({ status }) => !status?.paused && !status?.obstacle)
  // The kubelet takes up to two minutes to update a mounted file.
  const inherited = found.filter((one) => one.blocked && isCrash(one) && lastedMs(one, memory, round) < SETTLING_MS)
  const excuses = new Map(memory.excuses)
  for (const { object, restarts, configuration } of workloads) {
    const isInherited = inherited.some(({ symptom }) => symptom.object === object)
    const awaitsRepair = isInherited && rollout.scope.objects.some((one) => isAmong(one, configuration))
    const isExcused = awaitsUnit || awaitsRepair || starting.some((other) => other.object !== object)
    const at = isExcused ? monotonicNow : excuses.get(object)?.at
    if (at !== undefined && monotonicNow - at <= IN_FLIGHT_MS) excuses.set(object, { at, restarts })
  }
  return { ...memory, excuses }
}

const isCrash = ({ symptom }: Attributed): boolean => symptom.reason === 'CrashLoopBackOff'

/** A crash loop that had an excuse is final only once the container has started without it, and crashed again. */
export function graceOf(found: Attributed, observation: RolloutObservation, { excuses }: WatchMemory): number {
  const { object, graceMs } = found.symptom
  const excuse = isCrash(found) ? excuses?.get(object) : undefined
  const workload = excuse && workloadsOf(observation).find((one) => one.object === object)
  const isFinal = workload === undefined || (workload.isDown && workload.restarts !== excuse?.restarts)
  return isFinal ? graceMs : Math.max(graceMs, EXCUSED_MS)
}
