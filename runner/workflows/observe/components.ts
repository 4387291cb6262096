import { engineOf } from '../../../src/blueprint/engines.ts'
import { failingUnits, summarizeEngine, unitState } from '../../../src/core/health/engine-status.ts'
import { describeReadiness, isCarrier, workloadSummarizer } from '../../../src/core/health/apps.ts'
import { WORKLOAD_KINDS } from '../../../src/core/health/workload.ts'
import { KUBERNETES, workloadOwners } from '../../../src/core/health/workload-owners.ts'
import type { KubeObject } from '../../../src/core/model/component.ts'
import type { ExistingEngine } from '../../../src/core/spec/cluster-spec.ts'
import { redact } from '../../../src/secrets/redact.ts'
import { componentsOf } from '../../../templates/components/index.ts'
import type { KubeApi } from '../../clients/kube-api.ts'
import { rootObjects } from '../../cluster/gitops/existing-engine.ts'
import {
  listAllUnits,
  namedUnits,
  readExisting,
  type UnitWithParts,
  withComponents,
} from '../../cluster/gitops/read-units.ts'
import type { ClusterLan } from '../../lan/lan.ts'
import { platformOf, readWorkloads } from './workloads.ts'

export interface ComponentHealth {
  readonly name: string
  readonly namespace: string
  readonly state: 'healthy' | 'degraded' | 'failed' | 'missing'
  readonly message: string
}

/** The health of each component, from the engine's objects for it and its workloads. */
export async function componentHealth(
  { spec, engine, clock }: ClusterLan,
  kube: KubeApi,
): Promise<readonly ComponentHealth[]> {
  const forbidden = new Set<string>()
  const components = componentsOf(spec).map((one) => ({ ...one, watched: engine.watchedComponents([one]) }))
  const [roots, objects, observed] = await Promise.all([
    readExisting(kube, engine.watched(spec)),
    readExisting(kube, engine.watchedComponents(components)),
    readWorkloads(kube, forbidden),
  ])
  const { root, others } = namedUnits(engine, roots, objects)
  const units = withComponents(engine, components, others)
  const failed = failingUnits(root, units).filter(({ state }) => state === 'failed')
  const unread = WORKLOAD_KINDS.filter((kind) => forbidden.has(kind))
  const summarize = workloadSummarizer(observed, clock.now())
  const platform = platformOf({ spec, engine })
  const owners = new Map(observed.workloads.map((one) => [one, workloadOwners(one, components, platform)]))
  const workloadsOf = (name: string): readonly KubeObject[] =>
    observed.workloads.filter((one) => owners.get(one)?.includes(name))
  const { existing } = spec.gitops
  const health = [{ ...KUBERNETES, watched: [] }, ...components].map(
    ({ name, namespace, watched }): ComponentHealth => {
      const states = units.filter(({ component }) => component === name).map((unit) => unitState(unit))
      if (watched.length > 0 && states.length === 0)
        return { name, namespace, state: 'missing', message: 'the GitOps engine has not created it' }
      const failure = failed.find(({ object }) => states.some((one) => one.object === object))
      if (failure !== undefined) return { name, namespace, state: 'failed', message: redact(failure.message ?? '') }
      const own = workloadsOf(name).map(summarize)
      const unready = own.flatMap((one) => (one.reason === undefined ? [] : `${one.name} ${describeReadiness(one)}`))
      if (unready.length > 0) return { name, namespace, state: 'degraded', message: unready.join(', ') }
      // Its workloads may not exist yet.
      const pending = states.find(({ state }) => state !== 'ready')
      if (pending !== undefined) return { name, namespace, state: 'degraded', message: redact(pending.message ?? '') }
      if (unread.length > 0 && !isCarrier(name))
        return { name, namespace, state: 'degraded', message: `the runner may not list ${unread.join(', ')}` }
      const ready = own.length === 0 ? 'no workloads' : `${own.length}/${own.length} workloads ready`
      return { name, namespace, state: 'healthy', message: ready }
    },
  )
  return [
    ...health.filter(({ name, state }) => !isCarrier(name) || state !== 'healthy'),
    ...(existing === undefined ? [] : await existingUnitsHealth(existing, kube)),
  ]
}

async function existingUnitsHealth(existing: ExistingEngine, kube: KubeApi): Promise<readonly ComponentHealth[]> {
  const roots = await readExisting(kube, rootObjects(existing))
  return (await listAllUnits(engineOf(existing.engine), roots, kube)).map(unitHealth)
}

/** One Kustomization, HelmRelease, Application or GitRepo of the user's own engine. */
function unitHealth([unit, ...parts]: UnitWithParts): ComponentHealth {
  const { kind, namespace, name } = unit.name
  const row = { name: `${kind.toLowerCase()}/${name}`, namespace }
  if (unit.status.paused === 'Suspended') return { ...row, state: 'degraded', message: 'suspended' }
  const { state, commit, message } = summarizeEngine(unit, parts)
  if (state === 'ready')
    return { ...row, state: 'healthy', message: commit === undefined ? 'ready' : `applied ${commit.slice(0, 7)}` }
  return { ...row, state: state === 'failed' ? 'failed' : 'degraded', message: redact(message ?? state) }
}
