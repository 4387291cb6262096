import { isRecord, text } from '../../../src/core/base/records.ts'
import type { KubeObject } from '../../../src/core/model/component.ts'
import { conditionOf, hasTerminated, shortMessage, statusOf } from '../../../src/core/model/conditions.ts'
import { monotonicNow } from '../../../src/ports/clock.ts'
import { type CheckContext, NAMESPACE, until } from './check.ts'

export const TOLERATE_ALL = [{ operator: 'Exists' }]
export const SMALL_RESOURCES = { requests: { cpu: '5m', memory: '8Mi' } }
/** The kubelet has tried about four times by then. */
const FAILING_PULL_MS = 2 * 60_000

/**
 * Creates pods and waits until each is finished or cannot get its image, or the time is up.
 * @returns the last observed state of each pod, in the same order. `undefined` if it no longer exists.
 */
export async function runPods(
  context: CheckContext,
  pods: readonly KubeObject[],
  withinMs: number,
  isFinished: (pod: KubeObject) => boolean = hasTerminated,
): Promise<readonly (KubeObject | undefined)[]> {
  const { kube, signal } = context
  await kube.apply(pods, { signal })
  const observed: (KubeObject | undefined)[] = pods.map(() => undefined)
  const failingSince = new Map<string, number>()
  const isDone = (pod: KubeObject | undefined): boolean => {
    if (pod === undefined || !failsToPull(pod)) return pod !== undefined && isFinished(pod)
    const now = monotonicNow(context.lan.clock)
    const since = failingSince.get(pod.metadata.name) ?? now
    failingSince.set(pod.metadata.name, since)
    return now - since >= FAILING_PULL_MS
  }
  await until(context, withinMs, async () => {
    for (const [at, { metadata }] of pods.entries())
      if (!isDone(observed[at]))
        observed[at] = await kube.get({
          apiVersion: 'v1',
          kind: 'Pod',
          namespace: metadata.namespace ?? NAMESPACE,
          name: metadata.name,
        })
    return observed.every(isDone) || undefined
  })
  return observed
}

function failsToPull(pod: KubeObject): boolean {
  const states = [containerState(pod, 'initContainerStatuses'), containerState(pod, 'containerStatuses')]
  return states.some(({ reason }) => reason === 'ErrImagePull' || reason === 'ImagePullBackOff')
}

export function hasSucceeded(pod: KubeObject | undefined): boolean {
  return pod !== undefined && statusOf(pod)['phase'] === 'Succeeded'
}

/** What the pod's first container or init container wrote to `/dev/termination-log`. */
export function terminationMessage(pod: KubeObject | undefined, list: StatusList = 'containerStatuses'): string {
  return pod === undefined ? '' : text(containerState(pod, list)['message'])
}

/** Why a pod has not succeeded. */
export function failureReason(pod: KubeObject | undefined): string {
  if (pod === undefined) return 'no pod'
  const init = containerState(pod, 'initContainerStatuses')
  const isInitialized = init['exitCode'] === 0 || Object.keys(init).length === 0
  const { reason, message } = isInitialized ? containerState(pod, 'containerStatuses') : init
  const scheduled = conditionOf(pod, 'PodScheduled')
  const why = scheduled?.status === 'False' ? scheduled.message : text(message) || text(reason)
  return why === '' ? text(statusOf(pod)['phase']) || 'Pending' : shortMessage(why)
}

type StatusList = 'containerStatuses' | 'initContainerStatuses'

function containerState(pod: KubeObject, list: StatusList): Readonly<Record<string, unknown>> {
  const statuses = statusOf(pod)[list]
  const [container] = Array.isArray(statuses) ? (statuses as unknown[]) : []
  const state = isRecord(container) && isRecord(container['state']) ? container['state'] : {}
  return Object.values(state).find(isRecord) ?? {}
}
