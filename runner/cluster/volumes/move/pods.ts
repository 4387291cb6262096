// Keeps a volume's pods off its node. Their successors stay Pending, so nothing has to be scaled or suspended.
import { Problem } from '../../../../src/core/base/problem.ts'
import { textAt, valueAt } from '../../../../src/core/base/records.ts'
import type { KubeObject } from '../../../../src/core/model/component.ts'
import { hasTerminated } from '../../../../src/core/model/conditions.ts'
import type { Step } from '../../../../src/core/model/step.ts'
import { type Claim, readClaim, type Volume } from '../../../../src/core/volumes/objects.ts'
import { mounts } from '../../../../src/core/volumes/restore.ts'
import { mountingPod } from '../../../../src/core/volumes/storage.ts'
import type { Clock } from '../../../../src/ports/clock.ts'
import type { KubeApi } from '../../../clients/kube-api.ts'
import { pending, waitFor } from '../../../clients/wait-for.ts'
import type { ActionContext } from '../../../executor/action.ts'
import { type Blocker, describeWait, drainProblem, evictPods, nameOf } from '../../drain-blockers.ts'
import { assertNoUnmanagedPods, isCordoned } from '../../drain-node.ts'
import { DRAINED_ANNOTATION, FOR_MOVE, getNode, isCordonedForMove } from '../../node-mark.ts'
import { uncordon } from '../../uncordon-node.ts'
import { unlessChanged } from '../state.ts'
import { toleratesCordon } from '../../../../src/core/health/nodes.ts'

const SUCCESSOR_WITHIN_MS = 30_000
export const POLL_MS = 500

export interface Cluster {
  readonly kube: KubeApi
  readonly clock: Clock
  readonly context: Pick<ActionContext, 'signal' | 'progress'>
}

/** The claim that uses the volume. A released volume's former claim may exist again, with another volume. */
export async function claimUsing(kube: KubeApi, { name, claimRef }: Volume): Promise<Claim | undefined> {
  if (claimRef === undefined) return undefined
  const ref = { apiVersion: 'v1', kind: 'PersistentVolumeClaim', namespace: claimRef.namespace, name: claimRef.name }
  const object = await kube.get(ref)
  const claim = object && readClaim(object)
  return claim?.volumeName === name ? claim : undefined
}

/** The pods on the node that can write to the volume, through its claim or through its path. */
export async function writersOn(kube: KubeApi, node: string, volume: Volume): Promise<readonly KubeObject[]> {
  const claim = await claimUsing(kube, volume)
  const pods = await kube.list('v1', 'Pod', { fieldSelector: `spec.nodeName=${node}` })
  return pods.filter(
    (pod) =>
      !hasTerminated(pod) &&
      ((claim !== undefined && mounts(pod, claim)) || mountingPod(volume.storage, [pod]) !== undefined),
  )
}

/** @throws Problem `volume.in-use`, `kube.drain-unmanaged` if evicting the pods would not leave Pending successors. */
export async function assertEvictable(kube: KubeApi, node: KubeObject, volume: Volume): Promise<void> {
  const pods = await writersOn(kube, node.metadata.name, volume)
  assertNoUnmanagedPods(node, pods)
  await assertClaimSurvives(kube, volume)
  const pinned = pods.find((pod) => toleratesCordon(pod) || mountingPod(volume.storage, [pod]) !== undefined)
  if (pinned === undefined) return
  const why = toleratesCordon(pinned) ? 'tolerates a cordon' : 'mounts its directory as a host path'
  throw new Problem({
    code: 'volume.in-use',
    what: `${volume.name} cannot move from ${node.metadata.name}: the pod ${nameOf(pinned)} ${why}`,
    remedy: "Stop the pod's workload until the volume has moved.",
    next: 'apply',
    retry: 'later',
  })
}

/**
 * In a maintenance window without `reusePVC`, CloudNativePG deletes an unschedulable pod together with its claims.
 * @see cloudnative-pg, `processUnschedulableInstances`
 */
