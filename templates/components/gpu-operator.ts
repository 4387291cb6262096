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

const CONFIGURATIONS = 'gpu-sharing'
const WHOLE = 'whole'
const everywhere = [{ operator: 'Exists' }]

/**
 * NVIDIA's operator: driver, container toolkit, device plugin and metrics on every node that has a GPU. It finds them by itself,
 * and leaves a driver alone that is there already.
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
      // Its toolkit would write into the container runtime's own files, which are ours, and are elsewhere in K3s.
      cdi: { enabled: true, nriPluginEnabled: settings.toolkit },
      mig: { strategy: 'none' },
      migManager: { enabled: false },
      dcgmExporter: {
        enabled: settings.dcgm,
        serviceMonitor: { enabled: settings.dcgm && spec.components.monitoring !== undefined },
      },
      ...sharing(spec, settings.timeSlicing),
      // Nodes with GPUs often have a taint that keeps other pods away.
      daemonsets: { tolerations: everywhere },
      'node-feature-discovery': { worker: { tolerations: everywhere } },
    },
  })
}

/** One configuration of the device plugin for each number of pods that take turns; nodes choose theirs by a label. */
function sharing({ machines }: ClusterSpec, byDefault: number | undefined): Readonly<Record<string, unknown>> {
  const own = machines.flatMap(({ gpus }) => gpus?.sharing?.timeSlicing ?? [])
  const all = [...new Set([...own, ...(byDefault === undefined ? [] : [byDefault])])].toSorted((a, b) => a - b)
  if (all.length === 0) return {}
  return {
    devicePlugin: {
      config: {
        create: true,
        name: CONFIGURATIONS,
        default: byDefault === undefined ? WHOLE : sharingName(byDefault),
        data: {
          [WHOLE]: 'version: v1\n',
          ...Object.fromEntries(all.map((pods) => [sharingName(pods), timeSlicing(pods)])),
        },
      },
    },
  }
}

/** Two shares are no more than one, so a pod that asks for two is refused. */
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
