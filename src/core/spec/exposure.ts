import type { AddressRange, ClusterSpec } from './cluster-spec.ts'
import { parseRange } from './ipv4.ts'

/** How what runs on a cluster is reached from outside: who gives Services their addresses, and who serves host names. */

type Exposed = Pick<ClusterSpec, 'kubernetes' | 'network' | 'components'>

/** Who gives Services of type LoadBalancer an address; `undefined` when nobody does. */
export function loadBalancerProvider({
  kubernetes,
  network,
  components,
}: Exposed): 'metallb' | 'cilium' | 'servicelb' | undefined {
  if (components.metallb !== undefined) return 'metallb'
  if (network.cni.kind === 'cilium' && network.cni.loadBalancer !== undefined) return 'cilium'
  return kubernetes.distribution === 'k3s' && !kubernetes.disable.includes('servicelb') ? 'servicelb' : undefined
}

/** Addresses that are announced for Services, in the order of the file. */
export function servicePool({ network, components }: Pick<Exposed, 'network' | 'components'>): readonly AddressRange[] {
  const { cni } = network
  if (components.metallb !== undefined)
    return components.metallb.addresses.map(parseRange).filter((range) => range !== undefined)
  return cni.kind === 'cilium' ? (cni.loadBalancer?.addresses ?? []) : []
}

/** Who serves the host names of components: Ingresses of a class, or the one Gateway; `undefined` when nobody does. */
export function ingressProvider({
  kubernetes,
  network,
  components,
}: Exposed): { readonly ingress: 'traefik' | 'cilium' } | 'gateway' | undefined {
  const { ingress, traefik, gateway } = components
  if (ingress !== undefined) return ingress.class === 'gateway' ? 'gateway' : { ingress: ingress.class }
  if (gateway !== undefined) return 'gateway'
  const inK3s = kubernetes.distribution === 'k3s' && !kubernetes.disable.includes('traefik')
  if (traefik !== undefined || inK3s) return { ingress: 'traefik' }
  return network.cni.kind === 'cilium' && network.cni.ingress ? { ingress: 'cilium' } : undefined
}

/** Grafana's host name: its own, or one under the domain that components share. */
export function grafanaHost({ components }: Pick<ClusterSpec, 'components'>): string | undefined {
  const domain = components.ingress?.domain
  return components.monitoring?.host ?? (domain === undefined ? undefined : `grafana.${domain}`)
}

/** JupyterHub's host name: its own, or one under the domain that components share. */
export function jupyterHost({ components }: Pick<ClusterSpec, 'components'>): string | undefined {
  const domain = components.ingress?.domain
  return components.jupyterhub?.host ?? (domain === undefined ? undefined : `jupyter.${domain}`)
}

/** Whether a host name of a component is served with a certificate. */
export function hasCertificate(spec: Exposed, host: string): boolean {
  if (ingressProvider(spec) !== 'gateway') return ingressIssuer(spec) !== undefined
  // A star stands for one label.
  const names = [host, host.replace(/^[^.]+/, '*')]
  return spec.components.gateway?.hosts.some((name) => names.includes(name)) === true
}

/** A host name at which a component shows its pages. */
interface HostName {
  readonly component: 'monitoring' | 'jupyterhub' | 'authentik' | 'rancher'
  readonly host: string
  /** The field that says it, below `components`. */
  readonly field: readonly string[]
}

export function hostNames({ components }: Pick<ClusterSpec, 'components'>): readonly HostName[] {
  const hosts = [
    { component: 'monitoring', host: components.monitoring && grafanaHost({ components }) },
    { component: 'jupyterhub', host: components.jupyterhub && jupyterHost({ components }) },
    { component: 'authentik', host: components.authentik?.host },
    { component: 'rancher', host: components.rancher?.host },
  ] as const
  return hosts.flatMap(({ component, host }) => {
    if (host === undefined) return []
    const isOwn = components[component]?.host !== undefined
    return [{ component, host, field: isOwn ? [component, 'host'] : ['ingress', 'domain'] }]
  })
}

/** Names of the ClusterIssuers that a spec asks for, the one that others trust first. */
export function issuersOf({ components }: Pick<ClusterSpec, 'components'>): readonly string[] {
  const issuer = components['cert-manager']?.issuer
  return [
    ...(issuer?.acme === undefined ? [] : [issuer.acme === 'letsencrypt' ? 'letsencrypt-prod' : issuer.acme]),
    ...(issuer?.selfSigned === true ? [SELF_SIGNED] : []),
  ]
}

/** The ClusterIssuer of certificates for Ingresses of components; the one of this spec may be named as its `acme` is. */
export function ingressIssuer({ components }: Pick<ClusterSpec, 'components'>): string | undefined {
  const named = components.ingress?.issuer
  return named === undefined || named === components['cert-manager']?.issuer?.acme
    ? issuersOf({ components })[0]
    : named
}

/** The issuer that signs with the cluster's own certificate authority. */
export const SELF_SIGNED = 'self-signed'
