import { MINUTE_MS } from '../base/duration.ts'
import { byCodeUnit } from '../base/order.ts'
import { type Fields, isRecord, records, text, textAt, valueAt } from '../base/records.ts'
import type { KubeObject } from '../model/component.ts'
import { conditionOf, isReady, shortMessage, statusOf } from '../model/conditions.ts'
import { objectKey, SETTLING_MS, type Symptom, type WorkloadCount } from '../model/rollout.ts'
import type { ObjectQuery } from '../model/unit.ts'

export const WORKLOAD_KINDS: readonly string[] = ['Deployment', 'StatefulSet', 'DaemonSet']

export interface WorkloadHealth extends WorkloadCount {
  /** Absent if it has rolled out and is not crash looping. */
  readonly symptom?: Symptom | undefined
  /** Changes when a pod of the newest generation restarts. */
  readonly restarts: string
  /** When the last pod of the newest generation was created. */
  readonly newestPodAt: string | undefined
}

/** A workload with the objects that its selector matches. */
export interface ObservedWorkload {
  readonly workload: KubeObject
  /** A Deployment's ReplicaSets. */
  readonly replicaSets: readonly KubeObject[]
  readonly pods: readonly KubeObject[]
}

/** An app that starts before its database often restarts once or twice. */
const CRASH_LOOP_RESTARTS = 3
/** The default `progressDeadlineSeconds` of a Deployment. The other kinds have none. */
export const NOT_READY_MS = 10 * MINUTE_MS
/** A volume may have to be provisioned or detached first. */
export const UNSCHEDULABLE_MS = 5 * MINUTE_MS
/** The kubelet has tried three times by then, and a Secret of the same commit has arrived. */
const CANNOT_START_MS = MINUTE_MS
const CANNOT_START = /^(?:ErrImage|ImagePullBackOff|InvalidImageName|CreateContainer|RunContainerError)/
/** The messages of the scheduler's VolumeBinding plugin. */
const LACKS_VOLUME =
  /unbound immediate PersistentVolumeClaims|persistentvolumeclaim "|binding volumes|persistent volumes to bind/

export function isImageFault(symptom: Symptom | undefined): boolean {
  return symptom?.reason.includes('Image') === true
}

export function keyOf({ kind, metadata }: KubeObject): string {
  return objectKey({ kind, namespace: metadata.namespace ?? '', name: metadata.name })
}

export function desiredPods(workload: KubeObject): number {
  return workload.kind === 'DaemonSet'
    ? Number(statusOf(workload)['desiredNumberScheduled'] ?? 0)
    : Number(valueAt(workload, 'spec', 'replicas') ?? 1)
}

/** True if the object's controller has reported on its current spec. */
export function isObserved(object: KubeObject): boolean {
  const generation = valueAt(object, 'metadata', 'generation')
  return generation === undefined || Number(statusOf(object)['observedGeneration'] ?? 0) >= Number(generation)
}

/**
 * True if every pod of a Deployment, StatefulSet or DaemonSet runs its latest template and is available. Available pods
 * alone prove nothing, because old pods keep running while their replacements fail.
 * @param absent - Pods that may be missing, such as those of a DaemonSet on nodes that are offline.
 * @see kubernetes/kubectl, pkg/polymorphichelpers/rollout_status.go
 */
export function isRolledOut(workload: KubeObject, absent = 0): boolean {
  const count = (field: string): number => Number(statusOf(workload)[field] ?? 0)
  const desired = desiredPods(workload)
  const toUpdate = desired - heldBack(workload) - absent
  if (!isObserved(workload)) return false
  if (workload.kind === 'DaemonSet')
    return count('updatedNumberScheduled') >= toUpdate && count('numberAvailable') >= desired - absent
  return (
    count('updatedReplicas') >= toUpdate &&
    count('availableReplicas') >= desired - absent &&
    count('replicas') === desired
  )
}

/** The pods that the controller leaves on an earlier template on purpose. */
export function heldBack(workload: KubeObject): number {
  const strategy = valueAt(workload, 'spec', 'updateStrategy')
  if (textAt(strategy, 'type') === 'OnDelete') return desiredPods(workload)
  return Number(valueAt(strategy, 'rollingUpdate', 'partition') ?? 0)
}

