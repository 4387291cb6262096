import type { Component } from '../../src/core/model/component.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { engineChart } from './engine-component.ts'

type Components = ClusterSpec['components']

/** What `kubectl top` and autoscalers read. */
export function metricsServer(spec: ClusterSpec, wanted: NonNullable<Components['metrics-server']>): Component {
  return engineChart(spec, 'metrics-server', {
    name: 'metrics-server',
    namespace: 'kube-system',
    version: wanted.version,
    values: wanted.insecureKubeletTls ? { args: ['--kubelet-insecure-tls'] } : {},
  })
}

/** Services of the cluster in a tailnet, and the other way round. */
export function tailscaleOperator(spec: ClusterSpec, wanted: NonNullable<Components['tailscale-operator']>): Component {
  const { secret } = wanted
  return engineChart(spec, 'tailscale-operator', {
    name: 'tailscale-operator',
    namespace: 'tailscale',
    version: wanted.version,
    values: { oauthSecretVolume: { secret: { secretName: secret } } },
    credentials: [
      {
        secret,
        keys: [
          { name: 'client_id', text: 'of an OAuth client of the tailnet', from: 'asked' },
          { name: 'client_secret', text: 'of the same client', from: 'asked' },
        ],
      },
    ],
  })
}
