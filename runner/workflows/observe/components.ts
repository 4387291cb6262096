import { engineOf } from '../../../src/blueprint/engines.ts'
import { describeReadiness, isCarrier, workloadSummarizer } from '../../../src/core/health/apps.ts'
import { WORKLOAD_KINDS } from '../../../src/core/health/workload.ts'
import { KUBERNETES, workloadOwners } from '../../../src/core/health/workload-owners.ts'
import type { KubeObject } from '../../../src/core/model/component.ts'
import { conditionOf, shortMessage } from '../../../src/core/model/conditions.ts'
import type { WatchedObject } from '../../../src/core/model/gitops-engine.ts'
import type { ExistingEngine } from '../../../src/core/spec/cluster-spec.ts'
import { redact } from '../../../src/secrets/redact.ts'
import { componentsOf } from '../../../templates/components/index.ts'
import type { KubeApi } from '../../clients/kube-api.ts'
import { isSuspended, syncObjects } from '../../cluster/gitops/existing-engine.ts'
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
  const read = async (refs: readonly WatchedObject[]): Promise<readonly KubeObject[]> =>
    (await Promise.all(refs.map((ref) => kube.get(ref)))).filter((object) => object !== undefined)
  const forbidden = new Set<string>()
  const [root, observed] = await Promise.all([read(engine.watched(spec)), readWorkloads(kube, forbidden)])
  const unread = WORKLOAD_KINDS.filter((kind) => forbidden.has(kind))
  const summarize = workloadSummarizer(observed, clock.now())
  const platform = platformOf({ spec, engine })
  const rootMessage = engine.readStatus(root).message
  const components = componentsOf(spec).map((one) => ({ ...one, watched: engine.watchedComponents([one]) }))
  const owners = new Map(observed.workloads.map((one) => [one, workloadOwners(one, components, platform)]))
  const workloadsOf = (name: string): readonly KubeObject[] =>
    observed.workloads.filter((one) => owners.get(one)?.includes(name))
  const { existing } = spec.gitops
  const usersOwn =
    existing === undefined ? [] : (await syncObjects(existing, kube)).map((object) => syncHealth(existing, object))
  const health = await Promise.all(
    [{ ...KUBERNETES, watched: [] }, ...components].map(
      async ({ name, namespace, watched }): Promise<ComponentHealth> => {
        const objects = await read(watched)
        if (watched.length > 0 && objects.length === 0)
          return { name, namespace, state: 'missing', message: 'the GitOps engine has not created it' }
        const { state, message = '' } = engine.readStatus(root, objects)
        if (state === 'failed' && message !== rootMessage)
          return { name, namespace, state: 'failed', message: redact(message) }
        const own = workloadsOf(name).map(summarize)
        const unready = own.flatMap((one) => (one.reason === undefined ? [] : `${one.name} ${describeReadiness(one)}`))
        if (unready.length > 0) return { name, namespace, state: 'degraded', message: unready.join(', ') }
        // Its workloads may not exist yet.
        const pending = objects
          .map((object) => conditionOf(object, 'Ready'))
          .find((one) => one && one.status !== 'True')
        if (pending !== undefined)
          return { name, namespace, state: 'degraded', message: redact(shortMessage(pending.message || 'not ready')) }
        if (unread.length > 0 && !isCarrier(name))
          return { name, namespace, state: 'degraded', message: `the runner may not list ${unread.join(', ')}` }
        const ready = own.length === 0 ? 'no workloads' : `${own.length}/${own.length} workloads ready`
        return { name, namespace, state: 'healthy', message: ready }
      },
    ),
  )
  return [...health.filter(({ name, state }) => !isCarrier(name) || state !== 'healthy'), ...usersOwn]
}

/** One Kustomization, HelmRelease, Application or GitRepo of the user's own engine. */
function syncHealth({ engine }: ExistingEngine, object: KubeObject): ComponentHealth {
  const { name, namespace = '' } = object.metadata
  const row = { name: `${object.kind.toLowerCase()}/${name}`, namespace }
  if (isSuspended(object)) return { ...row, state: 'degraded', message: 'suspended' }
  const { state, commit, message } = engineOf(engine).readStatus([object])
  if (state === 'ready')
    return { ...row, state: 'healthy', message: commit === undefined ? 'ready' : `applied ${commit.slice(0, 7)}` }
  return { ...row, state: state === 'failed' ? 'failed' : 'degraded', message: redact(message ?? state) }
}
