import type { KubeObject } from './component.ts'
import type { Fault, ObjectName, Symptom } from './rollout.ts'

/** One object by name, or all that have some labels. */
export interface ObjectQuery {
  readonly apiVersion: string
  readonly kind: string
  readonly namespace?: string | undefined
  readonly name?: string | undefined
  readonly labels?: Readonly<Record<string, string>> | undefined
  /** It only adds detail, so nothing is found if the runner may not read the kind. */
  readonly optional?: boolean | undefined
}

/**
 * An applied object or a hook that the engine names as not healthy. Its name comes from the cluster, and an engine names
 * it whichever commit broke it. If the engine names no object, as Argo CD 3 does by default, `object` is the unit.
 */
export interface UnhealthyObject extends Symptom {
  /**
   * - `failed`: the engine calls it failed, stalled or degraded.
   * - `timed-out`: it was still in progress when the unit's own timeout ended, and may yet become ready.
   * - `waiting`: it is in progress, and the engine has no deadline for it. `graceMs` is infinite.
   */
  readonly verdict: 'failed' | 'timed-out' | 'waiting'
  /** The commits that the unit had applied when it said so. Empty if the engine names none. */
  readonly commits: readonly string[]
  /** It ran as a hook of a sync of `commits`, so it concerns them even if they did not change it. */
  readonly isHook?: boolean | undefined
  /** Since when the unit has been degraded, if the engine records that. */
  readonly since?: string | undefined
}

/** What a Kustomization, HelmRelease, Application or GitRepo reports. Without health checks, it says nothing of its objects' health. */
export interface UnitStatus {
  /** Commits whose objects it has applied. */
  readonly applied: readonly string[]
  /** The last commit that it is known to have applied, also while it fails. Failing that, the one that it has fetched. */
  readonly commit?: string | undefined
  /** It has applied its own present spec. */
  readonly isCurrent: boolean
  /** It has not finished, but may be waiting for workloads that it has already changed. */
  readonly installing?: { readonly commits: readonly string[] } | undefined
  /**
   * Why it cannot apply `commits`. They are empty if the engine does not name any. The symptom's object is the rejected
   * object, the hook that failed the sync, the source that cannot provide a release's chart, or else the unit.
   */
  readonly failure?:
    | {
        readonly commits: readonly string[]
        readonly symptom: Symptom
        readonly since?: string | undefined
        /** It occurred while the repository was fetched or built, before anything was applied. */
        readonly isBeforeApply?: boolean | undefined
      }
    | undefined
  /**
   * The result of the engine's own health checks. It does not affect `applied`. Flux clears it while it checks again, and a
   * failed release or sync has a `failure` too.
   */
  readonly unhealthy?: readonly UnhealthyObject[] | undefined
  /** What the engine is doing or waiting for, if it is not done and has no `failure`. This is never an error in itself. */
  readonly waiting?: Fault | undefined
  /** A failure of its source or of a dependency, which no commit to this unit causes. */
  readonly obstacle?: Symptom | undefined
  /** The names of units that it needs. The engine does not wait for them, but fails and retries until they are ready. */
  readonly needs?: readonly string[] | undefined
  /** Why it applies nothing by itself. */
  readonly paused?: 'Suspended' | 'ManualSync' | undefined
  /** Its workloads are in another cluster. */
  readonly isRemote?: boolean | undefined
  /** When a release was last installed or upgraded. */
  readonly deployedAt?: string | undefined
  /** The source whose present chart a release has installed, if its status shows that. */
  readonly installedFrom?: string | undefined
  /** The same for units that read the same branch, with the newest commit that was fetched from it. */
  readonly source?: { readonly id: string; readonly commit: string | undefined } | undefined
}

/** A unit with the objects that `UnitReader.related` asked for. */
export interface ObservedUnit {
  readonly unit: KubeObject
  readonly related: readonly KubeObject[]
  /** Limits a GitRepo to one bundle. */
  readonly bundle?: string | undefined
}

export interface NamedUnit {
  readonly name: ObjectName
  readonly status: UnitStatus
}

/** The only reading of an engine's objects. Rollouts, the engine's status and the health of components derive from it. */
export interface UnitReader {
  /** The unit that applies Slipway's bundle. */
  readonly root: ObjectName
  /** The API version of each kind of unit. */
  readonly kinds: Readonly<Record<string, string>>
  related(unit: KubeObject): readonly ObjectQuery[]
  status(observed: ObservedUnit): UnitStatus
  /** For a unit whose parts fail independently, as a GitRepo's bundles do: its status without their failures, then theirs. */
  split?(observed: ObservedUnit): readonly [NamedUnit, ...NamedUnit[]]
  /** Finds all Deployments, StatefulSets and DaemonSets that a unit has applied. */
  workloads(observed: ObservedUnit): readonly ObjectQuery[]
}
