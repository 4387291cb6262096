import type { KubeApi } from '../api.ts'

type Crd = readonly [apiVersion: string, kind: string, plural: string, scope?: 'Cluster']

/**
 * Charts that upstream repositories are assumed to have, with a recent version and the CRDs that other manifests use.
 * Any other name fails as a missing chart.
 */
export const KNOWN_CHARTS: Readonly<Record<string, { readonly version: string; readonly crds?: readonly Crd[] }>> = {
  'cert-manager': {
    version: 'v1.19.1',
    crds: [
      ['cert-manager.io/v1', 'Certificate', 'certificates'],
      ['cert-manager.io/v1', 'Issuer', 'issuers'],
      ['cert-manager.io/v1', 'ClusterIssuer', 'clusterissuers', 'Cluster'],
    ],
  },
  alloy: { version: '1.16.0' },
  authentik: { version: '2026.8.7' },
  'cloudnative-pg': { version: '0.29.0', crds: [['postgresql.cnpg.io/v1', 'Cluster', 'clusters']] },
  'external-dns': { version: '1.21.1', crds: [['externaldns.k8s.io/v1alpha1', 'DNSEndpoint', 'dnsendpoints']] },
  'ceph-csi-cephfs': { version: '3.15.0' },
  'csi-driver-nfs': { version: '4.13.6' },
  'dcgm-exporter': { version: '4.6.0' },
  jupyterhub: { version: '4.4.4' },
  'nvidia-device-plugin': { version: '0.18.0' },
  velero: { version: '12.2.1' },
  cilium: { version: '1.18.4' },
  'gpu-operator': { version: 'v25.10.0', crds: [['nvidia.com/v1', 'ClusterPolicy', 'clusterpolicies', 'Cluster']] },
  'kube-prometheus-stack': {
    version: '79.5.0',
    crds: [
      ['monitoring.coreos.com/v1', 'PodMonitor', 'podmonitors'],
      ['monitoring.coreos.com/v1', 'PrometheusRule', 'prometheusrules'],
      ['monitoring.coreos.com/v1', 'ServiceMonitor', 'servicemonitors'],
    ],
  },
  longhorn: { version: '1.10.1' },
  metallb: {
    version: '0.15.2',
    crds: [
      ['metallb.io/v1beta1', 'IPAddressPool', 'ipaddresspools'],
      ['metallb.io/v1beta1', 'L2Advertisement', 'l2advertisements'],
    ],
  },
  'metrics-server': { version: '3.13.0' },
  podinfo: { version: '6.9.2' },
  traefik: {
    version: '37.3.0',
    crds: [
      ['traefik.io/v1alpha1', 'IngressRoute', 'ingressroutes'],
      ['traefik.io/v1alpha1', 'IngressRouteTCP', 'ingressroutetcps'],
      ['traefik.io/v1alpha1', 'Middleware', 'middlewares'],
      ['traefik.io/v1alpha1', 'TLSStore', 'tlsstores'],
    ],
  },
}

const ANYTHING = { type: 'object', 'x-kubernetes-preserve-unknown-fields': true }

/** The only simulated effect of installing a chart: its CRDs, with schemas that accept anything. */
export function installChartCrds(api: KubeApi, chart: string): void {
  const definitions = api.kind('apiextensions.k8s.io/v1', 'CustomResourceDefinition')
  for (const [apiVersion, kind, plural, scope = 'Namespaced'] of KNOWN_CHARTS[chart]?.crds ?? []) {
    const [group, version] = apiVersion.split('/')
    const name = `${plural}.${group}`
    if (api.store.get(definitions, undefined, name) !== undefined) continue
    const versions = [{ name: version, served: true, storage: true, schema: { openAPIV3Schema: ANYTHING } }]
    const spec = { group, scope, names: { kind, plural }, versions }
    api.create(definitions, undefined, { metadata: { name }, spec }, { fieldManager: 'helm' })
  }
}
