import { minorOf } from '../../../src/core/catalog/catalog.ts'
import { environmentOf } from '../../../src/core/distributions/index.ts'
import type { Component } from '../../../src/core/model/component.ts'
import type { Calico, BuiltSpec } from '../../../src/core/spec/cluster-spec.ts'

const REPOSITORY = 'https://docs.tigera.io/calico/charts'
/** The operator chart of these minors contains the CRDs. Later ones have a chart of their own for them. */
const BUNDLED_CRDS = new Set(['3.30', '3.31'])

/** Calico's CRDs and the Tigera operator, which runs Calico in `calico-system`. */
export function calico(spec: BuiltSpec, cni: Calico): readonly Component[] {
  const chart = (name: string, chartName: string, values: Values, waitsFor: readonly string[]): Component => ({
    name,
    namespace: 'tigera-operator',
    source: { from: 'chart', repository: REPOSITORY, chart: chartName, version: `v${cni.version}`, values },
    waitsFor,
    owner: 'runner',
    stateful: false,
    secrets: [],
  })
  const crds = BUNDLED_CRDS.has(minorOf(cni.version)) ? [] : [chart('calico-crds', 'crd.projectcalico.org.v1', {}, [])]
  const dependencies = crds.map(({ name }) => name)
  return [...crds, chart('calico', 'tigera-operator', operatorValues(spec, cni), dependencies)]
}

type Values = Readonly<Record<string, unknown>>

/** @see https://docs.tigera.io/calico/latest/reference/installation/api */
function operatorValues(spec: BuiltSpec, { encapsulation, mtu }: Calico): Values {
  return {
    installation: {
      controlPlaneReplicas: spec.machines.length > 1 ? 2 : 1,
      // The CSI driver serves only application-layer policy.
      kubeletVolumePluginPath: 'None',
      calicoNetwork: {
        // Felix programs the routes for VXLAN by itself.
        bgp: encapsulation.startsWith('VXLAN') ? 'Disabled' : 'Enabled',
        // Calico and kube-proxy must use the same packet filter.
        linuxDataplane: environmentOf(spec).proxyMode === 'nftables' ? 'Nftables' : 'Iptables',
        // By default Calico takes the first interface that it finds, which may be Docker's or a VPN's.
        nodeAddressAutodetectionV4: { kubernetes: 'NodeInternalIP' },
        // The operator's default pool is 192.168.0.0/16, which contains most home networks.
        ipPools: [
          {
            name: 'default-ipv4-ippool',
            cidr: spec.network.pods,
            blockSize: 26,
            encapsulation,
            natOutgoing: 'Enabled',
          },
        ],
        ...(mtu === undefined ? {} : { mtu }),
      },
    },
    // It serves the projectcalico.org/v3 API, for Calico's own policies and for changes to the pool.
    apiServer: { enabled: true },
    goldmane: { enabled: false },
    whisker: { enabled: false },
  }
}
