import { isIPv4 } from 'node:net'
import type { Endpoint } from '../../src/core/spec/cluster-spec.ts'
import type { RunnerConfig } from '../config.ts'
import { createDialer } from './dial.ts'
import type { Dial } from './https-agent.ts'
import type { SshIdentity } from './ssh-remote.ts'
import { openJumpHost } from './ssh/jump-host.ts'

/** How each kind of server is dialed: directly or through the proxy, and then through the jump host. */
export interface Routes {
  /** Mirrors and buckets. */
  readonly direct: Dial
  readonly ssh: Dial
  readonly kubernetes: Dial
  connection(name: string): Dial
  close(): Promise<void>
}

/**
 * @param api - Absent for an imported cluster, whose first request shows whether its API is reachable.
 * @throws Problem if the jump host is unusable or does not forward to the cluster's API.
 */
export async function openRoutes(
  { proxy, ssh }: Pick<RunnerConfig, 'proxy' | 'ssh'>,
  api: Pick<Endpoint, 'host' | 'port'> | undefined,
  identity: Pick<SshIdentity, 'site' | 'agent'>,
): Promise<Routes> {
  const direct = createDialer(proxy)
  const jump = ssh?.jumpHost && (await openJumpHost(ssh.jumpHost, direct, identity))
  // Otherwise a run would create the control plane and then time out waiting for its API.
  if (api !== undefined)
    await jump?.assertForwards(api.host, api.port).catch(async (error: unknown) => {
      await jump.close()
      throw error
    })
  const lan = jump?.dial ?? direct
  return {
    direct,
    // Dialing a name would resolve it again and bypass `allow.hosts`.
    ssh: async (address, sshPort, options) => {
      if (!isIPv4(address)) throw new Error('the host name has no address that runner.yaml allows')
      return lan(address, sshPort, options)
    },
    kubernetes: lan,
    connection: (name) => (ssh?.jumpHost?.connections.includes(name) === true ? lan : direct),
    close: async () => jump?.close(),
  }
}
