import type { Component } from '../../src/core/model/component.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { loadBalancerProvider } from '../../src/core/spec/exposure.ts'
import { engineChart, engineObjects } from './engine-component.ts'

type Settings = NonNullable<ClusterSpec['components']['traefik']>

const NAMESPACE = 'traefik'
/** Ports inside the pod, where Traefik may not open those below 1024, and has some for itself. */
const FIRST_INNER_PORT = 20_000

/** Traefik by its chart, as the class of Ingresses that name none. */
export function traefik(spec: ClusterSpec, wanted: Settings): Component {
  const { address, tcp } = wanted
  const giver = loadBalancerProvider(spec)
  return engineChart(spec, 'traefik', {
    name: 'traefik',
    namespace: NAMESPACE,
    version: wanted.version,
    values: {
      deployment: { replicas: wanted.replicas },
      ingressClass: { enabled: true, isDefaultClass: true },
      ...(address === undefined ? {} : { service: { annotations: askedAddress(giver, address) } }),
      ...(tcp.length === 0
        ? {}
        : {
            ports: Object.fromEntries(
              tcp.map(({ name, port }, i) => [
                name,
                { port: FIRST_INNER_PORT + i, exposedPort: port, protocol: 'TCP', expose: { default: true } },
              ]),
            ),
          }),
    },
    waitsFor: giver === 'metallb' ? ['metallb-pool'] : giver === 'cilium' ? ['cilium-load-balancer'] : [],
  })
}

/** Routes of the TCP entry points, each beside the Service that it leads to. */
export function tcpRoutes(spec: ClusterSpec): readonly Component[] {
  const entries = spec.components.traefik?.tcp ?? []
  if (entries.length === 0) return []
  return [
    engineObjects({
      name: 'traefik-tcp',
      namespace: NAMESPACE,
      version: '1',
      objects: entries.map(({ name, port, service, namespace, servicePort, host }) => ({
        apiVersion: 'traefik.io/v1alpha1',
        kind: 'IngressRouteTCP',
        metadata: { name, namespace },
        spec: {
          entryPoints: [name],
          routes: [{ match: `HostSNI(\`${host ?? '*'}\`)`, services: [{ name: service, port: servicePort ?? port }] }],
          ...(host === undefined ? {} : { tls: { passthrough: true } }),
        },
      })),
      waitsFor: ['traefik'],
    }),
  ]
}

/** K3s' balancer gives every Service the addresses of its nodes. */
function askedAddress(
  giver: ReturnType<typeof loadBalancerProvider>,
  address: string,
): Readonly<Record<string, string>> {
  if (giver === 'metallb') return { 'metallb.io/loadBalancerIPs': address }
  return giver === 'cilium' ? { 'lbipam.cilium.io/ips': address } : {}
}
