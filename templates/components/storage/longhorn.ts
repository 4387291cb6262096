import * as z from 'zod'
import type { Advisory } from '../../../src/core/model/blueprint.ts'
import type { Component } from '../../../src/core/model/component.ts'
import type { FileProblem } from '../../../src/core/base/problem.ts'
import type { ClusterSpec, Machine } from '../../../src/core/spec/cluster-spec.ts'
import { engineChart, engineObjects } from '../engine-component.ts'
import type { Chart } from '../shared/chart.ts'
import { at, defineComponent, incompatible, type ValidationContext } from '../shared/definition.ts'
import { componentSchema, isDefaultClass, reclaimPolicy, storageClassName } from '../shared/fields.ts'
import { gpuTolerations, machinesFor } from '../shared/placement.ts'
import { storageClass } from '../shared/storage.ts'
import { knownCluster } from '../shared/known-cluster.ts'

const CHART: Chart = {
  name: 'longhorn',
  repository: 'https://charts.longhorn.io',
  version: '1.12.2',
  minimum: '1.12.1',
}

export const LONGHORN_DRIVER = 'driver.longhorn.io'

const schema = componentSchema("Longhorn, for replicated volumes on the nodes' disks.", {
  class: storageClassName.default('longhorn').describe('Name of the storage class.'),
  default: isDefaultClass,
  reclaim: reclaimPolicy,
  replicas: z.int().min(1).max(5).default(2).describe('Replicas of each volume, each on another machine.'),
})

type Settings = NonNullable<z.output<typeof schema>>

declare module '../../../src/core/spec/component-settings.ts' {
  interface ComponentSettings {
    readonly longhorn?: Settings | undefined
  }
}

export const longhorn = defineComponent('longhorn', {
  schema,
  chart: CHART,
  storageClasses: (settings) => [{ name: settings.class, default: settings.default, path: at('longhorn') }],
  validate,
  advise,
  render,
})

/** Longhorn also runs on tainted GPU machines, because a pod can mount its volumes only where it runs. */
const storageMachines = (spec: ClusterSpec): readonly Machine[] => machinesFor(spec, gpuTolerations(spec))

function validate(context: ValidationContext, { replicas }: Settings): readonly FileProblem[] {
  const { spec } = context
  const available = storageMachines(spec).filter(({ optional }) => !optional).length
  const problems: FileProblem[] = []
  if (context.complete && available < replicas)
    problems.push(
      incompatible(
        context,
        at('longhorn', 'replicas'),
        `Longhorn needs ${replicas} machines for the replicas of a volume, and ${available} can always hold one`,
        'Lower `replicas`, or add workers. Optional machines and tainted machines without GPUs do not count.',
      ),
    )
  if (spec.upgrades.parallel > 1)
    problems.push(
      incompatible(
        context,
        ['spec', 'upgrades', 'parallel'],
        'workers that restart together could hold all replicas of a Longhorn volume',
        'Remove `parallel`.',
      ),
    )
  return problems
}

function advise(spec: ClusterSpec): readonly Advisory[] {
  return storageMachines(spec)
    .filter(({ optional }) => optional)
    .map(({ name }) => ({
      what: `Longhorn may place replicas on ${name}, and volumes are degraded while that machine is offline`,
      remedy: 'Taint the machine, or disable scheduling for it in Longhorn',
    }))
}

const NAMESPACE = 'longhorn-system'

/** Uninstalling Longhorn deletes every volume, so it is stateful. */
function render(spec: ClusterSpec, settings: Settings): readonly Component[] {
  const tolerations = gpuTolerations(spec)
  const machines = storageMachines(spec)
  const chart = engineChart(spec, CHART, {
    name: 'longhorn',
    namespace: NAMESPACE,
    version: settings.version,
    timeout: '15m',
    disableWait: machines.some(({ optional }) => optional),
    stateful: true,
    values: {
      global: { tolerations },
      // The chart's class has a fixed name.
      persistence: { createStorageClass: false },
      // Argo CD would run this hook before the first installation. The manager makes the same version check.
      preUpgradeChecker: { jobEnabled: false },
      defaultSettings: {
        // A drain first moves the last replica of a volume away, if there is a machine to move it to.
        nodeDrainPolicy:
          (knownCluster(spec).machines === undefined ? settings.replicas : machines.length) > 1
            ? 'block-for-eviction-if-contains-last-replica'
            : 'allow-if-replica-is-stopped',
        ...(tolerations.length === 0
          ? {}
          : { taintToleration: tolerations.map(({ key, effect }) => `${key}:${effect}`).join(';') }),
      },
    },
  })
  const object = storageClass({
    name: settings.class,
    provisioner: LONGHORN_DRIVER,
    default: settings.default,
    reclaim: settings.reclaim,
    parameters: { numberOfReplicas: String(settings.replicas), fsType: 'ext4' },
  })
  return [
    chart,
    engineObjects({
      name: 'longhorn-class',
      namespace: NAMESPACE,
      version: '1',
      objects: [{ ...object, allowVolumeExpansion: true }],
      waitsFor: [chart.name],
    }),
  ]
}
