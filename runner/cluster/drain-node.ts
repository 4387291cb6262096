import type { KubeObject } from '../../src/core/model/component.ts'
import { conditionOf, isRecord } from '../../src/core/model/conditions.ts'
import { Problem } from '../../src/core/model/problem.ts'
import type { Action } from '../executor/action.ts'
import type { KubeApi } from '../clients/kube-api.ts'
import type { Lan } from '../clients/lan.ts'
import { DRAINED_ANNOTATION } from './node-mark.ts'
import { rebootGate } from './reboot-gate.ts'

/** A little more than the longest that a spec may allow. */
const TIMEOUT_MS = 65 * 60_000
const LOOK_AGAIN_MS = 2_000

export const drainNode: Action<'drain-node', Lan> = {
  timeoutMs: TIMEOUT_MS,
  async check(step, lan) {
    const kube = await lan.kube()
    const node = await kube.get({ apiVersion: 'v1', kind: 'Node', name: step.node })
    if (node === undefined) return 'done'
    return isCordoned(node) && (await movable(kube, node)).every(staysByItself) ? 'done' : 'needed'
  },
  async apply(step, lan, context) {
    const kube = await lan.kube()
    const ref = { apiVersion: 'v1', kind: 'Node', name: step.node }
    const node = await kube.get(ref)
    if (node === undefined) return
    refuseUnmanaged(node, await movable(kube, node))
    // What follows takes a control plane away for a while; it is not emptied for that in vain.
    if (!isCordoned(node)) await rebootGate(step.node, lan, context)
    if (!isCordoned(node))
      await kube.patch(ref, {
        metadata: { annotations: { [DRAINED_ANNOTATION]: 'yes' } },
        spec: { unschedulable: true },
      })
    const until = lan.clock.now() + step.timeoutSeconds * 1_000
    const first = new Set((await movable(kube, node)).map(uidOf))
    for (;;) {
      const now = await kube.get(ref)
      if (now === undefined) return
      // Who is not kept away by a cordon may come back at once: each such pod is asked to leave once.
      const pods = (await movable(kube, now)).filter((pod) => !staysByItself(pod) || first.has(uidOf(pod)))
      refuseUnmanaged(now, pods)
      if (pods.length === 0) return
      const blocked: string[] = []
      for (const pod of pods) {
        const outcome = await kube.evict(pod.metadata.namespace ?? 'default', pod.metadata.name)
        if (outcome === 'budget') blocked.push(`${pod.metadata.namespace ?? 'default'}/${pod.metadata.name}`)
      }
      context.progress(
        blocked.length === 0
          ? `${pods.length} pods are moving away`
          : `waiting for the budget of ${blocked.slice(0, 5).join(', ')}`,
      )
      if (lan.clock.now() > until)
        throw new Problem({
          code: 'kube.drain-blocked',
          what: `${step.node} could not be drained within ${step.timeoutSeconds} s: ${(blocked.length > 0 ? blocked : pods.map((pod) => `${pod.metadata.namespace ?? 'default'}/${pod.metadata.name}`)).slice(0, 10).join(', ')}`,
          where: step.node,
          remedy:
            'See which PodDisruptionBudget forbids it (kubectl get pdb -A), then comment `/slipway apply`. The node takes no new pods meanwhile.',
          retry: 'later',
        })
      await lan.clock.sleep(LOOK_AGAIN_MS, context.signal)
    }
  },
}

/**
 * Nobody makes a pod again that no controller owns: to evict it is to delete it, and that is for its owner to decide. One
 * that is going already is on its own way, and on a node that nobody hears of Kubernetes itself gives them all up.
 * @throws Problem `kube.drain-unmanaged`
 */
function refuseUnmanaged(node: KubeObject, pods: readonly KubeObject[]): void {
  if (isSilent(node)) return
  const names = pods
    .filter((pod) => {
      const { ownerReferences, deletionTimestamp } = metadataOf(pod)
      return deletionTimestamp === undefined && ownerReferences?.some(({ controller }) => controller === true) !== true
    })
    .map(({ metadata }) => `${metadata.namespace ?? 'default'}/${metadata.name}`)
  if (names.length === 0) return
  throw new Problem({
    code: 'kube.drain-unmanaged',
    what: `${node.metadata.name} cannot be drained: no controller would make these pods again: ${names.slice(0, 10).join(', ')}${names.length > 10 ? ` and ${names.length - 10} more` : ''}`,
    where: node.metadata.name,
    remedy: 'Save what they hold and delete them yourself (kubectl delete pod), then comment `/slipway apply`.',
    retry: 'later',
  })
}

interface PodMetadata {
  readonly ownerReferences?: readonly { readonly kind: string; readonly controller?: boolean }[]
  readonly deletionTimestamp?: string
}

function metadataOf({ metadata }: KubeObject): KubeObject['metadata'] & PodMetadata {
  return metadata
}

function isSilent(node: KubeObject): boolean {
  return conditionOf(node, 'Ready')?.status === 'Unknown'
}

function isCordoned(node: KubeObject): boolean {
  const spec = node['spec']
  return isRecord(spec) && spec['unschedulable'] === true
}

/** Whether a pod tolerates a cordon, so that it may be scheduled onto the very node that it was evicted from. */
function staysByItself(pod: KubeObject): boolean {
  const spec = isRecord(pod['spec']) ? pod['spec'] : {}
  const tolerations: readonly unknown[] = Array.isArray(spec['tolerations']) ? spec['tolerations'] : []
  return tolerations.some(
    (toleration) =>
      isRecord(toleration) &&
      (toleration['key'] === 'node.kubernetes.io/unschedulable' ||
        (toleration['operator'] === 'Exists' && (toleration['key'] ?? '') === '')) &&
      [undefined, '', 'NoSchedule'].includes(toleration['effect'] as string | undefined),
  )
}

function uidOf({ metadata }: KubeObject): string {
  return (metadata as { readonly uid?: string }).uid ?? `${metadata.namespace ?? ''}/${metadata.name}`
}

/**
 * Pods that have to leave: not those of DaemonSets, not static ones, not finished ones. On a node that nobody hears of,
 * those that were told to go count as gone: no kubelet will ever say so, and they end with their Node.
 */
async function movable(kube: KubeApi, node: KubeObject): Promise<readonly KubeObject[]> {
  const silent = isSilent(node)
  const pods = await kube.list('v1', 'Pod', { fieldSelector: `spec.nodeName=${node.metadata.name}` })
  return pods.filter((pod) => {
    const metadata = metadataOf(pod)
    const phase = isRecord(pod['status']) ? pod['status']['phase'] : undefined
    return (
      !(silent && metadata.deletionTimestamp !== undefined) &&
      metadata.annotations?.['kubernetes.io/config.mirror'] === undefined &&
      metadata.ownerReferences?.some(({ kind }) => kind === 'DaemonSet' || kind === 'Node') !== true &&
      phase !== 'Succeeded' &&
      phase !== 'Failed'
    )
  })
}
