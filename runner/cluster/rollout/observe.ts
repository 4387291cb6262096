import { engineOf } from '../../../src/blueprint/engines.ts'
import { getOwn } from '../../../src/core/base/records.ts'
import { type Judgement, judgeRollouts } from '../../../src/core/health/judgement/judge.ts'
import type { RolloutObservation, UnitObservation } from '../../../src/core/health/judgement/observation.ts'
import { commitsOf, unitKey, unitPhase } from '../../../src/core/health/judgement/progress.ts'
import { NO_MEMORY, type Round } from '../../../src/core/health/judgement/watch-memory.ts'
import type { ObjectHealth } from '../../../src/core/health/object-health.ts'
import {
  type ObjectName,
  objectKey,
  type Rollout,
  type ScopeObject,
  type ScopeUnit,
} from '../../../src/core/model/rollout.ts'
import type { ObservedUnit, UnitReader } from '../../../src/core/model/unit.ts'
import { findReaders, isWorkload, readOther, readWorkloads } from './read-changed.ts'
import { type ClusterReader, findAll } from './reader.ts'

export interface RolloutRound extends Omit<Round, 'monotonicNow'> {
  readonly reader: ClusterReader
  readonly isAncestor: (ancestor: string, commit: string) => Promise<boolean>
  /** A simulated clock never steps, so its `now` serves for both. */
  readonly monotonicNow?: number
}

/**
 * Reads what a cluster's rollouts have changed, and judges each that is not healthy yet. It changes nothing.
 * @param rollouts - Oldest first.
 */
export async function watchRollouts(
  rollouts: readonly Rollout[],
  round: RolloutRound,
): Promise<ReadonlyMap<string, Judgement>> {
  const observations: RolloutObservation[] = []
  for (const [index, rollout] of rollouts.entries()) {
    const gone = removedLater(rollouts.slice(index + 1))
    const units: UnitObservation[] = []
    for (const [position, unit] of rollout.result?.state === 'healthy' ? [] : rollout.scope.units.entries()) {
      const objects = rollout.scope.objects.filter(
        (one) => one.unit === position && !one.removed && !gone.has(objectKey(one)),
      )
      if (!gone.has(objectKey(unit))) units.push(await observeUnit(rollout, unit, objects, round))
    }
    observations.push({ rollout, units })
  }
  return judgeRollouts(observations, { ...round, monotonicNow: round.monotonicNow ?? round.now })
}

/** The objects that later rollouts have removed, and that none has added again. */
function removedLater(later: readonly Rollout[]): ReadonlySet<string> {
  const last = new Map(later.flatMap(({ scope }) => scope.objects).map((one) => [objectKey(one), one.removed]))
  return new Set([...last].filter(([, removed]) => removed).map(([key]) => key))
}

/** `undefined` if the unit does not exist. */
export async function readUnit(
  units: UnitReader,
  { kind, namespace, name, bundle }: ObjectName & Pick<ScopeUnit, 'bundle'>,
  reader: ClusterReader,
): Promise<ObservedUnit | undefined> {
  const apiVersion = getOwn(units.kinds, kind)
  const [unit] = apiVersion === undefined ? [] : await reader.find({ apiVersion, kind, namespace, name })
  return unit && { unit, related: await findAll(reader, units.related(unit)), bundle }
}

async function observeUnit(
  rollout: Rollout,
  unit: ScopeUnit,
  objects: readonly ScopeObject[],
  round: RolloutRound,
): Promise<UnitObservation> {
  const { reader, now } = round
  const { units } = engineOf(rollout.scope.engine)
  const observed = await readUnit(units, unit, reader)
  const status = observed && units.status(observed)
  const including = new Set<string>()
  for (const commit of unit.followsGit ? commitsOf(status) : [])
    if (await round.isAncestor(rollout.commit, commit)) including.add(commit)
  const memory = round.memories.get(rollout.commit) ?? NO_MEMORY
  const phase = unitPhase(unit, status, { rollout, including, applied: memory.applied })
  if (observed === undefined || status?.isRemote || (phase !== 'applied' && phase !== 'installing'))
    return { unit, status, phase, workloads: [], others: [], unhealthy: [] }

  const unhealthy = (status?.unhealthy ?? []).filter(
    ({ commits }) => !unit.followsGit || commits.length === 0 || commits.some((commit) => including.has(commit)),
  )
  // A unit's own manifest is judged by what the unit reports.
  const own = objects.filter((one) => !rollout.scope.units.some((other) => objectKey(other) === objectKey(one)))
  const readers = memory.readers?.get(unitKey(unit)) ?? (await findReaders(own, reader))
  const ofUnit = await findAll(reader, unit.opaque ? units.workloads(observed) : [])
  const workloads = await readWorkloads([...own.filter(isWorkload), ...readers], ofUnit, reader, now)
  const others: ObjectHealth[] = []
  for (const one of own.filter((object) => !workloads.some((found) => found.object === objectKey(object))))
    others.push(await readOther(one, workloads, rollout, reader))
  return { unit, status, phase, workloads, others, unhealthy, readers }
}
