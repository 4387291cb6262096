import { readFileSync } from 'node:fs'
import type { Agent } from 'undici'
import { Problem } from '../../../src/core/base/problem.ts'
import { type Dial, httpsAgent, type ServerTrust } from '../../clients/https-agent.ts'
import type { ProxmoxConnection } from '../../config.ts'
import { apiBaseUrl } from './url.ts'

/** pveproxy gives up on a forwarded request after 30 s. */
const RESPONSE_TIMEOUT_MS = 45_000

/** A node through which the API is reached. */
export interface Endpoint {
  readonly base: string
  readonly agent: Agent
  /** Its place in runner.yaml, such as `connections.lab`. */
  readonly setting: string
}

export interface Endpoints {
  readonly count: number
  current(): Endpoint
  /** Moves on to the next node, unless a parallel request has already done so. */
  leave(failed: Endpoint): void
  close(): Promise<void>
}

/** The nodes that runner.yaml lists for a connection. The token is never sent to an address that Proxmox reports. */
export function openEndpoints(name: string, connection: ProxmoxConnection, dial: Dial): Endpoints {
  const open = (url: string, tls: ProxmoxConnection['tls'], setting: string): Endpoint => ({
    base: apiBaseUrl(url),
    agent: httpsAgent(dial, trustOf(tls), RESPONSE_TIMEOUT_MS),
    setting,
  })
  const first = open(connection.url, connection.tls, `connections.${name}`)
  const others = (connection.fallbacks ?? []).map(({ url, tls = connection.tls }, at) =>
    open(url, tls, `connections.${name}.fallbacks[${at}]`),
  )
  const all = [first, ...others]
  let current = first
  return {
    count: all.length,
    current: () => current,
    leave(failed) {
      if (failed === current) current = all[all.indexOf(failed) + 1] ?? first
    },
    async close() {
      await Promise.all(all.map(({ agent }) => agent.destroy()))
    },
  }
}

export function certificateRemedy({ setting }: Endpoint): string {
  return `Update \`${setting}.tls\` in runner.yaml if the certificate was replaced. An ACME certificate needs \`{ check: system }\`, because pve-root-ca.pem does not sign it.`
}

function trustOf(tls: ProxmoxConnection['tls']): ServerTrust {
  if (tls.check === 'fingerprint') return { fingerprint: tls.sha256 }
  if (tls.check === 'system') return {}
  try {
    return { ca: readFileSync(tls.file, 'utf8') }
  } catch (error) {
    throw new Problem(
      {
        code: 'proxmox.ca-file',
        what: `reading ${tls.file}`,
        remedy: 'Copy /etc/pve/pve-root-ca.pem from a Proxmox node to that path.',
        retry: 'never',
      },
      { cause: error },
    )
  }
}
