import type { Component, KubeObject } from '../../src/core/model/component.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { engineObjects } from './engine-component.ts'

type Quotas = NonNullable<ClusterSpec['components']['quotas']>

/** What the pods of a namespace may ask for together, and what one gets that asks for nothing. */
export function quotas(wanted: Quotas): readonly Component[] {
  const objects = Object.entries(wanted).flatMap(([namespace, quota]) => limits(namespace, quota))
  return objects.length === 0 ? [] : [engineObjects({ name: 'quotas', namespace: 'default', version: '1', objects })]
}

function limits(namespace: string, { cpu, memory, gpus, pods, defaults }: Quotas[string]): readonly KubeObject[] {
  const metadata = { name: 'slipway', namespace }
  const hard = present({
    'requests.cpu': cpu,
    'requests.memory': memory,
    'requests.nvidia.com/gpu': gpus,
    pods,
  })
  const each = present({ cpu: defaults?.cpu, memory: defaults?.memory })
  return [
    ...(Object.keys(hard).length === 0 ? [] : [{ apiVersion: 'v1', kind: 'ResourceQuota', metadata, spec: { hard } }]),
    ...(Object.keys(each).length === 0
      ? []
      : [
          {
            apiVersion: 'v1',
            kind: 'LimitRange',
            metadata,
            spec: { limits: [{ type: 'Container', default: each, defaultRequest: each }] },
          },
        ]),
  ]
}

/** Quantities as Kubernetes writes them; without those that nobody set. */
function present(amounts: Readonly<Record<string, string | number | undefined>>): Readonly<Record<string, string>> {
  return Object.fromEntries(
    Object.entries(amounts).flatMap(([name, amount]) => (amount === undefined ? [] : [[name, String(amount)]])),
  )
}