async function assertClaimSurvives(kube: KubeApi, volume: Volume): Promise<void> {
  const claim = await claimUsing(kube, volume)
  const [owner, name = ''] = claim?.template.operator?.split('/') ?? []
  if (claim === undefined || owner !== 'Cluster.postgresql.cnpg.io') return
  const { namespace } = claim
  const database = await kube.get({ apiVersion: 'postgresql.cnpg.io/v1', kind: 'Cluster', namespace, name })
  const window = valueAt(database, 'spec', 'nodeMaintenanceWindow')
  if (valueAt(window, 'inProgress') !== true || valueAt(window, 'reusePVC') !== false) return
  throw new Problem({
    code: 'volume.in-use',
    what: `${volume.name} cannot move: CloudNativePG would delete its claim while the pod is Pending`,
    remedy: `Set \`nodeMaintenanceWindow.reusePVC: true\` in the Cluster ${namespace}/${name}, or end its maintenance window.`,
    next: 'apply',
    retry: 'later',
  })
}

/** Cordons the source, and waits until the volume's pods are gone. @throws Problem `kube.drain-blocked` */
export async function stopWriters(cluster: Cluster, step: Step<'move-volume'>, volume: Volume): Promise<void> {
  const { kube, clock, context } = cluster
  const { node } = step.from
  const ref = { apiVersion: 'v1', kind: 'Node', name: node }
  if (!(await isNodeCordoned(kube, node)))
    await kube.patch(ref, {
      metadata: { annotations: { [DRAINED_ANNOTATION]: FOR_MOVE } },
      spec: { unschedulable: true },
    })
  const evict = async (): Promise<readonly Blocker[]> => {
    const blockers = await evictPods(kube, await writersOn(kube, node, volume), clock.now())
    const held = blockers.filter(({ cause }) => step.deletesPods && (cause === 'budget' || cause === 'several-budgets'))
    for (const { pod } of held) {
      const { name, namespace = '' } = pod.metadata
      const uid = textAt(pod, 'metadata', 'uid')
      await unlessChanged(kube.delete({ apiVersion: 'v1', kind: 'Pod', namespace, name }, { uid }))
    }
    return blockers.map((one) => (held.includes(one) ? { pod: one.pod, cause: 'stopping' } : one))
  }
  const options = { ...context, withinMs: step.timeoutSeconds * 1_000, orElse: evict }
  const blockers = await waitFor(clock, options, async () => {
    const remaining = await evict()
    return remaining.length === 0 ? remaining : pending(describeWait(remaining))
  })
  if (blockers.length > 0) throw await drainProblem(kube, node, blockers)
}

/**
 * Gives an operator time to create the Pending successor of an evicted pod. CloudNativePG does not count an instance
 * whose claim is Lost, as it is for a moment during the rebind, but it changes nothing while one of its pods is Pending.
 * @see cloudnative-pg, `EnrichStatus` and `allInstancesAreActive`
 */
export async function awaitSuccessor({ kube, clock, context }: Cluster, volume: Volume): Promise<void> {
  const claim = await claimUsing(kube, volume)
  if (claim?.template.operator === undefined) return
  const options = { ...context, withinMs: SUCCESSOR_WITHIN_MS, intervalMs: POLL_MS, orElse: () => undefined }
  await waitFor(clock, options, async () => {
    const pods = await kube.list('v1', 'Pod', { namespace: claim.namespace })
    const exists = pods.some((pod) => mounts(pod, claim) && textAt(pod, 'spec', 'nodeName') === '')
    return exists ? undefined : pending(`waiting for ${claim.template.operator} to replace its pod`)
  })
}

export async function isNodeCordoned(kube: KubeApi, name: string): Promise<boolean> {
  const node = await getNode(kube, name)
  return node !== undefined && isCordoned(node)
}

/** The node that a move has cordoned, and that nothing has uncordoned since. */
export async function cordonedForMove(kube: KubeApi): Promise<string | undefined> {
  const nodes = await kube.list('v1', 'Node')
  return nodes.find(isCordonedForMove)?.metadata.name
}

/** Lifts the cordon, unless the user or a drain had set it. */
export async function liftCordon(kube: KubeApi, name: string): Promise<void> {
  if (isCordonedForMove(await getNode(kube, name))) await uncordon(kube, name)
}
