import { isRecord, valueAt } from '../../src/core/base/records.ts'
import type { KubeObject } from '../../src/core/model/component.ts'
import type { KubeApi } from '../clients/kube-api.ts'
import type { ClusterLan } from '../lan/lan.ts'

const OWNER_ANNOTATION = 'slipway.dev/owner'
/** Set on nodes that Slipway cordoned. Only those are uncordoned again. */
export const DRAINED_ANNOTATION = 'slipway.dev/drained'
/** The value of that annotation if the node was cordoned only to move volumes. */
export const FOR_MOVE = 'move'
const LEAVING_ANNOTATION = 'slipway.dev/leaving'
/** Makes K3s on another server remove the node's etcd member. K3s clears it when the node rejoins. */
export const K3S_REMOVE_MEMBER_ANNOTATION = 'etcd.k3s.cattle.io/remove'
/** Maximum length of a label or taint name. Kubernetes allows 317 characters. */
const MAX_NAME = 320

export function getNode(kube: KubeApi, name: string): Promise<KubeObject | undefined> {
  return kube.get({ apiVersion: 'v1', kind: 'Node', name })
}

export function isCordonedForMove(node: KubeObject | undefined): boolean {
  return node?.metadata.annotations?.[DRAINED_ANNOTATION] === FOR_MOVE
}

/**
 * True if Slipway may remove the node. Any Slipway annotation counts, because older nodes lack the owner annotation.
 */
export function isManagedNode({ metadata }: KubeObject): boolean {
  return Object.keys(metadata.annotations ?? {}).some((name) => name.startsWith('slipway.dev/'))
}

/** Who keeps pods off the node. `null` if it is schedulable. */
export function cordonedBy(node: KubeObject): 'slipway' | 'user' | null {
  if (valueAt(node, 'spec', 'unschedulable') !== true) return null
  return node.metadata.annotations?.[DRAINED_ANNOTATION] === undefined ? 'user' : 'slipway'
}

/** Nodes of the spec's machines without a Slipway annotation: new ones, and those from before it was introduced. */
export function unmarkedNodes({ spec }: ClusterLan, nodes: readonly KubeObject[]): readonly KubeObject[] {
  return nodes.filter((node) => !isManagedNode(node) && spec.machines.some(({ name }) => name === node.metadata.name))
}

/** Annotates the nodes of the spec's machines. A node that is neither annotated nor in the spec is left alone. */
export async function markNodes(lan: ClusterLan): Promise<void> {
  const kube = await lan.kube()
  for (const { metadata } of unmarkedNodes(lan, await kube.list('v1', 'Node')))
    await kube.patch(
      { apiVersion: 'v1', kind: 'Node', name: metadata.name },
      { metadata: { annotations: { [OWNER_ANNOTATION]: 'slipway' } } },
    )
}

/**
 * Records that a control plane's etcd member is about to be removed. If the removal is interrupted and then reverted in
 * the spec, this is the only sign that the node must rejoin.
 */
export async function markLeaving(name: string, lan: ClusterLan): Promise<void> {
  const kube = await lan.kube()
  const ref = { apiVersion: 'v1', kind: 'Node', name }
  if ((await kube.get(ref)) === undefined) return
  await kube.patch(ref, { metadata: { annotations: { [LEAVING_ANNOTATION]: 'etcd' } } })
}

/** Undoes {@link markLeaving} for a control plane that serves again. */
export async function unmarkLeaving(name: string, lan: ClusterLan): Promise<void> {
  const annotations = { [LEAVING_ANNOTATION]: null }
  await (await lan.kube()).patch({ apiVersion: 'v1', kind: 'Node', name }, { metadata: { annotations } })
}

/** True if the node's etcd member was removed or is about to be. */
export function isLeaving({ metadata }: KubeObject): boolean {
  const annotations = metadata.annotations ?? {}
  return annotations[LEAVING_ANNOTATION] !== undefined || annotations[K3S_REMOVE_MEMBER_ANNOTATION] === 'true'
}

export type Taint = { readonly key: string; readonly value?: string; readonly effect: string }

export function taintsOf(node: KubeObject): readonly Taint[] {
  const spec = isRecord(node['spec']) ? node['spec'] : {}
  const taints = spec['taints']
  if (!Array.isArray(taints)) return []
  return taints.flatMap((taint: unknown) =>
    isRecord(taint) && typeof taint['key'] === 'string' && typeof taint['effect'] === 'string'
      ? [
          {
            key: taint['key'],
            effect: taint['effect'],
            ...(typeof taint['value'] === 'string' && taint['value'] !== '' ? { value: taint['value'] } : {}),
          },
        ]
      : [],
  )
}

/** The sorted names in one of Slipway's annotations. */
export function managedOf(node: KubeObject, annotation: string): readonly string[] {
  return (node.metadata.annotations?.[annotation] ?? '')
    .split(',')
    .filter((name) => name !== '' && name.length <= MAX_NAME)
    .sort()
}
