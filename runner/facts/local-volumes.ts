import type { KubeObject } from '../../src/core/model/component.ts'
import { isRecord } from '../../src/core/model/conditions.ts'
import type { LocalVolume } from '../../src/core/model/facts.ts'

const MAX_VOLUMES = 100
const MAX_SIZE = 60
const HOST_NAME = 'kubernetes.io/hostname'

/** PersistentVolumes that are bound to a single node, by node name. */
export function localVolumes(volumes: readonly KubeObject[]): ReadonlyMap<string, readonly LocalVolume[]> {
  const found = new Map<string, LocalVolume[]>()
  for (const volume of volumes.toSorted((a, b) => (a.metadata.name < b.metadata.name ? -1 : 1))) {
    const spec = recordOf(volume['spec'])
    const node = onlyNode(spec['nodeAffinity'])
    if (node === undefined) continue
    const list = found.get(node) ?? []
    if (list.length < MAX_VOLUMES) list.push(localVolume(volume.metadata.name, spec))
    found.set(node, list)
  }
  return found
}

function localVolume(name: string, spec: Readonly<Record<string, unknown>>): LocalVolume {
  const claim = recordOf(spec['claimRef'])
  const size = recordOf(spec['capacity'])['storage']
  return {
    name,
    ...(typeof claim['name'] === 'string' ? { claim: `${String(claim['namespace'])}/${claim['name']}` } : {}),
    ...(typeof size === 'string' ? { size: size.slice(0, MAX_SIZE) } : {}),
  }
}

/** The node to which an affinity ties a volume, if it is a single one. */
function onlyNode(affinity: unknown): string | undefined {
  const terms = listOf(recordOf(recordOf(affinity)['required'])['nodeSelectorTerms'])
  const nodes = terms.map((term) => {
    const [only, ...others] = listOf(recordOf(term)['matchExpressions']).flatMap((expression) => {
      const { key, operator, values } = recordOf(expression)
      return key === HOST_NAME && operator === 'In' ? listOf(values) : []
    })
    return others.length === 0 && typeof only === 'string' ? only : undefined
  })
  return new Set(nodes).size === 1 ? nodes[0] : undefined
}

const recordOf = (value: unknown): Readonly<Record<string, unknown>> => (isRecord(value) ? value : {})
const listOf = (value: unknown): readonly unknown[] => (Array.isArray(value) ? (value as readonly unknown[]) : [])
