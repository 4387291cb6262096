import type { KubeCluster } from '../../kube/cluster.ts'
import type { SimHost } from '../host.ts'

const CACHE = '/var/lib/rancher/k3s/agent/etc/k3s-agent-load-balancer.json'

interface Cache {
  readonly ServerURL: string
  readonly ServerAddresses: readonly string[]
}

/** The `address:port` that a `server` setting leads to. Names resolve through /etc/hosts. */
export function dialled({ disk }: SimHost, server: string): string {
  const { hostname, port } = new URL(server)
  const entries = (disk.text('/etc/hosts') ?? '').split('\n').map((line) => line.trim().split(/\s+/))
  return `${entries.find((entry) => entry.includes(hostname))?.[0] ?? hostname}:${port}`
}

/**
 * Starts an agent's load balancer, which uses its cached servers only if `server` has not changed. Returns false if the
 * cluster is up and the agent cannot find it. @see
 * https://github.com/k3s-io/k3s/blob/master/pkg/agent/loadbalancer/config.go (updateConfig)
 */
export function startLoadBalancer(host: SimHost, cluster: KubeCluster, server: string): boolean {
  const cache = cacheOf(host)
  const cached = cache?.ServerURL === server ? cache.ServerAddresses : []
  host.disk.put(CACHE, JSON.stringify({ ServerURL: server, ServerAddresses: cached } satisfies Cache), 0o644)
  const found = [dialled(host, server), ...cached].some((address) => host.world.kube.clusterAt(address) === cluster)
  if (found) cacheServers(host, cluster)
  return found || runningServers(cluster).length === 0
}

/** A running agent follows the API servers' addresses. The simulator saves them when it starts and stops. */
export function cacheServers(host: SimHost, cluster: KubeCluster): void {
  const [cache, ServerAddresses] = [cacheOf(host), runningServers(cluster)]
  if (cache !== undefined && ServerAddresses.length > 0)
    host.disk.put(CACHE, JSON.stringify({ ...cache, ServerAddresses }), 0o644)
}

function runningServers(cluster: KubeCluster): readonly string[] {
  return cluster.etcdMembers().flatMap(({ address, running }) => (running ? [`${address}:6443`] : []))
}

function cacheOf({ disk }: SimHost): Cache | undefined {
  const text = disk.text(CACHE)
  return text === undefined ? undefined : (JSON.parse(text) as Cache)
}