/** The workloads in an Application's or BundleDeployment's list of resources. */
export function workloadQueries(resources: unknown): readonly ObjectQuery[] {
  return records(resources)
    .filter(
      (one) =>
        WORKLOAD_KINDS.includes(text(one['kind'])) && (one['group'] === 'apps' || one['apiVersion'] === 'apps/v1'),
    )
    .map((one) => ({
      apiVersion: 'apps/v1',
      kind: text(one['kind']),
      namespace: text(one['namespace']),
      name: text(one['name']),
    }))
}

/** The label selector of a workload's pods, in the syntax of the API. */
export function podSelector(workload: KubeObject): string {
  const labels = valueAt(workload, 'spec', 'selector', 'matchLabels')
  const expressions = records(valueAt(workload, 'spec', 'selector', 'matchExpressions')).map((expression) => {
    const [key, operator] = [text(expression['key']), text(expression['operator'])]
    if (operator === 'Exists' || operator === 'DoesNotExist') return operator === 'Exists' ? key : `!${key}`
    return `${key} ${operator.toLowerCase()} (${String(expression['values'])})`
  })
  return [...Object.entries(isRecord(labels) ? labels : {}).map((pair) => pair.join('=')), ...expressions].join(',')
}

/**
 * Judges a workload by the pods of its newest generation.
 * @param now - Epoch milliseconds.
 */
export function workloadHealth(observed: ObservedWorkload, now: number): WorkloadHealth {
  const { workload } = observed
  const object = keyOf(workload)
  const pods = newestPods(observed)
  const restarts = (pod: KubeObject): number =>
    containersOf(pod).reduce((sum, { restartCount }) => sum + Number(restartCount ?? 0), 0)
  const symptom = symptomOf(observed, pods, now)
  return {
    object,
    ready: pods.filter(isReady).length,
    desired: desiredPods(workload),
    symptom: symptom && { object, ...symptom },
    restarts: pods.flatMap((pod) => (restarts(pod) === 0 ? [] : `${pod.metadata.name}:${restarts(pod)}`)).join(' '),
    newestPodAt: pods
      .map((pod) => textAt(pod, 'metadata', 'creationTimestamp'))
      .sort(byCodeUnit)
      .at(-1),
  }
}

export const isLive = (pod: KubeObject): boolean =>
  valueAt(pod, 'metadata', 'deletionTimestamp') === undefined && statusOf(pod)['phase'] !== 'Failed'

/** The pods that run a workload's latest template. */
export function newestPods({ workload, replicaSets, pods }: ObservedWorkload): readonly KubeObject[] {
  if (!isObserved(workload)) return []
  const live = pods.filter(isLive)
  if (workload.kind === 'Job') return live.filter((pod) => isOwnedBy(pod, workload))
  if (workload.kind === 'Deployment') {
    const revision = (object: KubeObject): string =>
      textAt(object.metadata.annotations, 'deployment.kubernetes.io/revision')
    const newest = replicaSets.filter((set) => isOwnedBy(set, workload) && revision(set) === revision(workload))
    return live.filter((pod) => newest.some((set) => isOwnedBy(pod, set)))
  }
  const [label, value] =
    workload.kind === 'StatefulSet'
      ? ['controller-revision-hash', textAt(workload, 'status', 'updateRevision')]
      : ['pod-template-generation', textAt(workload.metadata.annotations, 'deprecated.daemonset.template.generation')]
  return live.filter((pod) => isOwnedBy(pod, workload) && textAt(pod.metadata.labels, label) === value)
}

function isOwnedBy(object: KubeObject, owner: KubeObject): boolean {
  return records(valueAt(object, 'metadata', 'ownerReferences')).some(
    ({ kind, name }) => kind === owner.kind && name === owner.metadata.name,
  )
}

export function containersOf(pod: KubeObject): readonly Fields[] {
  return [...records(statusOf(pod)['initContainerStatuses']), ...records(statusOf(pod)['containerStatuses'])]
}

type PodSymptom = Omit<Symptom, 'object'>

function symptomOf(observed: ObservedWorkload, pods: readonly KubeObject[], now: number): PodSymptom | undefined {
  const { workload } = observed
  const crash = crashLoop(pods, now)
  if (crash !== undefined || isRolledOut(workload)) return crash
  const deadlineMs = Number(valueAt(workload, 'spec', 'progressDeadlineSeconds') ?? 0) * 1_000
  const symptom = cannotStart(pods) ??
    refusedPods(workload) ??
    stuckPod(observed, pods, now) ?? { reason: 'NotReady', graceMs: Math.max(deadlineMs, NOT_READY_MS) }
  return { ...symptom, progress: pods.filter(isReady).length }
}

