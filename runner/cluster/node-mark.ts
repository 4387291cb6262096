import type { KubeObject } from '../../src/core/model/component.ts'
import type { Lan } from '../clients/lan.ts'

const OWNER_ANNOTATION = 'slipway.dev/owner'
/** Set on nodes that Slipway cordoned. Only those are uncordoned again. */
export const DRAINED_ANNOTATION = 'slipway.dev/drained'
const LEAVING_ANNOTATION = 'slipway.dev/leaving'
/** A Node with this has K3s on another server take its member out of etcd. K3s takes it away from one that has joined again. */
export const LEAVES_K3S_ETCD = 'etcd.k3s.cattle.io/remove'

/** Whether a node is ours to take out again. Whatever else we note on one says so too, where it joined before this did. */
export function isOurs({ metadata }: KubeObject): boolean {
  return Object.keys(metadata.annotations ?? {}).some((name) => name.startsWith('slipway.dev/'))
}

/** Nodes of the spec's machines that do not carry our mark: new ones, and those from before there was one. */
export function unmarked({ spec }: Lan, nodes: readonly KubeObject[]): readonly KubeObject[] {
  return nodes.filter((node) => !isOurs(node) && spec.machines.some(({ name }) => name === node.metadata.name))
}

/** Has the nodes of the spec's machines carry our mark: a node without it is somebody else's once the spec lacks it. */
export async function markNodes(lan: Lan): Promise<void> {
  const kube = await lan.kube()
  for (const { metadata } of unmarked(lan, await kube.list('v1', 'Node')))
    await kube.patch(
      { apiVersion: 'v1', kind: 'Node', name: metadata.name },
      { metadata: { annotations: { [OWNER_ANNOTATION]: 'slipway' } } },
    )
}

/** Notes on a control plane that its etcd member goes now: if its removal is cut off, and then no longer wanted, nothing else tells. */
export async function markLeaving(name: string, lan: Lan): Promise<void> {
  const kube = await lan.kube()
  const ref = { apiVersion: 'v1', kind: 'Node', name }
  if ((await kube.get(ref)) === undefined) return
  await kube.patch(ref, { metadata: { annotations: { [LEAVING_ANNOTATION]: 'etcd' } } })
}

/** Whether the etcd member of a node was taken out, or is about to be. */
export function isLeaving({ metadata }: KubeObject): boolean {
  const annotations = metadata.annotations ?? {}
  return annotations[LEAVING_ANNOTATION] !== undefined || annotations[LEAVES_K3S_ETCD] === 'true'
}
