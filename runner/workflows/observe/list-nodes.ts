import { byCodeUnit } from '../../../src/core/base/order.ts'
import { cordonedBy } from '../../cluster/node-mark.ts'
import { addressOf } from '../../facts/kube-facts.ts'
import type { ClusterLan } from '../../lan/lan.ts'
import { type NodeSummary, readNodes } from './nodes.ts'
import { sharingLists } from './workloads.ts'

export interface ListedNode extends Omit<NodeSummary, 'message'> {
  readonly address: string
  readonly cordonedBy: ReturnType<typeof cordonedBy>
}

const NOT_JOINED = {
  ready: false,
  status: 'NotJoined',
  version: '',
  cpu: undefined,
  memory: undefined,
  cordonedBy: null,
}

/** The cluster's nodes and the machines of its spec that have not joined, sorted by name. */
export async function listNodes(lan: ClusterLan): Promise<readonly ListedNode[]> {
  const kube = sharingLists(await lan.kube())
  const objects = new Map((await kube.list('v1', 'Node')).map((node) => [node.metadata.name, node]))
  const nodes = (await readNodes(kube)).map((read): ListedNode => {
    const { message: _, ...summary } = read
    const node = objects.get(summary.name)
    return { ...summary, address: node ? addressOf(node) : '', cordonedBy: node ? cordonedBy(node) : null }
  })
  const absent = lan.spec.machines
    .filter(({ name }) => !objects.has(name))
    .map(({ name, role, address }) => ({ name, role, address, ...NOT_JOINED }))
  return [...nodes, ...absent].toSorted((a, b) => byCodeUnit(a.name, b.name))
}
