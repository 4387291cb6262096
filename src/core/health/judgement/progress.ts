import { MINUTE_MS } from '../../base/duration.ts'
import { objectKey, type Rollout, type ScopeUnit } from '../../model/rollout.ts'
import type { UnitStatus } from '../../model/unit.ts'

/** `since` is by the clock of the app or the forge, and an engine with a webhook may act before the app knows of a commit. */
const SINCE_TOLERANCE_MS = MINUTE_MS

/**
 * How far a unit is with a rollout.
 * - `queued`: the unit that applies it has not applied the commit yet, so its status is about its earlier spec.
 * - `installing`: it has changed its workloads and waits for them.
 * - `failing`: its error is about this commit or a later one.
 */
export type UnitPhase = 'queued' | 'pending' | 'installing' | 'failing' | 'applied'

export const unitKey = (unit: ScopeUnit): string => `${objectKey(unit)} ${unit.bundle ?? ''}`

/** True if something at this time cannot have been caused by the rollout. */
export function predates(time: string | number | undefined, { since }: Pick<Rollout, 'since'>): boolean {
  return (
    time !== undefined && (typeof time === 'string' ? Date.parse(time) : time) < Date.parse(since) - SINCE_TOLERANCE_MS
  )
}

/** The commits whose ancestry {@link unitPhase} asks about. */
export function commitsOf(status: UnitStatus | undefined): readonly string[] {
  const reports = [status?.installing, status?.failure, ...(status?.unhealthy ?? [])]
  return [...(status?.applied ?? []), ...reports.flatMap((report) => report?.commits ?? [])]
}

export interface PhaseContext {
  readonly rollout: Rollout
  /** The commits that have the rollout's commit in their history. */
  readonly including: ReadonlySet<string>
  /** The units that were seen to have applied it before this unit was read. A retry or a later failure hides that again. */
  readonly applied: ReadonlySet<string>
}

/** @param status - `undefined` if the unit does not exist. */
export function unitPhase(unit: ScopeUnit, status: UnitStatus | undefined, context: PhaseContext): UnitPhase {
  const { rollout, including, applied } = context
  if (applied.has(unitKey(unit))) return 'applied'
  const parent = unit.parent === undefined ? undefined : rollout.scope.units[unit.parent]
  if (parent !== undefined && !applied.has(unitKey(parent))) return 'queued'
  if (status === undefined) return 'pending'
  const reaches = (commits: readonly string[]): boolean => !unit.followsGit || commits.some((one) => including.has(one))
  const needsOwnSpec = parent !== undefined || !unit.followsGit
  // Such a release has no new generation, so only a new Helm revision shows that it has the change.
  // It gets none if its source goes back to the chart that it still runs.
  const hasChart = rollout.scope.objects.some((one) => objectKey(one) === status.installedFrom)
  const isOutdated = unit.indirect === true && !hasChart && predates(status.deployedAt, rollout)
  if (reaches(status.applied) && (status.isCurrent || !needsOwnSpec) && !isOutdated) return 'applied'
  const { failure, installing } = status
  if (failure !== undefined && (failure.commits.length === 0 || reaches(failure.commits))) return 'failing'
  return installing !== undefined && reaches(installing.commits) && !isOutdated ? 'installing' : 'pending'
}
