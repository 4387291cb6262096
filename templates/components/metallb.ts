import type { Component } from '../../src/core/model/component.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { servicePool } from '../../src/core/spec/exposure.ts'
import { engineChart, engineObjects } from './engine-component.ts'

const NAMESPACE = 'metallb-system'
const API = 'metallb.io/v1beta1'

/** MetalLB with one pool that it announces on the LAN by ARP. */
export function metallb(
  spec: ClusterSpec,
  wanted: NonNullable<ClusterSpec['components']['metallb']>,
): readonly Component[] {
  return [
    engineChart(spec, 'metallb', {
      name: 'metallb',
      namespace: NAMESPACE,
      version: wanted.version,
      values: {
        // Both are for BGP.
        frrk8s: { enabled: false },
        speaker: {
          frr: { enabled: false },
          // kubeadm marks control planes as no place for it, and there may be nothing else.
          ignoreExcludeLB: spec.machines.every(({ role }) => role === 'control-plane'),
        },
      },
    }),
    engineObjects({
      name: 'metallb-pool',
      namespace: NAMESPACE,
      version: '1',
      objects: [
        {
          apiVersion: API,
          kind: 'IPAddressPool',
          metadata: { name: 'default', namespace: NAMESPACE },
          spec: { addresses: servicePool(spec).map(({ from, to }) => `${from}-${to}`) },
        },
        {
          apiVersion: API,
          kind: 'L2Advertisement',
          metadata: { name: 'default', namespace: NAMESPACE },
          spec: { ipAddressPools: ['default'] },
        },
      ],
      waitsFor: ['metallb'],
    }),
  ]
}
