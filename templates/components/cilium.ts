import { environmentOf } from '../../src/core/distributions/registry.ts'
import type { Component, KubeObject } from '../../src/core/model/component.ts'
import type { ClusterSpec, Cilium } from '../../src/core/spec/cluster-spec.ts'
import { gatewayApiVersion } from './gateway-api.ts'

/**
 * Cilium by its chart, in place of kube-proxy. The values name the API server directly, because without kube-proxy
 * nothing serves the `kubernetes` Service before Cilium does.
 */
export function cilium(spec: ClusterSpec, cni: Cilium): Component {
  return {
    name: 'cilium',
    namespace: 'kube-system',
    source: {
      from: 'chart',
      repository: 'https://helm.cilium.io',
      chart: 'cilium',
      version: cni.version,
      values: values(spec, cni),
    },
    waitsFor: cni.gatewayApi ? ['gateway-api'] : [],
    owner: 'runner',
    stateful: false,
    secrets: [],
  }
}

function values(spec: ClusterSpec, cni: Cilium): Readonly<Record<string, unknown>> {
  const l2 = cni.loadBalancer !== undefined
  const environment = environmentOf(spec)
  const apiServer = environment.localApiServer ?? spec.endpoint
  // Cilium would take that of the LAN, and packets of full size would be lost without a word.
  const mtu = cni.mtu ?? environment.nodeMtu
  return {
    kubeProxyReplacement: true,
    k8sServiceHost: apiServer.host,
    k8sServicePort: apiServer.port,
    ipam: { mode: 'kubernetes' },
    ...(cni.routing === 'tunnel'
      ? { routingMode: 'tunnel', tunnelProtocol: 'vxlan' }
      : { routingMode: 'native', autoDirectNodeRoutes: true, ipv4NativeRoutingCIDR: spec.network.pods }),
    // Each reads its settings when it starts, and the chart restarts none by itself.
    rollOutCiliumPods: true,
    envoy: { rollOutPods: true },
    operator: {
      // Two with anti-affinity would leave one Pending for ever on a single node.
      replicas: spec.machines.length > 1 ? 2 : 1,
      rollOutPods: true,
      // It looks for the definitions when it starts, and never again.
      ...(cni.gatewayApi ? { podAnnotations: { 'slipway.dev/gateway-api': gatewayApiVersion(cni) } } : {}),
    },
    ...(cni.encryption === 'wireguard' ? { encryption: { enabled: true, type: 'wireguard' } } : {}),
    ...(l2
      ? {
          l2announcements: { enabled: true },
          // Each announced service renews a lease; the chart's 10/20 runs out at about 25 services.
          k8sClientRateLimit: { qps: 20, burst: 40 },
        }
      : {}),
    // `true` rather than `auto`: `helm template` sees no capabilities of the cluster.
    ...(cni.gatewayApi ? { gatewayAPI: { enabled: true, gatewayClass: { create: 'true' } } } : {}),
    ...(cni.ingress ? { ingressController: { enabled: true, default: true, loadbalancerMode: 'shared' } } : {}),
    // Made anew with each change of Cilium. The chart's job that makes them later is a hook of Helm's, which nobody runs here.
    tls: { ca: { certValidityDuration: CERTIFICATE_DAYS } },
    hubble: {
      tls: { auto: { method: 'helm', certValidityDuration: CERTIFICATE_DAYS } },
      relay: { enabled: cni.hubble.relay },
      ui: { enabled: cni.hubble.ui },
    },
    ...(mtu === undefined ? {} : { MTU: mtu }),
  }
}

/** Between Hubble's own parts; a cluster may run for years without a change of Cilium. */
const CERTIFICATE_DAYS = 3_650

/** Address pool and L2 announcement; their definitions are made by Cilium's operator, so the engine applies them later. */
export function ciliumLoadBalancer(cni: Cilium): Component | undefined {
  const balancer = cni.loadBalancer
  if (balancer === undefined) return undefined
  const pool: KubeObject = {
    apiVersion: 'cilium.io/v2',
    kind: 'CiliumLoadBalancerIPPool',
    metadata: { name: 'default' },
    spec: { blocks: balancer.addresses.map(({ from, to }) => ({ start: from, stop: to })) },
  }
  const policy: KubeObject = {
    apiVersion: 'cilium.io/v2alpha1',
    kind: 'CiliumL2AnnouncementPolicy',
    metadata: { name: 'default' },
    // Both default to false, and the policy then does nothing.
    spec: {
      loadBalancerIPs: true,
      externalIPs: true,
      ...(balancer.interfaces.length === 0 ? {} : { interfaces: balancer.interfaces }),
    },
  }
  return {
    name: 'cilium-load-balancer',
    namespace: 'kube-system',
    source: { from: 'objects', version: cni.version, objects: [pool, policy] },
    waitsFor: ['cilium'],
    owner: 'engine',
    stateful: false,
    secrets: [],
  }
}
