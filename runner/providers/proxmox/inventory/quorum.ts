import { records } from '../../../../src/core/base/records.ts'
import type { ProxmoxOffer } from '../../../../src/core/model/facts/proxmox-offer.ts'
import type { ProxmoxApi } from '../api.ts'
import { ifReadable, offlineNodes, type ProxmoxNode } from '../nodes.ts'

/**
 * `undefined` if the cluster has quorum. Only `/cluster/status` knows about a QDevice and changed votes, and it needs Sys.Audit
 * on `/`. Without that privilege, every node counts as one vote.
 */
export async function readQuorum(api: ProxmoxApi, nodes: readonly ProxmoxNode[]): Promise<ProxmoxOffer['quorum']> {
  const offline = offlineNodes(nodes).length
  if (offline === 0) return undefined
  const cluster = records(await ifReadable(api.get('/cluster/status'))).find(({ type }) => type === 'cluster')
  if (cluster !== undefined) return Number(cluster['quorate']) === 1 ? undefined : 'lost'
  if (offline * 2 === nodes.length) return 'tied'
  return offline * 2 > nodes.length ? 'minority' : undefined
}
