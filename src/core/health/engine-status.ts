import { AWAITS_OTHER_UNIT } from './apply-error.ts'
import { shortMessage } from '../model/conditions.ts'
import type { EngineStatus } from '../model/facts.ts'
import { type Fault, objectKey } from '../model/rollout.ts'
import type { NamedUnit, ObservedUnit, UnitReader } from '../model/unit.ts'

export interface EngineUnit extends NamedUnit {
  /** The component of Slipway's bundle that it applies. Absent for a unit that the user wrote. */
  readonly component?: string | undefined
}

/** Obstacles that the engine overcomes by itself: a dependency, and an artifact while source-controller restarts. */
const AWAITED = ['DependencyNotReady', 'ArtifactFailed']

/** A unit's status, followed by that of its parts. */
export function unitWithParts(units: UnitReader, observed: ObservedUnit): readonly [NamedUnit, ...NamedUnit[]] {
  const { kind, metadata } = observed.unit
  const name = { kind, namespace: metadata.namespace ?? '', name: metadata.name }
  return units.split?.(observed) ?? [{ name, status: units.status(observed) }]
}

/** An engine's status because of one fault. */
export function statusFromFault(state: EngineStatus['state'], { object, reason, message }: Fault): EngineStatus {
  return { state, object, reason, message: shortMessage([object, reason, message].filter(Boolean).join(': ')) }
}

/**
 * The status of a whole engine. It has failed if any unit has, and is otherwise as far as its root. The root is ready once it
 * has applied the other units, whether or not they have finished.
 */
export function summarizeEngine(root: NamedUnit, others: readonly EngineUnit[]): EngineStatus {
  const own = unitState(root, true)
  const failing = failingUnits(root, others)
  const failed = failing.find(({ state }) => state === 'failed')
  const status = own.state === 'failed' ? own : (failed ?? failing[0] ?? own)
  const { commit } = root.status
  return commit === undefined ? status : { ...status, commit }
}

/** The units below the root that report a failure. One that another unit is about to resolve is `progressing`. */
export function failingUnits(root: NamedUnit | undefined, others: readonly EngineUnit[]): readonly EngineStatus[] {
  // A suspended unit keeps its last status, however old.
  const active = others.filter(({ status }) => status.paused !== 'Suspended')
  return active
    .toSorted((a, b) => rankOf(a) - rankOf(b))
    .flatMap((unit) => {
      const status = unitState(unit)
      if (status.state !== 'failed' || lacksDependency(unit, active)) return []
      const isEarly = awaitsComponent(unit, root, active) || mayBeRemoved(unit, root)
      return [isEarly ? { ...status, state: 'progressing' } : status]
    })
}

/**
 * One unit's state, regardless of the others. It names the unit and not the rejected object, whose name can quote a Secret.
 * @param isRoot - The root builds only Slipway's bundle, which has no Secrets.
 */
export function unitState({ name, status }: NamedUnit, isRoot = false): EngineStatus {
  const { obstacle, failure, waiting, unhealthy = [] } = status
  const unit = objectKey(name)
  const ofUnit = ({ object, reason, message = '' }: Fault): Fault => ({
    object: unit,
    reason,
    message: [object === unit ? '' : object, message].filter(Boolean).join(': '),
  })
  // No newer commit can arrive, so this overrides whatever the unit did with the last one.
  if (obstacle !== undefined && !AWAITED.includes(obstacle.reason))
    return { ...statusFromFault('failed', obstacle), quotable: isRoot }
  if (failure !== undefined)
    return { ...statusFromFault('failed', ofUnit(failure.symptom)), quotable: isRoot && failure.isBeforeApply === true }
  // A hook that counts is the unit's failure. Any other belongs to an earlier commit.
  const degraded = unhealthy.find(({ verdict, isHook }) => verdict !== 'waiting' && isHook !== true)
  if (degraded !== undefined) return statusFromFault('failed', ofUnit(degraded))
  if (waiting === undefined) return { state: 'ready' }
  const quotable = waiting.message === undefined || waiting.reason === 'DependencyNotReady'
  return { ...statusFromFault('progressing', waiting), quotable }
}

/** Causes come first: a release's error, then the health check that awaits it, then `apps`, which lacks its CRDs. */
function rankOf(unit: EngineUnit): number {
  if (unit.status.failure === undefined) return 1
  return unit.component === 'apps' && lacksOtherUnit(unit) ? 2 : 0
}

const lacksOtherUnit = ({ status }: EngineUnit): boolean =>
  AWAITS_OTHER_UNIT.includes(status.failure?.symptom.reason ?? '')

function lacksDependency({ status: { needs = [] } }: EngineUnit, all: readonly EngineUnit[]): boolean {
  return all.some(
    (other) => other.component !== undefined && needs.includes(other.name.name) && unitState(other).state !== 'ready',
  )
}

/**
 * True if a unit lacks a CRD, a webhook or a namespace while components are being installed. `apps` cannot depend on them,
 * because it holds their Secrets, so the engine retries it until they are there.
 */
function awaitsComponent(unit: EngineUnit, root: NamedUnit | undefined, all: readonly EngineUnit[]): boolean {
  if (!lacksOtherUnit(unit)) return false
  // The units of later sync waves do not exist until the root is ready.
  if (unit.component !== undefined && root?.status.waiting !== undefined) return true
  const isUsers = ({ component = 'apps' }: EngineUnit): boolean => component === 'apps'
  return all.some((other) => {
    const { waiting } = other.status
    if (waiting === undefined || isUsers(other) || other.component === unit.component) return false
    // What waits for a dependency may be waiting for this very component.
    return isUsers(unit) || waiting.reason !== 'DependencyNotReady'
  })
}

/** A unit that a commit removes lacks its directory for a moment, until the root has applied that commit and pruned it. */
function mayBeRemoved({ status: { failure } }: EngineUnit, root: NamedUnit | undefined): boolean {
  const fetched = root?.status.source?.commit
  if (failure?.symptom.reason !== 'BuildFailed' || root === undefined || fetched === undefined) return false
  return (
    failure.commits.includes(fetched) && root.status.waiting !== undefined && !root.status.applied.includes(fetched)
  )
}
