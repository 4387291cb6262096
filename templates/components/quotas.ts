import * as z from 'zod'
import type { Component, KubeObject } from '../../src/core/model/component.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { cpuQuantity, dnsLabel, memoryQuantity } from '../../src/core/spec/notation.ts'
import { engineObjects } from './engine-component.ts'
import { ALL_SETTINGS, defineComponent } from './shared/definition.ts'

const schema = z
  .record(
    dnsLabel,
    z.strictObject({
      cpu: cpuQuantity.optional().describe('Total CPU requests.'),
      memory: memoryQuantity.optional().describe('Total memory requests.'),
      gpus: z.int().min(0).max(1000).optional().describe('Total number of GPUs.'),
      pods: z.int().min(0).max(10_000).optional().describe('Number of pods.'),
      defaults: z
        .strictObject({
          cpu: cpuQuantity.optional().describe('CPU limit for containers that set none.'),
          memory: memoryQuantity.optional().describe('Memory limit for containers that set none.'),
        })
        .optional()
        .describe('Container defaults, as a LimitRange.'),
    }),
  )
  .optional()
  .describe('A ResourceQuota and a LimitRange per namespace.')

type Settings = NonNullable<z.output<typeof schema>>

declare module '../../src/core/spec/component-settings.ts' {
  interface ComponentSettings {
    readonly quotas?: Settings | undefined
  }
}

export const quotas = defineComponent('quotas', {
  schema,
  supported: ALL_SETTINGS,
  render,
})

function render(_spec: ClusterSpec, settings: Settings): readonly Component[] {
  const objects = Object.entries(settings).flatMap(([namespace, quota]) => limits(namespace, quota))
  return objects.length === 0 ? [] : [engineObjects({ name: 'quotas', namespace: 'default', version: '1', objects })]
}

function limits(namespace: string, { cpu, memory, gpus, pods, defaults }: Settings[string]): readonly KubeObject[] {
  const metadata = { name: 'slipway', namespace }
  const hard = quantities({
    'requests.cpu': cpu,
    'requests.memory': memory,
    'requests.nvidia.com/gpu': gpus,
    pods,
  })
  const containerDefaults = quantities({ cpu: defaults?.cpu, memory: defaults?.memory })
  return [
    ...(Object.keys(hard).length === 0 ? [] : [{ apiVersion: 'v1', kind: 'ResourceQuota', metadata, spec: { hard } }]),
    ...(Object.keys(containerDefaults).length === 0
      ? []
      : [
          {
            apiVersion: 'v1',
            kind: 'LimitRange',
            metadata,
            spec: { limits: [{ type: 'Container', default: containerDefaults, defaultRequest: containerDefaults }] },
          },
        ]),
  ]
}

/** Converts amounts to quantity strings and omits unset ones. */
function quantities(amounts: Readonly<Record<string, string | number | undefined>>): Readonly<Record<string, string>> {
  return Object.fromEntries(
    Object.entries(amounts).flatMap(([name, amount]) => (amount === undefined ? [] : [[name, String(amount)]])),
  )
}
