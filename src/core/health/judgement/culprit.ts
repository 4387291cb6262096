import { objectKey, type Rollout } from '../../model/rollout.ts'
import { isAmong } from '../configuration.ts'
import { isImageFault } from '../workload.ts'
import type { ObjectFault } from './object-faults.ts'
import type { RolloutObservation } from './observation.ts'
import { predates, unitKey } from './progress.ts'

/** What a rollout changes: an object, what its pods read, or only something around them, such as their number. */
type Change = 'object' | 'configuration' | 'surroundings'

/** The last rollout that can have caused a fault and had been merged when it began. */
export function culpritOf(fault: ObjectFault, candidates: readonly RolloutObservation[]): Rollout | undefined {
  const { since, workload } = fault
  const suspects = candidates
    .filter(({ units }) => units.length === 0 || units.some(({ phase }) => phase !== 'pending' && phase !== 'queued'))
    .map((one) => ({ rollout: one.rollout, change: changeBy(one, fault) }))
    .filter(({ rollout, change }) => change !== undefined && !predates(since, rollout))
  const likely = suspects.filter(({ change }) => change !== 'surroundings')
  const podAt = Date.parse(workload?.newestPodAt ?? '')
  const culprit = likely.findLast(({ rollout, change }) => {
    const beganInItsPods = change === 'object' && podAt <= since && !predates(podAt, rollout)
    return beganInItsPods || since >= Date.parse(rollout.since)
  })
  // The clocks of the forge and the cluster differ, so a fault that seems a little older than all of them is the first one's.
  return (culprit ?? likely[0] ?? suspects[0])?.rollout
}

/** `undefined` if the rollout cannot have caused the fault. */
function changeBy(
  { rollout, units }: RolloutObservation,
  { symptom, workload, ofUnit }: ObjectFault,
): Change | undefined {
  const { scope, result } = rollout
  const wasRejected = result?.faults.some(({ object, unit }) => unit !== undefined && object === symptom.object)
  if (wasRejected === true) return undefined
  const named = scope.objects.find((one) => objectKey(one) === symptom.object)
  const keepsCause = named?.keeps === 'pods' || (named?.keeps === 'images' && isImageFault(symptom))
  const changesRelease =
    scope.units.some((unit) => unit.opaque && unitKey(unit) === ofUnit) ||
    units.some(({ workloads }) => workloads.some(({ object, isOfUnit }) => isOfUnit && object === symptom.object))
  if ((named !== undefined && !keepsCause) || changesRelease) return 'object'
  if (workload === undefined) return undefined
  if (!isImageFault(symptom) && scope.objects.some((one) => isAmong(one, workload.configuration)))
    return 'configuration'
  const asksForPods = !predates(workload.newestPodAt, rollout) || symptom.reason === 'FailedCreate'
  return named && asksForPods ? 'surroundings' : undefined
}
