import type { Finding } from '../../../../src/core/health/finding.ts'
import { describeQuorum } from '../../../../src/core/providers/proxmox/outage.ts'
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
