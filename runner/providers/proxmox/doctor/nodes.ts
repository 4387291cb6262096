import type { Finding } from '../../../../src/core/health/finding.ts'
import { describeQuorum } from '../../../../src/core/providers/proxmox/outage.ts'
import type { ProxmoxConnection } from '../../../config.ts'
import type { ProxmoxApi } from '../api.ts'
import { offlineNodes, readNodes } from '../nodes.ts'
import { readQuorum } from '../inventory/quorum.ts'

/**
 * Checks that the Proxmox cluster has quorum, and that its nodes exist and are online.
 * @param used - The nodes that the spec names.
 */
export async function nodeFindings(
  about: string,
  api: ProxmoxApi,
  used: readonly string[],
): Promise<readonly Finding[]> {
  const nodes = await readNodes(api)
  const known = nodes.map(({ node }) => node).toSorted()
  const offline = offlineNodes(nodes)
  const quorum = await readQuorum(api, nodes)
  const findings = [
    ...used
      .filter((name) => !known.includes(name))
      .map((name): Finding => ({
        about,
        state: 'problem',
        what: `Proxmox has no node "${name}"`,
        remedy: `Set \`node\` in the spec to one of: ${known.join(', ')}.`,
      })),
    ...offline.map((name): Finding => ({
      about,
      state: used.includes(name) ? 'problem' : 'warning',
      what: `node ${name} is offline`,
      remedy: `Start ${name}, or check its network.`,
    })),
  ]
  if (quorum === undefined) return findings
  const state = quorum === 'tied' ? 'warning' : 'problem'
  return [...findings, { about, state, ...describeQuorum(api.name, quorum, offline) }]
}

/** With fewer nodes, the others lose quorum when one is down, and can neither start nor change a VM. */
const NODES_FOR_FAILOVER = 3

/** Warns if a Proxmox cluster could do without a node, but the runner reaches it through only one. */
export async function fallbackFindings(
  about: string,
  api: ProxmoxApi,
  { url, fallbacks = [] }: Pick<ProxmoxConnection, 'url' | 'fallbacks'>,
): Promise<readonly Finding[]> {
  if (fallbacks.length > 0) return []
  const names = (await readNodes(api)).map(({ node }) => node).toSorted()
  if (names.length < NODES_FOR_FAILOVER) return []
  return [
    {
      about,
      state: 'warning',
      what: `the runner reaches ${names.join(', ')} only through ${url}, so it can start or stop no VM while that is down`,
      remedy: `List the other nodes in \`connections.${api.name}.fallbacks\` in runner.yaml, each with its \`url\` and, for a pinned certificate, its own \`tls\`.`,
    },
  ]
}
