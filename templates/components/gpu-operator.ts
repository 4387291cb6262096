import { gpuDriver } from '../../src/core/catalog/catalog.ts'
import type { Component } from '../../src/core/model/component.ts'
import { usesOperatorDriver, sharingName } from '../../src/core/gpus.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { engineChart } from './engine-component.ts'

const CONFIGURATIONS = 'gpu-sharing'
const WHOLE = 'whole'
const everywhere = [{ operator: 'Exists' }]

/**
 * NVIDIA's operator: driver, container toolkit, device plugin and metrics on every node that has a GPU. It finds them by itself,
 * and leaves a driver alone that is there already.
 */
export function gpuOperator(
  spec: ClusterSpec,
  wanted: NonNullable<ClusterSpec['components']['gpu-operator']>,
): Component {
  const driver = spec.machines.find(usesOperatorDriver)?.gpus.driverBranch
  return engineChart(spec, 'gpu-operator', {
    name: 'gpu-operator',
    namespace: 'gpu-operator',
    version: wanted.version,
    waitsFor: spec.components.monitoring === undefined ? [] : ['monitoring'],
    values: {
      driver: driver === undefined ? { enabled: false } : { enabled: true, version: gpuDriver(driver) },
      toolkit: { enabled: wanted.toolkit },
      // Its toolkit would write into the container runtime's own files, which are ours, and are elsewhere in K3s.
      cdi: { enabled: true, nriPluginEnabled: wanted.toolkit },
      mig: { strategy: 'none' },
      migManager: { enabled: false },
      dcgmExporter: {
        enabled: wanted.dcgm,
        serviceMonitor: { enabled: wanted.dcgm && spec.components.monitoring !== undefined },
      },
      ...sharing(spec, wanted.timeSlicing),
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
