import { valueAt } from '../../../src/core/json.ts'
import type { KubeObject } from '../../../src/core/model/component.ts'
import { conditionOf, text } from '../../../src/core/model/conditions.ts'

export interface NodeSummary {
  readonly name: string
  readonly ready: boolean
  /** `Ready` or `NotReady`, followed by any pressure conditions and `SchedulingDisabled`. */
  readonly status: string
  readonly role: string
  readonly version: string
  readonly message: string
  /** Percent of the allocatable amount, as in `kubectl top node`. Absent without metrics. */
  readonly cpu: number | undefined
  readonly memory: number | undefined
}

const PRESSURES = ['MemoryPressure', 'DiskPressure', 'PIDPressure']
const DECIMAL_EXPONENTS: Readonly<Record<string, number>> = { n: -9, u: -6, m: -3, k: 3, M: 6, G: 9, T: 12, P: 15 }

/** @param metrics - `NodeMetrics` objects. */
export function summarizeNodes(nodes: readonly KubeObject[], metrics: readonly KubeObject[]): readonly NodeSummary[] {
  const usage = new Map(metrics.map((one) => [one.metadata.name, one['usage']]))
  return nodes.map((node) => {
    const { name, labels = {} } = node.metadata
    const condition = conditionOf(node, 'Ready')
    const ready = condition?.status === 'True'
    const percent = (resource: string): number | undefined => {
      const used = amount(valueAt(usage.get(name), resource))
      const share = used / amount(valueAt(node, 'status', 'allocatable', resource))
      return Number.isFinite(share) ? Math.round(share * 100) : undefined
    }
    return {
      name,
      ready,
      status: [
        ready ? 'Ready' : 'NotReady',
        ...PRESSURES.filter((type) => conditionOf(node, type)?.status === 'True'),
        ...(valueAt(node, 'spec', 'unschedulable') === true ? ['SchedulingDisabled'] : []),
      ].join(','),
      role: 'node-role.kubernetes.io/control-plane' in labels ? 'control-plane' : 'worker',
      version: text(valueAt(node, 'status', 'nodeInfo', 'kubeletVersion')),
      message: condition?.message ?? '',
      cpu: percent('cpu'),
      memory: percent('memory'),
    }
  })
}

/** A quantity in cores or bytes, or NaN. The metrics API uses units that a spec may not, such as nanocores. */
function amount(quantity: unknown): number {
  const [, number, unit = ''] = /^(\d+(?:\.\d+)?)([KMGTP]i|[numkMGTP])?$/.exec(text(quantity)) ?? []
  const factor = unit.endsWith('i')
    ? 1024 ** ('KMGTP'.indexOf(unit.charAt(0)) + 1)
    : 10 ** (DECIMAL_EXPONENTS[unit] ?? 0)
  return Number(number) * factor
}
