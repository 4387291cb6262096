import type { Component, KubeObject } from '../../src/core/model/component.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { loadBalancerProvider, ingressProvider, ingressIssuer, issuersOf } from '../../src/core/spec/exposure.ts'
import { engineObjects } from './engine-component.ts'

const NAMESPACE = 'gateway'
const GATEWAY = 'default'
const API = 'gateway.networking.k8s.io/v1'
/** Secret with the certificate of the Gateway's names. */
const CERTIFICATE = 'gateway-tls'

/** One Gateway for all namespaces, and a certificate for its names. */
export function gateway(
  spec: ClusterSpec,
  { class: gatewayClassName, address, hosts }: NonNullable<ClusterSpec['components']['gateway']>,
): Component {
  const [issuer] = issuersOf(spec)
  const allowedRoutes = { namespaces: { from: 'All' } }
  const certificate: KubeObject = {
    apiVersion: 'cert-manager.io/v1',
    kind: 'Certificate',
    metadata: { name: CERTIFICATE, namespace: NAMESPACE },
    spec: { secretName: CERTIFICATE, dnsNames: hosts, issuerRef: { kind: 'ClusterIssuer', name: issuer } },
  }
  return engineObjects({
    name: 'gateway',
    namespace: NAMESPACE,
    version: '1',
    objects: [
      {
        apiVersion: API,
        kind: 'Gateway',
        metadata: { name: GATEWAY, namespace: NAMESPACE },
        spec: {
          gatewayClassName,
          ...(address === undefined ? {} : askedAddress(spec, address)),
          listeners: [
            { name: 'http', protocol: 'HTTP', port: 80, allowedRoutes },
            ...hosts.map((hostname, i) => ({
              name: `https-${i + 1}`,
              protocol: 'HTTPS',
              port: 443,
              hostname,
              tls: { mode: 'Terminate', certificateRefs: [{ group: '', kind: 'Secret', name: CERTIFICATE }] },
              allowedRoutes,
            })),
          ],
        },
      },
      ...(hosts.length === 0 ? [] : [certificate]),
    ],
    waitsFor: ['cilium-load-balancer', 'metallb-pool', ...(hosts.length === 0 ? [] : ['cert-manager-issuers'])],
  })
}

/** `addresses` asks Cilium's own pool; MetalLB reads what is asked for from the Service, which gets these annotations. */
function askedAddress(spec: ClusterSpec, address: string): Readonly<Record<string, unknown>> {
  const giver = loadBalancerProvider(spec)
  if (giver === 'metallb') return { infrastructure: { annotations: { 'metallb.io/loadBalancerIPs': address } } }
  return giver === 'cilium' ? { addresses: [{ type: 'IPAddress', value: address }] } : {}
}

interface Served {
  readonly name: string
  readonly namespace: string
  readonly host: string
  readonly service: string
  readonly port: number
}

/** Leads a host name to a Service of a component, by the Gateway or by an Ingress with a certificate of its own. */
export function hostRoute(spec: ClusterSpec, { name, namespace, host, service, port }: Served): readonly Component[] {
  const server = ingressProvider(spec)
  if (server === undefined) return []
  const metadata = { name, namespace }
  const issuer = ingressIssuer(spec)
  const route: KubeObject =
    server === 'gateway'
      ? {
          apiVersion: API,
          kind: 'HTTPRoute',
          metadata,
          spec: {
            parentRefs: [{ group: 'gateway.networking.k8s.io', kind: 'Gateway', name: GATEWAY, namespace: NAMESPACE }],
            hostnames: [host],
            rules: [
              {
                matches: [{ path: { type: 'PathPrefix', value: '/' } }],
                backendRefs: [{ group: '', kind: 'Service', name: service, port, weight: 1 }],
              },
            ],
          },
        }
      : {
          apiVersion: 'networking.k8s.io/v1',
          kind: 'Ingress',
          metadata: {
            ...metadata,
            ...(issuer === undefined ? {} : { annotations: { 'cert-manager.io/cluster-issuer': issuer } }),
          },
          spec: {
            ingressClassName: server.ingress,
            rules: [
              {
                host,
                http: {
                  paths: [
                    { path: '/', pathType: 'Prefix', backend: { service: { name: service, port: { number: port } } } },
                  ],
                },
              },
            ],
            ...(issuer === undefined ? {} : { tls: [{ hosts: [host], secretName: `${name}-tls` }] }),
          },
        }
  return [
    engineObjects({
      name: `${name}-route`,
      namespace,
      version: '1',
      objects: [route],
      waitsFor: [name, ...(server === 'gateway' ? ['gateway'] : [])],
    }),
  ]
}
