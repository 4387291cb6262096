import * as z from 'zod'
import type { Component } from '../../src/core/model/component.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { hostName, ipAddress, secretName } from '../../src/core/spec/notation.ts'
import { engineChart, engineObjects } from './engine-component.ts'
import type { Chart } from './shared/chart.ts'
import { defineComponent } from './shared/definition.ts'
import { componentSchema } from './shared/fields.ts'

const CHART: Chart = {
  name: 'external-dns',
  repository: 'https://kubernetes-sigs.github.io/external-dns/',
  version: '1.21.1',
}

const schema = componentSchema('external-dns, which manages DNS records for Services, Ingresses and routes.', {
  provider: z.literal('cloudflare').describe('DNS provider.'),
  zones: z.array(hostName).min(1).max(20).describe('Zones that external-dns may edit.'),
  tokenSecret: secretName.default('cloudflare-api-token').describe('Secret with the key `api-token`.'),
  records: z
    .array(z.strictObject({ name: hostName.describe('DNS name.'), address: ipAddress.describe('IPv4 address.') }))
    .max(100)
    .default([])
    .describe('Static A records.'),
  mode: z
    .enum(['api', 'printed'])
    .default('api')
    .describe('`printed` only lists the records for you to create by hand.'),
})

type Settings = NonNullable<z.output<typeof schema>>

declare module '../../src/core/spec/component-settings.ts' {
  interface ComponentSettings {
    readonly 'external-dns'?: Settings | undefined
  }
}

export const externalDns = defineComponent('external-dns', {
  schema,
  chart: CHART,
  supported: {
    provider: 'any',
    'records.**': 'any',
    tokenSecret: 'any',
    version: 'any',
    'zones.**': 'any',
    mode: ['api'],
  },
  render,
})

const NAMESPACE = 'external-dns'

/** external-dns, and a DNSEndpoint for the spec's static records. */
function render(spec: ClusterSpec, settings: Settings): readonly Component[] {
  const { zones, tokenSecret, records } = settings
  const chart = engineChart(spec, CHART, {
    name: 'external-dns',
    namespace: NAMESPACE,
    version: settings.version,
    values: {
      provider: { name: settings.provider },
      env: [{ name: 'CF_API_TOKEN', valueFrom: { secretKeyRef: { name: tokenSecret, key: 'api-token' } } }],
      domainFilters: zones,
      sources: [
        'service',
        'ingress',
        ...(spec.components.gateway === undefined ? [] : ['gateway-httproute']),
        ...(records.length === 0 ? [] : ['crd']),
      ],
      // TXT records mark the cluster as owner. external-dns leaves all other records alone.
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