function crashLoop(pods: readonly KubeObject[], now: number): PodSymptom | undefined {
  const crashing = pods.flatMap(containersOf).find((container) => isCrashLooping(container, now, SETTLING_MS))
  if (crashing === undefined) return undefined
  const last = valueAt(crashing, 'lastState', 'terminated')
  const message = `exit code ${textAt(last, 'exitCode')} (${textAt(last, 'reason')}) ${textAt(last, 'message')}`
  return { reason: 'CrashLoopBackOff', container: text(crashing['name']), message: shortMessage(message), graceMs: 0 }
}

/** Why one of these pods has no node, or one of its containers cannot be created. */
export function cannotStart(pods: readonly KubeObject[]): PodSymptom | undefined {
  const stuck = pods.flatMap(containersOf).find((one) => CANNOT_START.test(textAt(one, 'state', 'waiting', 'reason')))
  if (stuck !== undefined) {
    const waiting = valueAt(stuck, 'state', 'waiting')
    // The kubelet alternates between the two reasons.
    const reason = textAt(waiting, 'reason').replace(/^ErrImagePull$/, 'ImagePullBackOff')
    const message = shortMessage(textAt(waiting, 'message'))
    return { reason, container: text(stuck['name']), message, graceMs: CANNOT_START_MS }
  }
  const unscheduled = pods.map((pod) => conditionOf(pod, 'PodScheduled')).find((one) => one?.status === 'False')
  if (unscheduled === undefined) return undefined
  const reason = LACKS_VOLUME.test(unscheduled.message) ? 'ClaimNotBound' : 'Unschedulable'
  return { reason, message: shortMessage(unscheduled.message), graceMs: UNSCHEDULABLE_MS }
}

function refusedPods(workload: KubeObject): PodSymptom | undefined {
  const refused = isObserved(workload) ? conditionOf(workload, 'ReplicaFailure') : undefined
  if (refused?.status !== 'True') return undefined
  return { reason: 'FailedCreate', message: shortMessage(refused.message), graceMs: CANNOT_START_MS }
}

/**
 * A StatefulSet waits for a broken pod to become ready before it replaces it, even after its template was fixed.
 * @see https://kubernetes.io/docs/concepts/workloads/controllers/statefulset/#forced-rollback
 */
function stuckPod(
  { workload, pods }: ObservedWorkload,
  newest: readonly KubeObject[],
  now: number,
): PodSymptom | undefined {
  if (workload.kind !== 'StatefulSet' || !isObserved(workload) || !newest.every(isReady)) return undefined
  const stuck = pods.find((pod) => isOwnedBy(pod, workload) && isLive(pod) && !isReady(pod))
  if (stuck === undefined || heldBack(workload) > 0) return undefined
  const isBroken = (crashLoop([stuck], now) ?? cannotStart([stuck])) !== undefined
  const message = `pod ${stuck.metadata.name} has an earlier template, and is not replaced until it is ready or deleted`
  return { reason: 'StuckPod', message, graceMs: isBroken ? CANNOT_START_MS : NOT_READY_MS }
}

/**
 * A crash-looping container is ready between two crashes, so a single sample also needs its history. `restartCount` never
 * resets and includes the node's reboots, so the previous run must have been short too.
 * @param stableAfterMs - A container that has run for this long has recovered.
 */
export function isCrashLooping(container: Fields, now: number, stableAfterMs: number): boolean {
  const time = (...path: readonly string[]): number => Date.parse(textAt(container, ...path))
  if (Number(container['restartCount']) < CRASH_LOOP_RESTARTS) return false
  if (textAt(container, 'state', 'waiting', 'reason') === 'CrashLoopBackOff') return true
  const previousMs = time('lastState', 'terminated', 'finishedAt') - time('lastState', 'terminated', 'startedAt')
  const hasCrashed = Number(valueAt(container, 'state', 'terminated', 'exitCode') ?? 0) !== 0
  return previousMs < stableAfterMs && (hasCrashed || now - time('state', 'running', 'startedAt') < stableAfterMs)
}
