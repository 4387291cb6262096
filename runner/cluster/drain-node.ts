import { valueAt } from '../../src/core/base/records.ts'
import type { KubeObject } from '../../src/core/model/component.ts'
import { hasTerminated } from '../../src/core/model/conditions.ts'
import { isUnreachable, toleratesCordon } from '../../src/core/health/nodes.ts'
import { Problem } from '../../src/core/base/problem.ts'
import type { Action } from '../executor/action.ts'
import type { KubeApi } from '../clients/kube-api.ts'
import type { Lan } from '../lan/lan.ts'
import { admitNewMachines } from '../host/firewall/admit.ts'
import { type Blocker, describeWait, drainProblem, evictPods, nameOf } from './drain-blockers.ts'
import { DRAINED_ANNOTATION, isCordonedForMove } from './node-mark.ts'
import { rebootGate } from '../host/reboot-gate.ts'
import { awaitHealthyVolumes } from './volume-gate.ts'
import { pending, waitFor } from '../clients/wait-for.ts'

/** The wait for volumes and the eviction can each take the longest drain timeout that a spec can set. */
const TIMEOUT_MS = 125 * 60_000

export const drainNode: Action<'drain-node', Lan> = {
  timeoutMs: TIMEOUT_MS,
  async check(step, lan) {
    const kube = await lan.kube()
    const node = await kube.get({ apiVersion: 'v1', kind: 'Node', name: step.node })
    if (node === undefined) return 'done'
    return isCordoned(node) && (await evictablePods(kube, node)).every(toleratesCordon) ? 'done' : 'needed'
  },
  async apply(step, lan, context) {
    const kube = await lan.kube()
    const ref = { apiVersion: 'v1', kind: 'Node', name: step.node }
    const node = await kube.get(ref)
    if (node === undefined) return
    assertNoUnmanagedPods(node, await evictablePods(kube, node))
    await awaitHealthyVolumes(step.node, step.timeoutSeconds, lan, context)
    await admitNewMachines(step, lan, context)
    if (!isCordoned(node) || isCordonedForMove(node)) {
      // The next steps take the node down. Check quorum now, so that a control plane is not drained for nothing.
      await rebootGate(step.node, lan, context)
      await kube.patch(ref, {
        metadata: { annotations: { [DRAINED_ANNOTATION]: 'yes' } },
        spec: { unschedulable: true },
      })
    }
    const initialPods = new Set((await evictablePods(kube, node)).map(uidOf))
    const evictRemaining = async (): Promise<readonly Blocker[]> => {
      const now = await kube.get(ref)
      if (now === undefined) return []
      // A pod that tolerates the cordon may come straight back, so each is evicted only once.
      const pods = (await evictablePods(kube, now)).filter(
        (pod) => !toleratesCordon(pod) || initialPods.has(uidOf(pod)),
      )
      assertNoUnmanagedPods(now, pods)
      return await evictPods(kube, pods, lan.clock.now())
    }
    const options = { ...context, withinMs: step.timeoutSeconds * 1_000, orElse: evictRemaining }
    const blockers = await waitFor(lan.clock, options, async () => {
      const remaining = await evictRemaining()
      // Overlapping budgets do not resolve themselves, so `kubectl drain` does not wait for them either.
      const isOver = remaining.every(({ cause }) => cause === 'several-budgets')
      return isOver ? remaining : pending(describeWait(remaining))
    })
    if (blockers.length > 0) throw await drainProblem(kube, step.node, blockers)
  },
}

/**
 * Evicting a pod without a controller deletes it permanently, which is its owner's decision. Terminating pods are
 * exempt, and so are pods on an unreachable node, which Kubernetes evicts anyway.
 * @throws Problem `kube.drain-unmanaged`
 */
export function assertNoUnmanagedPods(node: KubeObject, pods: readonly KubeObject[]): void {
  if (isUnreachable(node)) return
  const names = pods
    .filter((pod) => {
      const { ownerReferences, deletionTimestamp } = metadataOf(pod)
      return deletionTimestamp === undefined && ownerReferences?.some(({ controller }) => controller === true) !== true
    })
    .map(nameOf)
  if (names.length === 0) return
  throw new Problem({
    code: 'kube.drain-unmanaged',
    what: `${node.metadata.name} cannot be drained: no controller would recreate these pods: ${names.slice(0, 10).join(', ')}${names.length > 10 ? ` and ${names.length - 10} more` : ''}`,
    where: node.metadata.name,
    remedy: 'Save their data and delete them (`kubectl delete pod`).',
    next: 'apply',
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

export function isCordoned(node: KubeObject): boolean {
  return valueAt(node, 'spec', 'unschedulable') === true
}

function uidOf({ metadata }: KubeObject): string {
  return (metadata as { readonly uid?: string }).uid ?? `${metadata.namespace ?? ''}/${metadata.name}`
}

/**
 * The pods to evict: all but DaemonSet, static and finished pods. On an unreachable node, terminating pods count as
 * gone, because no kubelet will confirm their deletion and they are deleted with the Node.
 */
async function evictablePods(kube: KubeApi, node: KubeObject): Promise<readonly KubeObject[]> {
  const unreachable = isUnreachable(node)
  const pods = await kube.list('v1', 'Pod', { fieldSelector: `spec.nodeName=${node.metadata.name}` })
  return pods.filter((pod) => {
    const metadata = metadataOf(pod)
    return (
      !(unreachable && metadata.deletionTimestamp !== undefined) &&
      metadata.annotations?.['kubernetes.io/config.mirror'] === undefined &&
      metadata.ownerReferences?.some(({ kind }) => kind === 'DaemonSet' || kind === 'Node') !== true &&
      !hasTerminated(pod)
    )
  })
}
