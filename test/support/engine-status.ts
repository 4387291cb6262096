import { namedUnits } from '../../runner/cluster/gitops/read-units.ts'
import { summarizeEngine } from '../../src/core/health/engine-status.ts'
import type { KubeObject } from '../../src/core/model/component.ts'
import type { EngineStatus } from '../../src/core/model/facts.ts'
import type { GitopsEngine } from '../../src/core/model/gitops-engine.ts'

/** The status of an engine with these objects. Each unit below the root counts as the component that it is named after. */
export function statusFrom(
  engine: GitopsEngine,
  roots: readonly KubeObject[],
  components: readonly KubeObject[] = [],
): EngineStatus | undefined {
  const { root, others } = namedUnits(engine, roots, components)
  const units = others.map((unit) => ({ ...unit, component: unit.name.name.replace(/^slipway-/, '') }))
  return root && summarizeEngine(root, units)
}

/** The root of {@link engineAt}. */
export const ENGINE_ROOT = { apiVersion: 'v1', kind: 'Root', metadata: { name: 'root' } }

/** The parts of an engine that has applied a commit. The cluster must hold {@link ENGINE_ROOT}. */
export const engineAt = (commit: string): Pick<GitopsEngine, 'watched' | 'units'> => ({
  watched: () => [{ apiVersion: 'v1', kind: ENGINE_ROOT.kind, namespace: '', name: 'root' }],
  units: {
    root: { kind: ENGINE_ROOT.kind, namespace: '', name: 'root' },
    kinds: {},
    related: () => [],
    status: () => ({ applied: [commit], commit, isCurrent: true }),
    workloads: () => [],
  },
})
