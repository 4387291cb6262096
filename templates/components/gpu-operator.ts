import * as z from 'zod'
import { gpuDriver } from '../../src/core/catalog/catalog.ts'
import { sharingName, usesOperatorDriver } from '../../src/core/gpus.ts'
import type { Component } from '../../src/core/model/component.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { engineChart } from './engine-component.ts'
import type { Chart } from './shared/chart.ts'
import { defineComponent } from './shared/definition.ts'
import { componentSchema } from './shared/fields.ts'

const CHART: Chart = { name: 'gpu-operator', repository: 'https://helm.ngc.nvidia.com/nvidia', version: 'v26.7.0' }

const schema = componentSchema('The NVIDIA GPU operator.', {
  toolkit: z.boolean().default(true).describe('Let the operator install the container toolkit.'),
  dcgm: z
    .boolean()
    .default(true)
    .describe('Export GPU metrics. Their ServiceMonitor is created only with `monitoring`.'),
  mig: z.enum(['none', 'single', 'mixed']).default('none').describe('MIG strategy for partitioning GPUs.'),
  timeSlicing: z.int().min(2).max(64).optional().describe('Pods per GPU on machines that do not set `gpus.sharing`.'),
})

type Settings = NonNullable<z.output<typeof schema>>

declare module '../../src/core/spec/component-settings.ts' {
  interface ComponentSettings {
    readonly 'gpu-operator'?: Settings | undefined
  }
}

export const gpuOperator = defineComponent('gpu-operator', {
  schema,
  chart: CHART,
  supported: { dcgm: 'any', timeSlicing: 'any', toolkit: 'any', version: 'any', mig: ['none'] },
  render: (spec, settings) => [renderComponent(spec, settings)],
})

const SHARING_CONFIG_MAP = 'gpu-sharing'
const UNSHARED = 'whole'
const TOLERATE_ALL = [{ operator: 'Exists' }]

/**
 * The operator runs the driver, container toolkit, device plugin and metrics exporter on every node with a GPU. It
 * discovers these nodes itself and leaves a preinstalled driver alone.
 */
function renderComponent(spec: ClusterSpec, settings: Settings): Component {
  const driver = spec.machines.find(usesOperatorDriver)?.gpus.driverBranch
  return engineChart(spec, CHART, {
    name: 'gpu-operator',
    namespace: 'gpu-operator',
    version: settings.version,
    waitsFor: spec.components.monitoring === undefined ? [] : ['monitoring'],
    values: {
      driver: driver === undefined ? { enabled: false } : { enabled: true, version: gpuDriver(driver) },
      toolkit: { enabled: settings.toolkit },
      // Without NRI the toolkit edits the container runtime's configuration, which Slipway manages and K3s stores
      // elsewhere.
      cdi: { enabled: true, nriPluginEnabled: settings.toolkit },
      mig: { strategy: 'none' },
      migManager: { enabled: false },
      dcgmExporter: {
        enabled: settings.dcgm,
        serviceMonitor: { enabled: settings.dcgm && spec.components.monitoring !== undefined },
      },
      ...sharing(spec, settings.timeSlicing),
      // GPU nodes are often tainted.
      daemonsets: { tolerations: TOLERATE_ALL },
      'node-feature-discovery': { worker: { tolerations: TOLERATE_ALL } },
    },
  })
}

/** One device plugin configuration per time-slicing factor. A label on each node selects one. */
function sharing({ machines }: ClusterSpec, defaultFactor: number | undefined): Readonly<Record<string, unknown>> {
  const perMachine = machines.flatMap(({ gpus }) => gpus?.sharing?.timeSlicing ?? [])
  const all = [...new Set([...perMachine, ...(defaultFactor === undefined ? [] : [defaultFactor])])].toSorted(
    (a, b) => a - b,
  )
  if (all.length === 0) return {}
  return {
    devicePlugin: {
      config: {
        create: true,
        name: SHARING_CONFIG_MAP,
        default: defaultFactor === undefined ? UNSHARED : sharingName(defaultFactor),
        data: {
          [UNSHARED]: 'version: v1\n',
          ...Object.fromEntries(all.map((pods) => [sharingName(pods), timeSlicing(pods)])),
        },
      },
    },
  }
}

/** Two slices give no more compute than one, so a pod that requests two is rejected. */
function timeSlicing(pods: number): string {
  return `version: v1
sharing:
  timeSlicing:
    failRequestsGreaterThanOne: true
    resources:
      - name: nvidia.com/gpu
        replicas: ${pods}
`
}
