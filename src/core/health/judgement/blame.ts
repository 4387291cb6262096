import { MINUTE_MS } from '../../base/duration.ts'
import { objectKey, type ObjectName, type Rollout, type ScopeUnit, type Symptom } from '../../model/rollout.ts'
import { AWAITS_OTHER_UNIT } from '../apply-error.ts'
import { isImageFault } from '../workload.ts'
import { culpritOf } from './culprit.ts'
import { type BlameContext, type ObjectFault, objectFaults } from './object-faults.ts'
import { type Attributed, faultKey, type RolloutObservation, type UnitObservation } from './observation.ts'
import { predates, unitKey } from './progress.ts'

/** An earlier failure may be only seconds from being replaced by the effect of this commit. */
const EARLIER_FAILURE_MS = MINUTE_MS
/** If the engine names no commit, it may not have fetched this one yet. Argo CD polls every three minutes. */
const UNFETCHED_MS = 5 * MINUTE_MS
/** An engine may fail at a new commit before the app has listed its rollout. */
const UNLISTED_MS = MINUTE_MS

interface Blame extends BlameContext {
  readonly rollout: Rollout
  readonly earlier: readonly RolloutObservation[]
}

/** Everything that keeps a rollout from being healthy. */
export function attributedSymptoms(observation: RolloutObservation, context: BlameContext): readonly Attributed[] {
  const { rollout, units } = observation
  const blame = { ...context, rollout, earlier: context.all.slice(0, context.all.indexOf(observation)) }
  return units.flatMap((observed) => [
    ...unlessChangedAgain(unitSymptoms(observed, blame), observed, blame),
    ...objectFaults(observed, rollout, context).map((fault) => ({ ...attributed(fault, blame), since: fault.since })),
  ])
}

function attributed(fault: ObjectFault, blame: Blame): Attributed {
  const { symptom, ofUnit } = fault
  const { rollout, earlier, all } = blame
  // An image that this commit names is its own fault, even if the one before it was missing too.
  const namesImage =
    isImageFault(symptom) && rollout.scope.objects.some((one) => objectKey(one) === symptom.object && !one.keeps)
  const by = namesImage ? undefined : brokenBy(symptom, earlier)
  if (by !== undefined || symptom.reason === 'StuckPod') return blocked(symptom, by, EARLIER_FAILURE_MS)
  // Nothing tells which object a hook or a unit as a whole fails on.
  if (rollout.scope.units.some((unit) => !unit.opaque && unitKey(unit) === ofUnit)) return { symptom }
  // The object was seen to work after an earlier healthy rollout.
  const culprit = culpritOf(
    fault,
    all.filter((one, index) => index >= earlier.length || one.rollout.result?.state !== 'healthy'),
  )
  if (culprit?.commit === rollout.commit) return { symptom }
  const { state = 'watching', faults = [], by: itsCause } = culprit?.result ?? {}
  if (culprit === undefined || state === 'healthy') return blocked(symptom, undefined, EARLIER_FAILURE_MS)
  // No rollout is named as the cause before it has failed itself.
  if (state === 'watching' || !faults.some(({ object }) => object === symptom.object))
    return blocked(symptom, undefined, Infinity)
  const cause = state === 'failed' ? culprit.commit : itsCause
  if (cause === rollout.commit) return { symptom }
  const isEarlier = earlier.some((one) => one.rollout === culprit)
  return isEarlier ? blocked(symptom, cause, EARLIER_FAILURE_MS) : blocked({ ...symptom, graceMs: 0 }, cause)
}

/** The earlier rollout that has failed in the same way. A stuck pod is left over from any failure of its workload. */
function brokenBy({ object, reason }: Symptom, earlier: readonly RolloutObservation[]): string | undefined {
  const failed = earlier.map(({ rollout }) => rollout).filter(({ result }) => result?.state === 'failed')
  return failed.find(({ result }) =>
    result?.faults.some((one) => one.object === object && [one.reason, 'StuckPod'].includes(reason)),
  )?.commit
}

/** If the engine rejects an object that a commit has changed, no commit that leaves it alone is the cause. */
function rejectedBy(symptom: Symptom, { rollout, earlier }: Blame): string | undefined {
  const changesIt = ({ scope }: Rollout): boolean => scope.objects.some((one) => objectKey(one) === symptom.object)
  const changing = earlier.filter((one) => changesIt(one.rollout))
  return brokenBy(symptom, changing) ?? (changesIt(rollout) ? undefined : brokenBy(symptom, earlier))
}

function blocked(symptom: Symptom, by: string | undefined, atLeastMs = 0): Attributed {
  return { symptom: { ...symptom, graceMs: Math.max(symptom.graceMs, atLeastMs) }, blocked: { by } }
}

