import { isIPv4 } from 'node:net'
import { Problem } from '../../../src/core/base/problem.ts'
import { API_PORT, formatEndpoint } from '../../../src/core/model/steps/endpoint.ts'
import type { BuiltSpec } from '../../../src/core/spec/cluster-spec.ts'
import type { Clock } from '../../../src/ports/clock.ts'
import type { Dial } from '../https-agent.ts'
import type { KubeApi } from '../kube-api.ts'
import { endpointOf, endpointUrl, withServerUrl } from '../kubeconfig.ts'

export interface AdminClients {
  /** @param server - Replaces the kubeconfig's server URL. */
  get(kubeconfig: string, server?: string): Promise<KubeApi>
  close(): Promise<void>
}

/**
 * The Kubernetes clients of one run. If the spec moves the endpoint and the stored one is down, the client uses the new
 * endpoint or a control plane's own address, so that a cluster can leave an endpoint that is gone for good.
 */
export function adminClients({ endpoint, machines }: BuiltSpec, dial: Dial, clock: Clock): AdminClients {
  // By kubeconfig: a recreated cluster has new credentials and a new CA.
  const clients = new Map<string, KubeApi>()
  const responding = new Map<string, KubeApi>()
  const controlPlanes = machines
    .filter(({ role, address }) => role === 'control-plane' && isIPv4(address))
    .map(({ address }) => ({ host: address, port: API_PORT }))

  async function open(kubeconfig: string): Promise<KubeApi> {
    const { kubeClient } = await import('../kube-client.ts')
    const client = clients.get(kubeconfig) ?? kubeClient(kubeconfig, dial, clock)
    clients.set(kubeconfig, client)
    return client
  }

  async function firstResponding(kubeconfig: string): Promise<KubeApi | undefined> {
    const others = [endpoint, ...controlPlanes].map((other) => withServerUrl(kubeconfig, endpointUrl(other)))
    for (const candidate of new Set([kubeconfig, ...others])) {
      const client = await open(candidate)
      try {
        await client.version()
        return client
      } catch (error) {
        if (!(error instanceof Problem)) throw error
      }
    }
    return undefined
  }

  return {
    async get(kubeconfig, server) {
      if (server !== undefined) return await open(withServerUrl(kubeconfig, server))
      const known = responding.get(kubeconfig)
      if (known !== undefined) return known
      const isMoving = formatEndpoint(endpointOf(kubeconfig)) !== formatEndpoint(endpoint)
      const client = await (isMoving ? firstResponding(kubeconfig) : open(kubeconfig))
      if (client !== undefined) responding.set(kubeconfig, client)
      return client ?? (await open(kubeconfig))
    },
    async close() {
      await Promise.all([...clients.values()].map((client) => client.close()))
    },
  }
}
