import * as z from 'zod'
import { valueAt } from '../../src/core/base/records.ts'
import type { Advisory } from '../../src/core/model/blueprint.ts'
import type { Component, Credential } from '../../src/core/model/component.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { duration, durationSeconds, hostName } from '../../src/core/spec/notation.ts'
import { engineChart, hasOptionalMachine } from './engine-component.ts'
import { LOKI, logs } from './logs.ts'
import type { Chart } from './shared/chart.ts'
import { at, checkVolumeClass, defineComponent } from './shared/definition.ts'
import { componentSchema, volume } from './shared/fields.ts'
import { defaultHostName, hostRoute } from './shared/routing.ts'
import { claim } from './shared/storage.ts'

const CHART: Chart = {
  name: 'kube-prometheus-stack',
  repository: 'https://prometheus-community.github.io/helm-charts',
  version: '88.5.3',
  fillsFleetBundle: true,
}

const schema = componentSchema('Prometheus, Alertmanager and Grafana.', {
  retention: duration.default('360h').describe('How long to retain metrics and logs.'),
  storage: volume
    .optional()
    .describe('Volume for metrics. Logs get a second one of the same size. By default neither is persisted.'),
  grafanaStorage: volume
    .optional()
    .describe(
      'Volume for the dashboards and users created in Grafana. Adding it to a running cluster restarts Grafana with an empty database.',
    ),
  host: hostName.optional().describe("Grafana's host name."),
  logs: z.enum(['none', 'loki']).default('none').describe('Also collect container logs.'),
})

type Settings = NonNullable<z.output<typeof schema>>

declare module '../../src/core/spec/component-settings.ts' {
  interface ComponentSettings {
    readonly monitoring?: Settings | undefined
  }
}

export const monitoring = defineComponent('monitoring', {
  schema,
  chart: CHART,
  hostName: grafanaHost,
  worksWithoutHostName: true,
  validate: (context, settings) =>
    (['storage', 'grafanaStorage'] as const).flatMap((field) =>
      checkVolumeClass(context, at('monitoring', field), settings[field]),
    ),
  advise: (_, settings, components) => [...shortRetention(settings), ...grafanaWithoutVolume(settings, components)],
  render,
})

const hasGrafana = (settings: Settings): boolean => valueAt(settings, 'values', 'grafana', 'enabled') !== false

function grafanaHost(spec: ClusterSpec, settings: Settings): string | undefined {
  return hasGrafana(settings) ? (settings.host ?? defaultHostName(spec, 'grafana')) : undefined
}

function shortRetention({ retention }: Settings): readonly Advisory[] {
  if (durationSeconds(retention) >= 3_600) return []
  return [
    {
      code: 'compat.components',
      path: at('monitoring', 'retention'),
      what: `\`monitoring.retention: ${retention}\` is less than an hour, because \`m\` means minutes, and would delete all older metrics and logs`,
      remedy: 'Write days, such as `180d` for six months',
    },
  ]
}

/** `storage` cannot imply Grafana's volume: mounting it would restart a running Grafana and delete its database. */
function grafanaWithoutVolume(settings: Settings, components: readonly Component[]): readonly Advisory[] {
  const source = components.find(({ name }) => name === 'monitoring')?.source
  const isDecided = valueAt(source, 'values', 'grafana', 'persistence', 'enabled') !== undefined
  if (settings.storage === undefined || isDecided || !hasGrafana(settings)) return []
  return [
    {
      what: '`monitoring.storage` does not cover Grafana, which loses the dashboards and users created in the browser whenever its pod is replaced',
      remedy: 'Export those dashboards, then set `grafanaStorage: { size: 1Gi }` under `monitoring`',
    },
  ]
}

function grafanaPersistence({ grafanaStorage }: Settings): Readonly<Record<string, unknown>> {
  if (grafanaStorage === undefined) return {}
  const { size, class: storageClassName } = grafanaStorage
  return {
    persistence: { enabled: true, size, ...(storageClassName === undefined ? {} : { storageClassName }) },
    // The old pod must release the volume first. Server-side apply cannot switch an existing Deployment to `Recreate`.
    deploymentStrategy: { type: 'RollingUpdate', rollingUpdate: { maxSurge: 0, maxUnavailable: 1 } },
    // `fsGroup` already grants access, and chown fails on an NFS export that squashes root.
    initChownData: { enabled: false },
  }
}

const NAMESPACE = 'monitoring'
const SECRET = 'grafana'
const ADMINISTRATOR: Credential = {
  secret: SECRET,
  keys: [
    { name: 'admin-user', from: 'fixed', value: 'admin' },
    { name: 'admin-password', text: "password of Grafana's administrator", from: 'generated' },
  ],
}

/** kube-prometheus-stack, and optionally log collection. */
function render(spec: ClusterSpec, settings: Settings): readonly Component[] {
  const { storage, retention } = settings
  const logging = settings.logs === 'none' ? [] : logs(spec, NAMESPACE, settings)
  // Select monitors and rules from every release, not only this chart's.
  const selectAll = Object.fromEntries(
    ['serviceMonitor', 'podMonitor', 'rule', 'probe', 'scrapeConfig'].map((kind) => [
      `${kind}SelectorNilUsesHelmValues`,
      false,
    ]),
  )
  const chart = engineChart(spec, CHART, {
    name: 'monitoring',
    namespace: NAMESPACE,
    version: settings.version,
    disableWait: hasOptionalMachine(spec),
    // Grafana's claim belongs to the release, so uninstalling would delete it.
    stateful: settings.grafanaStorage !== undefined,
    values: {
      // These listen on localhost only, so their alerts would fire permanently.
      ...Object.fromEntries(
        ['kubeControllerManager', 'kubeScheduler', 'kubeEtcd', 'kubeProxy'].map((part) => [part, { enabled: false }]),
      ),
      // The webhook's certificate comes from Helm hook jobs, which each engine handles differently.
      prometheusOperator: { admissionWebhooks: { enabled: false }, tls: { enabled: false } },
      prometheus: {
        prometheusSpec: {
          retention,
          ...selectAll,
          ...(storage === undefined ? {} : { storageSpec: { volumeClaimTemplate: { spec: claim(storage) } } }),
        },
      },
      grafana: {
        admin: { existingSecret: SECRET, userKey: 'admin-user', passwordKey: 'admin-password' },
        ...grafanaPersistence(settings),
        ...(logging.length === 0
          ? {}
          : { additionalDataSources: [{ name: 'Loki', uid: 'loki', type: 'loki', access: 'proxy', url: LOKI }] }),
      },
    },
    credentials: hasGrafana(settings) ? [ADMINISTRATOR] : [],
  })
  const host = grafanaHost(spec, settings)
  if (host === undefined) return [chart, ...logging]
  const grafana = { name: chart.name, namespace: chart.namespace, host, service: `${chart.name}-grafana`, port: 80 }
  return [chart, ...hostRoute(spec, grafana), ...logging]
}