/** A release names no commit, so once a later rollout changes it, its status may be about that one. */
function unlessChangedAgain(
  found: Attributed[],
  { unit, phase }: UnitObservation,
  { all, earlier }: Blame,
): Attributed[] {
  const isSame = (other: ScopeUnit): boolean => !unit.followsGit && other.opaque && unitKey(other) === unitKey(unit)
  const last = all.slice(earlier.length + 1).findLast(({ rollout }) => rollout.scope.units.some(isSame))
  if (last === undefined || last.units.some((one) => isSame(one.unit) && one.phase === 'failing')) return found
  const isSuperseded = last.rollout.result?.state === 'healthy' && phase !== 'failing'
  return isSuperseded ? [] : found.map(({ symptom }) => blocked(symptom, undefined, Infinity))
}

function unitSymptoms({ unit, status, phase }: UnitObservation, blame: Blame): Attributed[] {
  const { rollout } = blame
  if (phase === 'applied' || phase === 'queued') return []
  const failure = phase === 'failing' ? status?.failure : undefined
  if (failure === undefined) {
    if (status?.obstacle !== undefined) return [blocked(status.obstacle, brokenUnit(status.obstacle, blame))]
    const reason = status === undefined ? 'NotFound' : 'NotApplied'
    return [{ symptom: { object: objectKey(unit), reason, graceMs: Infinity } }]
  }
  const awaitsOther = AWAITS_OTHER_UNIT.includes(failure.symptom.reason) && isInstallingOther(unit, blame)
  const symptom = awaitsOther
    ? { object: objectKey(unit), reason: 'AwaitsOtherUnit', graceMs: Infinity }
    : { ...failure.symptom, unit: objectKey(unit) }
  const staleMs = failure.commits.length > 0 ? 0 : unit.followsGit ? UNFETCHED_MS : EARLIER_FAILURE_MS
  const by = rejectedBy(symptom, blame)
  if (by !== undefined || predates(failure.since, rollout)) return [blocked(symptom, by, staleMs)]
  const culprit = unitCulprit(unit, symptom, blame)
  const cause = culprit && !cannotBreakWebhook(culprit, symptom) ? culprit.commit : undefined
  const isListed = failure.commits.every((commit) => blame.all.some((one) => one.rollout.commit === commit))
  const timed = isListed ? symptom : { ...symptom, graceMs: Math.max(symptom.graceMs, UNLISTED_MS) }
  return [cause === rollout.commit ? { symptom: timed } : blocked(timed, cause, staleMs)]
}

/** Flux dry-runs all objects before it applies any, so a webhook for an untouched kind was down before the commit. */
function cannotBreakWebhook({ scope }: Rollout, { object, reason }: Symptom): boolean {
  const { engine, units, objects, unlisted } = scope
  const isKnown = engine === 'flux' && units.length === 1 && !units[0]?.opaque && unlisted === undefined
  return (
    reason === 'WebhookFailed' && isKnown && ![...units, ...objects].some(({ kind }) => object.startsWith(`${kind} `))
  )
}

/** An engine skips to the newest commit, so several rollouts may meet one error. The object that it names decides. */
function unitCulprit(unit: ScopeUnit, symptom: Symptom, { all, memoryOf }: BlameContext): Rollout | undefined {
  const suspects = all.flatMap(({ rollout, units }) =>
    units
      .filter((one) => one.phase === 'failing' && unitKey(one.unit) === unitKey(unit))
      .map((one) => ({ rollout, unit: one.unit })),
  )
  const [first] = suspects
  if (first === undefined || memoryOf(first.rollout).failingBefore?.has(faultKey(symptom))) return undefined
  const changing = (isNamed: (object: ObjectName) => boolean) =>
    suspects.findLast(({ rollout }) => rollout.scope.objects.some(isNamed))
  const { message = '' } = symptom
  // Helm, which applies everything for Fleet, names an object without its namespace.
  const changesIt =
    changing((object) => objectKey(object) === symptom.object) ??
    changing(({ kind, name }) => message.includes(kind) && message.includes(`"${name}"`))
  return (changesIt ?? suspects.find((one) => one.unit.invalid) ?? first).rollout
}

/** The failed rollout of a dependency. */
function brokenUnit({ object }: Symptom, { all }: BlameContext): string | undefined {
  return all.find(
    ({ rollout }) =>
      rollout.result?.state === 'failed' && rollout.scope.units.some((unit) => objectKey(unit) === object),
  )?.rollout.commit
}

/** True while another unit may still bring a CRD, a webhook or a namespace. */
function isInstallingOther(unit: ScopeUnit, { all }: BlameContext): boolean {
  return all
    .filter(({ rollout }) => (rollout.result?.state ?? 'watching') === 'watching')
    .flatMap(({ units }) => units)
    .some(
      (one) =>
        unitKey(one.unit) !== unitKey(unit) &&
        (one.phase === 'pending' || one.phase === 'installing') &&
        one.status?.paused === undefined &&
        one.status?.obstacle === undefined,
    )
}
