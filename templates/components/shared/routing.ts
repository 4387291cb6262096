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
  const cni = spec.network?.cni
  if (ingress !== undefined) return ingress.class === 'gateway' ? 'gateway' : { ingress: ingress.class }
  if (gateway !== undefined) return 'gateway'
  if (traefik !== undefined || isBundled(spec, 'traefik')) return { ingress: 'traefik' }
  return cni?.kind === 'cilium' && cni.ingress ? { ingress: 'cilium' } : undefined
}

/** A host name under `ingress.domain`, if the spec has one. */
export function defaultHostName({ components }: ClusterSpec, label: string): string | undefined {
  const domain = components.ingress?.domain
  return domain === undefined ? undefined : `${label}.${domain}`
}

/** True if a component's host name is served with a certificate. */
export function hasCertificate(spec: ClusterSpec, host: string): boolean {
  return (ingressProvider(spec) === 'gateway' ? httpsListener(spec, host) : ingressIssuer(spec)) !== undefined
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

/** The certificate that Traefik serves to routes that have none: the first wildcard in its namespace. */
export function defaultCertificate(
  spec: ClusterSpec,
): { readonly name: string; readonly dnsNames: readonly string[] } | undefined {
  const { traefik, 'cert-manager': certManager } = spec.components
  if (traefik === undefined) return undefined
  return certManager?.certificates.find(
    ({ namespace, dnsNames }) => namespace === 'traefik' && dnsNames.some((name) => name.startsWith('*.')),
  )
}

/** True if Traefik's default certificate covers the host name and comes from the issuer of Ingresses. */
function hasDefaultCertificate(spec: ClusterSpec, host: string): boolean {
  const names = [host, host.replace(/^[^.]+/, '*')]
  const isCovered = defaultCertificate(spec)?.dnsNames.some((name) => names.includes(name)) === true
  return isCovered && ingressIssuer(spec) === issuersOf(spec)[0]
}

interface Route {
  readonly name: string
  readonly namespace: string
  readonly host: string
  readonly service: string
  readonly port: number
  /** An Issuer in the route's namespace that signs the Ingress's certificate instead of the cluster's issuer. */
  readonly issuer?: KubeObject | undefined
}

/**
 * Routes a host name to a component's Service, through the Gateway or through an Ingress with its own certificate.
 * Wherever there is a certificate, plain HTTP is redirected, so that no password is sent in the clear.
 */
export function hostRoute(spec: ClusterSpec, route: Route): readonly Component[] {
  const provider = ingressProvider(spec)
  if (provider === undefined) return []
  const { name, namespace, host, issuer } = route
  const needsMiddleware = provider !== 'gateway' && provider.ingress === 'traefik' && hasCertificate(spec, host)
  return [
    engineObjects({
      name: `${name}-route`,
      namespace,
      version: '1',
      objects: provider === 'gateway' ? httpRoutes(spec, route) : ingressObjects(spec, provider.ingress, route),
      waitsFor: [
        name,
        ...(provider === 'gateway' ? ['gateway'] : []),
        ...(needsMiddleware && spec.components.traefik !== undefined ? ['traefik'] : []),
        ...(issuer === undefined ? [] : ['cert-manager']),
      ],
    }),
  ]
}

/** A reference to the Gateway, or to one of its listeners. */
export function gatewayRef(sectionName: string | undefined): object {
  const gateway = { group: 'gateway.networking.k8s.io', kind: 'Gateway', ...GATEWAY }
  return sectionName === undefined ? gateway : { ...gateway, sectionName }
}

/** The name of the Gateway's HTTPS listener for a host name. An exact name wins over a wildcard. */
export function httpsListener({ components }: ClusterSpec, host: string): string | undefined {
  const hosts = components.gateway?.hosts ?? []
  const index = hosts.indexOf(hosts.includes(host) ? host : host.replace(/^[^.]+/, '*'))
  return index < 0 ? undefined : `https-${index + 1}`
}

function httpRoutes(spec: ClusterSpec, { name, namespace, host, service, port }: Route): readonly KubeObject[] {
  const listener = httpsListener(spec, host)
  const httpRoute = (routeName: string, section: string | undefined, rule: object): KubeObject => ({
    apiVersion: GATEWAY_API,
    kind: 'HTTPRoute',
    metadata: { name: routeName, namespace },
    spec: {
      parentRefs: [gatewayRef(section)],
      hostnames: [host],
      rules: [{ matches: [{ path: { type: 'PathPrefix', value: '/' } }], ...rule }],
    },
  })
  const redirect = { type: 'RequestRedirect', requestRedirect: { scheme: 'https', statusCode: 301 } }
  return [
    httpRoute(name, listener, { backendRefs: [{ group: '', kind: 'Service', name: service, port, weight: 1 }] }),
    ...(listener === undefined ? [] : [httpRoute(`${name}-redirect`, 'http', { filters: [redirect] })]),
  ]
}

/** Cilium redirects every Ingress that has a certificate. Traefik needs a Middleware for that. */
function ingressObjects(spec: ClusterSpec, ingressClassName: string, route: Route): readonly KubeObject[] {
  const { name, namespace, host, service, port, issuer } = route
  const clusterIssuer = ingressIssuer(spec)
  const backend = { service: { name: service, port: { number: port } } }
  const ingress: KubeObject = { apiVersion: 'networking.k8s.io/v1', kind: 'Ingress', metadata: { name, namespace } }
  const plain = { ingressClassName, rules: [{ host, http: { paths: [{ path: '/', pathType: 'Prefix', backend }] } }] }
  if (clusterIssuer === undefined) return [{ ...ingress, spec: plain }]
  const redirect: KubeObject = {
    apiVersion: 'traefik.io/v1alpha1',
    kind: 'Middleware',
    metadata: { name: `${name}-redirect`, namespace },
    spec: { redirectScheme: { scheme: 'https', permanent: true } },
  }
  const isTraefik = ingressClassName === 'traefik'
  const isShared = isTraefik && issuer === undefined && hasDefaultCertificate(spec, host)
  const annotations = {
    ...(isShared
      ? {}
      : issuer === undefined
        ? { 'cert-manager.io/cluster-issuer': clusterIssuer }
        : { 'cert-manager.io/issuer': issuer.metadata.name }),
    ...(isTraefik
      ? { 'traefik.ingress.kubernetes.io/router.middlewares': `${namespace}-${redirect.metadata.name}@kubernetescrd` }
      : {}),
  }
  return [
    {
      ...ingress,
      metadata: { name, namespace, annotations },
      spec: { ...plain, tls: [{ hosts: [host], ...(isShared ? {} : { secretName: `${name}-tls` }) }] },
    },
    ...(isTraefik ? [redirect] : []),
    ...(issuer === undefined ? [] : [issuer]),
  ]
}
