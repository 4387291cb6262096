import type { Fault, ObjectName, Rollout, ScopeUnit, Symptom } from '../../model/rollout.ts'
import type { UnhealthyObject, UnitStatus } from '../../model/unit.ts'
import type { ChangedWorkload } from './changed-workload.ts'
import type { ObjectHealth } from '../object-health.ts'
import type { UnitPhase } from './progress.ts'

/** What one round has read of a unit. Its objects are read once it has got to them. */
export interface UnitObservation {
  readonly unit: ScopeUnit
  /** Absent if the unit does not exist. */
  readonly status: UnitStatus | undefined
  readonly phase: UnitPhase
  /** The workloads that the commit changes through it, and those that read a ConfigMap or Secret that it changes. */
  readonly workloads: readonly ChangedWorkload[]
  /** Its other changed objects, and the workloads that are missing. */
  readonly others: readonly ObjectHealth[]
  /** What the engine's own health checks said after it had applied this commit. */
  readonly unhealthy: readonly UnhealthyObject[]
  /** The workloads that read its changed ConfigMaps and Secrets. Absent until they were looked for. */
  readonly readers?: readonly ObjectName[] | undefined
}

export interface RolloutObservation {
  readonly rollout: Rollout
  readonly units: readonly UnitObservation[]
}

/** A symptom, and whose doing it is. */
export interface Attributed {
  readonly symptom: Symptom
  /** When the symptom of an applied object began, in epoch milliseconds. */
  readonly since?: number | undefined
  /** Set unless this rollout caused it. `by` is the rollout that did, if any. */
  readonly blocked?: { readonly by?: string | undefined } | undefined
}

export const faultKey = ({ object, reason }: Fault): string => `${object} ${reason}`

export const workloadsOf = ({ units }: Pick<RolloutObservation, 'units'>): readonly ChangedWorkload[] => [
  ...new Map(units.flatMap(({ workloads }) => workloads).map((one) => [one.object, one])).values(),
]
