import { records, text, textAt, valueAt } from '../base/records.ts'
import type { KubeObject } from '../model/component.ts'
import { conditionOf } from '../model/conditions.ts'
import type { Fault } from '../model/rollout.ts'
import { isRolledOut, type ObservedWorkload, workloadHealth } from './workload.ts'

/** True if Kubernetes has lost contact with the node's kubelet. */
export function isUnreachable(node: KubeObject): boolean {
  return conditionOf(node, 'Ready')?.status === 'Unknown'
}

export function nodeNameOf(pod: KubeObject): string {
  return textAt(pod, 'spec', 'nodeName')
}

/** True if the pod tolerates a cordon, and so may be scheduled back onto the node that it was evicted from. */
export function toleratesCordon(pod: KubeObject): boolean {
  return toleratesTaint(pod, 'node.kubernetes.io/unschedulable')
}

/** True if the pod tolerates a `NoSchedule` taint with this key and no value. */
function toleratesTaint(pod: KubeObject, key: string): boolean {
  return records(valueAt(pod, 'spec', 'tolerations')).some(
    (toleration) =>
      (toleration['key'] === key || (toleration['operator'] === 'Exists' && text(toleration['key']) === '')) &&
      ['', 'NoSchedule'].includes(text(toleration['effect'])),
  )
}

/**
 * Why a workload is not healthy, without the text of the cluster, which can quote a Secret. A DaemonSet needs no pod on an
 * unreachable node.
 * @param excused - Further pods that may be missing.
 */
export function faultOnNodes(
  observed: ObservedWorkload,
  nodes: readonly KubeObject[],
  now: number,
  excused = 0,
): Fault | undefined {
  const { workload, pods } = observed
  const unreachable = new Set(nodes.filter(isUnreachable).map(({ metadata }) => metadata.name))
  const lost = workload.kind === 'DaemonSet' ? pods.filter((pod) => unreachable.has(nodeNameOf(pod))) : []
  // The controller itself stops counting a node whose taint its pods do not tolerate.
  const absent = excused + lost.filter((pod) => toleratesTaint(pod, 'node.kubernetes.io/unreachable')).length
  const { symptom } = workloadHealth({ ...observed, pods: pods.filter((pod) => !lost.includes(pod)) }, now)
  if (symptom === undefined || (symptom.reason !== 'CrashLoopBackOff' && isRolledOut(workload, absent)))
    return undefined
  return { object: symptom.object, reason: symptom.reason }
}

/** `Deployment photos/immich (CrashLoopBackOff)` */
export function describeFault({ object, reason }: Fault): string {
  return `${object} (${reason})`
}
