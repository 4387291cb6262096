import { isBundled } from '../../../src/core/distributions/index.ts'
import type { Component, KubeObject } from '../../../src/core/model/component.ts'
import type { ClusterSpec } from '../../../src/core/spec/cluster-spec.ts'
import { engineObjects } from '../engine-component.ts'

// How the host names of components are served: by Ingresses or the shared Gateway, and with which certificate issuer.

export const GATEWAY = { name: 'default', namespace: 'gateway' } as const
export const GATEWAY_API = 'gateway.networking.k8s.io/v1'
/** Name of the ClusterIssuer that signs with the cluster's own CA. */
export const SELF_SIGNED = 'self-signed'

/** What serves the host names of components: an ingress class or the shared Gateway. `undefined` if nothing does. */
export function ingressProvider(spec: ClusterSpec): { readonly ingress: 'traefik' | 'cilium' } | 'gateway' | undefined {
  const { ingress, traefik, gateway } = spec.components
  const { cni } = spec.network
  if (ingress !== undefined) return ingress.class === 'gateway' ? 'gateway' : { ingress: ingress.class }
  if (gateway !== undefined) return 'gateway'
  if (traefik !== undefined || isBundled(spec, 'traefik')) return { ingress: 'traefik' }
  return cni.kind === 'cilium' && cni.ingress ? { ingress: 'cilium' } : undefined
}

/** A host name under `ingress.domain`, if the spec has one. */
export function defaultHostName({ components }: ClusterSpec, label: string): string | undefined {
  const domain = components.ingress?.domain
  return domain === undefined ? undefined : `${label}.${domain}`
}

/** True if a component's host name is served with a certificate. */
export function hasCertificate(spec: ClusterSpec, host: string): boolean {
  if (ingressProvider(spec) !== 'gateway') return ingressIssuer(spec) !== undefined
  // A wildcard matches exactly one label.
  const names = [host, host.replace(/^[^.]+/, '*')]
  return spec.components.gateway?.hosts.some((name) => names.includes(name)) === true
}

/** Names of the spec's ClusterIssuers, the publicly trusted one first. */
export function issuersOf({ components }: Pick<ClusterSpec, 'components'>): readonly string[] {
  const issuer = components['cert-manager']?.issuer
  return [
    ...(issuer?.acme === undefined ? [] : [issuer.acme === 'letsencrypt' ? 'letsencrypt-prod' : issuer.acme]),
    ...(issuer?.selfSigned === true ? [SELF_SIGNED] : []),
  ]
}

/** The ClusterIssuer for the Ingresses of components. `ingress.issuer` may refer to the spec's issuer by its `acme` value. */
export function ingressIssuer({ components }: Pick<ClusterSpec, 'components'>): string | undefined {
  const named = components.ingress?.issuer
  return named === undefined || named === components['cert-manager']?.issuer?.acme
    ? issuersOf({ components })[0]
    : named
}

interface Route {
  readonly name: string
  readonly namespace: string
  readonly host: string
  readonly service: string
  readonly port: number
}

/** Routes a host name to a component's Service, through the Gateway or through an Ingress with its own certificate. */
export function hostRoute(spec: ClusterSpec, { name, namespace, host, service, port }: Route): readonly Component[] {
  const provider = ingressProvider(spec)
  if (provider === undefined) return []
  const metadata = { name, namespace }
  const issuer = ingressIssuer(spec)
  const route: KubeObject =
    provider === 'gateway'
      ? {
          apiVersion: GATEWAY_API,
          kind: 'HTTPRoute',
          metadata,
          spec: {
            parentRefs: [{ group: 'gateway.networking.k8s.io', kind: 'Gateway', ...GATEWAY }],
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
            ingressClassName: provider.ingress,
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
      waitsFor: [name, ...(provider === 'gateway' ? ['gateway'] : [])],
    }),
  ]
}
