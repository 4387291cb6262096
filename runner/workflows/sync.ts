import { engineOf } from '../../src/blueprint/engines.ts'
import { instantAt } from '../../src/core/base/instant.ts'
import { Problem } from '../../src/core/base/problem.ts'
import { NO_MEMORY, type WatchMemory } from '../../src/core/health/judgement/watch-memory.ts'
import type { EngineFetch, FetchRequest } from '../../src/core/model/gitops-engine.ts'
import {
  type Fault,
  objectKey,
  type ObjectName,
  type RolloutResult,
  type RolloutScope,
} from '../../src/core/model/rollout.ts'
import type { EngineName } from '../../src/core/spec/cluster-spec.ts'
import { SOPS_OPERATOR_KIND } from '../../src/core/gitops/sops-operator.ts'
import { isSuspended } from '../../src/core/health/sops-secret.ts'
import { monotonicNow } from '../../src/ports/clock.ts'
import type { KubeApi } from '../clients/kube-api.ts'
import { pending, waitFor } from '../clients/wait-for.ts'
import { existingFetchRequests } from '../cluster/gitops/existing-engine.ts'
import { readRecord } from '../cluster/gitops/record.ts'
import { requestReconcile, sendFetchRequests } from '../cluster/gitops/request-reconcile.ts'
import { type ListedUnit, listUnits } from '../cluster/rollout/list-units.ts'
import { readUnit, watchRollouts } from '../cluster/rollout/observe.ts'
import { type ClusterReader, listingReader } from '../cluster/rollout/reader.ts'
import type { ClusterLan } from '../lan/lan.ts'

const POLL_INTERVAL_MS = 2_000

export interface SyncResult extends RolloutResult {
  /** The commit that the engine has fetched. */
  readonly commit?: string | undefined
}

/** A request that the engine has yet to act on. */
export interface RequestedSync {
  readonly engine: EngineName
  readonly root: ObjectName
  readonly requests: readonly FetchRequest[]
  readonly stamp: string
}

/**
 * Makes the GitOps engine fetch the repository and reconcile now.
 * @throws Problem `gitops.not-installed`
 */
export async function requestSync(lan: ClusterLan, signal: AbortSignal): Promise<RequestedSync> {
  const { clock, engine, spec } = lan
  const kube = await lan.kube()
  const { existing } = spec.gitops
  const stamp = String(clock.now())
  if (existing !== undefined) {
    const requests = existingFetchRequests(spec, existing, stamp)
    await sendFetchRequests(requests, lan, kube, signal)
    const root = { kind: engineOf(existing.engine).units.root.kind, namespace: existing.namespace, name: existing.name }
    return { engine: existing.engine, root, requests, stamp }
  }
  if (engine.name === 'none' || (await readRecord(kube)).get('engine.pointed') === undefined)
    throw new Problem({
      code: 'gitops.not-installed',
      what: `${spec.name} has no GitOps engine that follows the repository`,
      remedy:
        engine.name === 'none' ? 'Set `gitops.engine` and apply it.' : `Finish the cluster: slipway apply ${spec.name}`,
      retry: 'never',
    })
  await requestReconcile(lan, kube, stamp, signal)
  return { engine: engine.name, root: engine.units.root, requests: engine.requestFetch(spec, stamp), stamp }
}

/** Judges everything that the engine applies as a rollout of the fetched commit, without the settling time. */
export async function awaitSync(
  lan: ClusterLan,
  sync: RequestedSync,
  waitMs: number,
  signal: AbortSignal,
): Promise<SyncResult> {
  const { clock } = lan
  const kube = await lan.kube()
  const only = (state: SyncResult['state'], reason: string, message?: string): SyncResult => {
    const fault: Fault = { object: objectKey(sync.root), reason, message }
    return { state, faults: [fault], workloads: [] }
  }
  let last = only('watching', 'NotFetched')
  let isFetched = false
  let memory: WatchMemory = NO_MEMORY
  const orElse = (): SyncResult => ({ ...last, state: 'unknown', cause: 'timeout' })
  return await waitFor(clock, { signal, withinMs: waitMs, intervalMs: POLL_INTERVAL_MS, orElse }, async () => {
    const fetch: EngineFetch = isFetched ? { state: 'fetched' } : await readFetch(kube, sync)
    if (fetch.state === 'failed') return only('failed', 'FetchFailed', fetch.message)
    isFetched = fetch.state === 'fetched'
    const reader = listingReader(kube)
    const { units } = engineOf(sync.engine)
    const root = await readUnit(units, sync.root, reader)
    if (root === undefined) return only('unknown', 'NotFound')
    const { source, paused } = units.status(root)
    if (paused === 'Suspended') return only('not-applied', paused)
    const commit = source?.commit
    if (!isFetched || commit === undefined) return pending(`waiting for ${sync.engine} to fetch`)

    const all = await listUnits(sync.engine, reader)
    // No failure is excused as older than the commit: the user asks about the cluster as it is.
    const rollout = { commit, since: instantAt(0), scope: await wholeScope(sync.engine, all, source?.id, reader) }
    // The units are listed again each time, so none is known to be past its parent.
    const memories = new Map([[commit, { ...memory, applied: NO_MEMORY.applied }]])
    const isAncestor = async (_: string, other: string): Promise<boolean> => other === commit
    const judged = (
      await watchRollouts([rollout], {
        reader,
        isAncestor,
        memories,
        now: clock.now(),
        monotonicNow: monotonicNow(clock),
        settlingMs: 0,
      })
    ).get(commit)
    memory = judged?.memory ?? memory
    last = { ...(judged?.result ?? last), commit }
    const faults = suspendedBefore(commit, all)
    if (last.state === 'healthy' && faults.length > 0) return { ...last, state: 'not-applied', faults }
    return last.state === 'watching' ? pending(`waiting for ${sync.engine}`) : last
  })
}

async function readFetch(kube: KubeApi, { engine, requests, stamp }: RequestedSync): Promise<EngineFetch> {
  const objects = await Promise.all(requests.map(({ target }) => kube.get(target)))
  return engineOf(engine).readFetch(
    objects.filter((object) => object !== undefined),
    stamp,
  )
}

/** Which of them the commit changes is unknown here, so each counts unless it says that it has applied the commit. */
function suspendedBefore(commit: string, all: readonly ListedUnit[]): readonly Fault[] {
  return all
    .filter(({ status }) => status.paused === 'Suspended' && !status.applied.includes(commit))
    .map(({ name }) => ({ object: objectKey(name), reason: 'Suspended' }))
}

/** Every unit that is not suspended, with all its workloads, and every SopsSecret. */
async function wholeScope(
  engine: EngineName,
  all: readonly ListedUnit[],
  source: string | undefined,
  reader: ClusterReader,
): Promise<RolloutScope> {
  const units = all
    .filter(({ status }) => status.paused !== 'Suspended')
    .map(({ name, status }) => ({ ...name, followsGit: status.source?.id === source, opaque: true }))
  const secrets = (await reader.find(SOPS_OPERATOR_KIND)).filter((one) => !isSuspended(one))
  const objects = secrets.map(({ kind, metadata: { namespace = '', name } }) => ({ kind, namespace, name, unit: 0 }))
  return { engine, units, objects }
}
