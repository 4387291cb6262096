import type { Component } from '../../src/core/model/component.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { engineChart, engineObjects } from './engine-component.ts'

const NAMESPACE = 'external-dns'

/** Records at the DNS provider for Services and Ingresses, and those that the spec lists. */
export function externalDns(
  spec: ClusterSpec,
  wanted: NonNullable<ClusterSpec['components']['external-dns']>,
): readonly Component[] {
  const { zones, tokenSecret, records } = wanted
  const chart = engineChart(spec, 'external-dns', {
    name: 'external-dns',
    namespace: NAMESPACE,
    version: wanted.version,
    values: {
      provider: { name: wanted.provider },
      env: [{ name: 'CF_API_TOKEN', valueFrom: { secretKeyRef: { name: tokenSecret, key: 'api-token' } } }],
      domainFilters: zones,
      sources: [
        'service',
        'ingress',
        ...(spec.components.gateway === undefined ? [] : ['gateway-httproute']),
        ...(records.length === 0 ? [] : ['crd']),
      ],
      // It marks its records with the cluster's name, and touches no others.
      registry: 'txt',
      txtOwnerId: spec.name,
      policy: 'sync',
    },
    credentials: [
      {
        secret: tokenSecret,
        keys: [
          {
            name: 'api-token',
            text: `Cloudflare token with Zone:DNS:Edit and Zone:Zone:Read on ${zones.join(', ')}`,
            from: 'asked',
          },
        ],
      },
    ],
  })
  if (records.length === 0) return [chart]
  return [
    chart,
    engineObjects({
      name: 'external-dns-records',
      namespace: NAMESPACE,
      version: '1',
      objects: [
        {
          apiVersion: 'externaldns.k8s.io/v1alpha1',
          kind: 'DNSEndpoint',
          metadata: { name: 'records', namespace: NAMESPACE },
          spec: {
            endpoints: records.map(({ name, address }) => ({
              dnsName: name,
              recordType: 'A',
              recordTTL: 300,
              targets: [address],
            })),
          },
        },
      ],
      waitsFor: [chart.name],
    }),
  ]
}
