import { text } from '../src/core/base/records.ts'
import type { KubeObject } from '../src/core/model/component.ts'
import { conditionOf, shortMessage, statusOf } from '../src/core/model/conditions.ts'
import type { EngineFetch } from '../src/core/model/gitops-engine.ts'
import type { EngineStatus } from '../src/core/model/facts.ts'
import { POLLED_BEFORE } from './objects.ts'

/** True if Fleet has fetched the newest commit and its job is current. */
export function isFetched(repo: KubeObject): boolean {
  const status = statusOf(repo)
  return wasPolled(repo) && text(status['gitJobStatus']) === 'Current' && status['pollingCommit'] === status['commit']
}

/** True if Fleet has polled since the last fetch request. */
function wasPolled(repo: KubeObject): boolean {
  const { generation, annotations } = repo.metadata as KubeObject['metadata'] & { readonly generation?: number }
  const status = statusOf(repo)
  return (
    (generation === undefined || status['observedGeneration'] === generation) &&
    text(status['lastPollingTriggered']) !== annotations?.[POLLED_BEFORE]
  )
}

/**
 * The job that clones the repository and creates bundles is not retried. Its failure, even from a brief Git server
 * outage, persists until the next commit or fetch request. Polling and applying bundles are retried.
 * @see rancher/fleet, internal/cmd/controller/gitops/reconciler/gitjob.go (BackoffLimit)
 */
export function keepsFleetFailure({ object = '', reason = '' }: EngineStatus): boolean {
  return object.startsWith('GitRepo ') && !['GitPollingFailed', 'NotAccepted', 'ErrApplied'].includes(reason)
}

/** A later request from another client postpones ours. Its fetch is newer, so it counts. */
export function readFleetFetch(objects: readonly KubeObject[]): EngineFetch {
  const repo = objects.find((object) => object.kind === 'GitRepo')
  if (repo === undefined || !wasPolled(repo)) return { state: 'waiting' }
  const polling = conditionOf(repo, 'GitPolling')
  if (polling?.status === 'False') return { state: 'failed', message: shortMessage(`GitPolling: ${polling.message}`) }
  if (text(statusOf(repo)['gitJobStatus']) === 'Failed')
    return { state: 'failed', message: shortMessage(conditionOf(repo, 'Stalled')?.message ?? 'the Git job failed') }
  return polling?.status === 'True' && isFetched(repo) ? { state: 'fetched' } : { state: 'waiting' }
}
