import { type Fields, records, textAt, valueAt } from '../../base/records.ts'
import type { KubeObject } from '../../model/component.ts'
import { isReady } from '../../model/conditions.ts'
import { type ObjectName, SETTLING_MS } from '../../model/rollout.ts'
import { configurationOf } from '../configuration.ts'
import { timeAt } from '../object-health.ts'
import {
  containersOf,
  desiredPods,
  heldBack,
  isCrashLooping,
  isLive,
  isObserved,
  newestPods,
  type ObservedWorkload,
  workloadHealth,
  type WorkloadHealth,
} from '../workload.ts'

/** A workload's health, with what it takes to tell which commit it is due to. Times are epoch milliseconds. */
export interface ChangedWorkload extends WorkloadHealth {
  /** It was found as one of the workloads of a unit whose objects Git does not list. */
  readonly isOfUnit: boolean
  /** Why its controller gives no pod the latest template. */
  readonly held: 'Paused' | 'OnDelete' | 'Partitioned' | undefined
  readonly configuration: readonly ObjectName[]
  readonly unreadySince: number | undefined
  /** Set if a container has crashed lately. */
  readonly crashingSince: number | undefined
  /** A container has crashed and not started again. */
  readonly isDown: boolean
}

/** The kubelet doubles the pause between restarts from the first to the longest. */
const BACKOFF_MS = { first: 10_000, longest: 300_000 } as const

export function changedWorkload(observed: ObservedWorkload, isOfUnit: boolean, now: number): ChangedWorkload {
  const { workload } = observed
  const pods = newestPods(observed)
  const createdAt = (pod: KubeObject): number => timeAt(pod, 'metadata', 'creationTimestamp') ?? now
  const readiness = (pod: KubeObject) =>
    records(valueAt(pod, 'status', 'conditions')).find(({ type }) => type === 'Ready')
  const unready = pods.flatMap((pod) =>
    isReady(pod) ? [] : (timeAt(readiness(pod), 'lastTransitionTime') ?? createdAt(pod)),
  )
  // A crash loop in the pods of an earlier template began before the commit that replaces them.
  const crashes = observed.pods.filter(isLive).flatMap((pod) =>
    containersOf(pod)
      .filter((one) => (pods.includes(pod) ? hasCrashedLately(one, now) : isCrashLooping(one, now, SETTLING_MS)))
      .map((one) => Math.max(firstCrash(one), createdAt(pod))),
  )
  return {
    ...workloadHealth(observed, now),
    isOfUnit,
    held: holdOf(workload, pods),
    configuration: configurationOf(workload, workload.metadata.namespace ?? ''),
    unreadySince: unready.length === 0 ? undefined : Math.max(...unready),
    crashingSince: crashes.length === 0 ? undefined : Math.min(...crashes),
    isDown: pods.flatMap(containersOf).some(isDown),
  }
}

function holdOf(workload: KubeObject, newest: readonly KubeObject[]): ChangedWorkload['held'] {
  const count = (field: string): number => Number(valueAt(workload, 'status', field) ?? 0)
  const desired = desiredPods(workload)
  if (!isObserved(workload) || desired === 0) return undefined
  if (valueAt(workload, 'spec', 'paused') === true) return count('updatedReplicas') < desired ? 'Paused' : undefined
  // A missing pod is created from the latest template under any strategy.
  const lacksPod = count(workload.kind === 'DaemonSet' ? 'currentNumberScheduled' : 'replicas') < desired
  if (newest.length > 0 || lacksPod || heldBack(workload) < desired) return undefined
  return textAt(workload, 'spec', 'updateStrategy', 'type') === 'OnDelete' ? 'OnDelete' : 'Partitioned'
}

const isDown = (container: Fields): boolean =>
  textAt(container, 'state', 'waiting', 'reason') === 'CrashLoopBackOff' ||
  Number(valueAt(container, 'state', 'terminated', 'exitCode') ?? 0) !== 0

const hasCrashedLately = (one: Fields, now: number): boolean =>
  isDown(one) ||
  (Number(one['restartCount']) > 0 && now - (timeAt(one, 'state', 'running', 'startedAt') ?? 0) < SETTLING_MS)

/**
 * A pod records only its last crash, so the first is estimated from the kubelet's pauses. `restartCount` includes the node's
 * reboots, so the present pause is the better measure while it still grows: the earlier ones add up to about as much.
 */
function firstCrash(container: Fields): number {
  const last = valueAt(container, 'state', 'terminated') ?? valueAt(container, 'lastState', 'terminated')
  const [, minutes = 0, seconds] =
    /^back-off (?:(\d+)m)?(\d+)s/.exec(textAt(container, 'state', 'waiting', 'message')) ?? []
  const pauseMs = (Number(minutes) * 60 + Number(seconds)) * 1_000
  const restarts = Number(container['restartCount'] ?? 0)
  const byCount = Math.min(BACKOFF_MS.first * 2 ** (restarts - 1), BACKOFF_MS.longest * restarts)
  return (timeAt(last, 'finishedAt') ?? 0) - (pauseMs < BACKOFF_MS.longest ? pauseMs : byCount)
}
