import type { Component } from '../../src/core/model/component.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { grafanaHost } from '../../src/core/spec/exposure.ts'
import { engineChart } from './engine-component.ts'
import { hostRoute } from './gateway.ts'
import { LOKI, logs } from './logs.ts'
import { claim } from './storage.ts'

const NAMESPACE = 'monitoring'
const SECRET = 'grafana'

/** Prometheus, Alertmanager and Grafana by their common chart, and logs beside them. */
export function monitoring(
  spec: ClusterSpec,
  wanted: NonNullable<ClusterSpec['components']['monitoring']>,
): readonly Component[] {
  const { storage, retention } = wanted
  const collected = wanted.logs === 'none' ? [] : logs(spec, NAMESPACE, wanted)
  // Everybody's monitors are read, not only those that come with this chart.
  const ofAll = Object.fromEntries(
    ['serviceMonitor', 'podMonitor', 'rule', 'probe', 'scrapeConfig'].map((kind) => [
      `${kind}SelectorNilUsesHelmValues`,
      false,
    ]),
  )
  const chart = engineChart(spec, 'kube-prometheus-stack', {
    name: 'monitoring',
    namespace: NAMESPACE,
    version: wanted.version,
    values: {
      // They answer on their own host only, and an alarm would say for ever that they are down.
      ...Object.fromEntries(
        ['kubeControllerManager', 'kubeScheduler', 'kubeEtcd', 'kubeProxy'].map((part) => [part, { enabled: false }]),
      ),
      // Jobs would make its certificate, which each engine treats in another way.
      prometheusOperator: { admissionWebhooks: { enabled: false }, tls: { enabled: false } },
      prometheus: {
        prometheusSpec: {
          retention,
          ...ofAll,
          ...(storage === undefined ? {} : { storageSpec: { volumeClaimTemplate: { spec: claim(storage) } } }),
        },
      },
      grafana: {
        admin: { existingSecret: SECRET, userKey: 'admin-user', passwordKey: 'admin-password' },
        ...(collected.length === 0
          ? {}
          : { additionalDataSources: [{ name: 'Loki', uid: 'loki', type: 'loki', access: 'proxy', url: LOKI }] }),
      },
    },
    credentials: [
      {
        secret: SECRET,
        keys: [
          { name: 'admin-user', from: 'fixed', value: 'admin' },
          { name: 'admin-password', text: "password of Grafana's administrator", from: 'generated' },
        ],
      },
    ],
  })
  const host = grafanaHost(spec)
  if (host === undefined) return [chart, ...collected]
  const grafana = { name: chart.name, namespace: chart.namespace, host, service: `${chart.name}-grafana`, port: 80 }
  return [chart, ...hostRoute(spec, grafana), ...collected]
}
