import { isRecord, text } from '../src/core/base/records.ts'
import type { KubeObject } from '../src/core/model/component.ts'
import { conditionOf, lacksCrdOrWebhook, messageField, shortMessage, statusOf } from '../src/core/model/conditions.ts'
import type { EngineFetch } from '../src/core/model/gitops-engine.ts'
import type { EngineStatus } from '../src/core/model/facts.ts'
import { fleetBundleName, POLLED_BEFORE } from './objects.ts'

/**
 * Derives the sync status from the GitRepo and, if given, its BundleDeployments, because the GitRepo's counts lag by
 * seconds. It is ready once Fleet has polled since the last request and applied every bundle of that commit. Bundle
 * health is ignored: a bundle may be waiting for a Secret that only a later commit adds.
 */
export function readFleetStatus(
  objects: readonly KubeObject[],
  deployments: readonly KubeObject[] = [],
  ignored: readonly string[] = [],
): EngineStatus {
  const repo = objects.find((object) => object.kind === 'GitRepo')
  if (repo === undefined) return { state: 'unknown' }
  const status = statusOf(repo)
  const commit = text(status['commit'])
  const atCommit = /^[0-9a-f]{40}$/.test(commit) ? { commit } : {}
  for (const [type, failedStatus] of [
    ['GitPolling', 'False'],
    ['Accepted', 'False'],
    ['Stalled', 'True'],
  ] as const) {
    const condition = conditionOf(repo, type)
    if (condition?.status === failedStatus)
      return { state: 'failed', ...atCommit, message: shortMessage(`${type}: ${condition.message}`) }
  }
  const summary = isRecord(status['summary']) ? status['summary'] : {}
  const ready = conditionOf(repo, 'Ready')
  const failure = failureOf(
    summary,
    ignored.map((name) => fleetBundleName({ name })),
    ready?.message,
  )
  if (failure !== undefined) return { state: failure.state, ...atCommit, message: shortMessage(failure.message) }
  const spec = isRecord(repo['spec']) ? repo['spec'] : {}
  const bundles = Array.isArray(spec['bundles']) ? spec['bundles'].length : 0
  // The Git job finishes before the bundles that it created are deployed.
  const applied =
    Number(summary['desiredReady'] ?? 0) >= bundles &&
    Number(summary['waitApplied'] ?? 0) === 0 &&
    deployments.every(
      (deployment) =>
        isFromCommit(commit, deployment) && (isApplied(deployment) || isBlockedByDependency(deployment, deployments)),
    )
  if (isFetched(repo) && applied && atCommit.commit !== undefined) return { state: 'ready', ...atCommit }
  return { state: 'progressing', ...atCommit, ...messageField(ready?.message) }
}

/** True if Fleet has fetched the newest commit and its job is current. */
function isFetched(repo: KubeObject): boolean {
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

function isFromCommit(commit: string, { metadata }: KubeObject): boolean {
  return metadata.labels?.['fleet.cattle.io/commit'] === commit
}

export function isApplied(deployment: KubeObject): boolean {
  const spec = isRecord(deployment['spec']) ? deployment['spec'] : {}
  return spec['deploymentID'] !== undefined && statusOf(deployment)['appliedDeploymentID'] === spec['deploymentID']
}

/** True if a dependency is not ready. Otherwise the deployment is only delayed until the agent's next retry. */
function isBlockedByDependency(deployment: KubeObject, all: readonly KubeObject[]): boolean {
  const deployed = conditionOf(deployment, 'Deployed')
  if (deployed?.status !== 'False' || !DEPENDENCY_ERROR.test(deployed.message)) return false
  const names = /\[(.*)\]/.exec(deployed.message)?.[1]?.split(' ') ?? []
  return all.some(
    (other) => names.includes(other.metadata.name) && !(isApplied(other) && statusOf(other)['ready'] === true),
  )
}

/**
 * The error of a bundle that could not be applied. Fleet also counts bundles that wait for a dependency as errors, so
 * those are filtered by message. It lists only the first ten bundles that are not ready.
 * @see rancher/fleet, internal/cmd/agent/deployer/deployer.go (checkDependency)
 */
function failureOf(
  summary: Readonly<Record<string, unknown>>,
  ignored: readonly string[],
  message?: string,
): { readonly state: 'failed' | 'progressing'; readonly message: string } | undefined {
  if (Number(summary['errApplied'] ?? 0) === 0) return undefined
  const listed: readonly unknown[] = Array.isArray(summary['nonReadyResources']) ? summary['nonReadyResources'] : []
  const bundles = listed.filter(isRecord)
  const unapplied = bundles.filter(({ bundleState }) => bundleState === 'ErrApplied')
  if (unapplied.length === 0) return { state: 'failed', message: message ?? 'a bundle could not be applied' }
  const failures = unapplied.filter(
    (bundle) => !ignored.includes(text(bundle['name'])) && !DEPENDENCY_ERROR.test(text(bundle['message'])),
  )
  // `apps` cannot depend on the components, because it holds their Secrets, so Fleet retries it until they are there.
  const isInstalling = bundles.some(({ name, bundleState }) => name !== APPS && bundleState !== 'Modified')
  // For a component, a bundle that waits for a dependency does not count: it may be waiting for that component.
  const isProgressing = bundles.some(
    ({ name, bundleState }) => name !== APPS && bundleState !== 'Modified' && bundleState !== 'ErrApplied',
  )
  const early = failures.filter(
    (one) => (one['name'] === APPS ? isInstalling : isProgressing) && lacksCrdOrWebhook(text(one['message'])),
  )
  const failed = failures.find((one) => !early.includes(one)) ?? early[0]
  if (failed === undefined) return undefined
  const state = early.includes(failed) ? 'progressing' : 'failed'
  return { state, message: `${text(failed['name'])}: ${text(failed['message'])}` }
}

const APPS = fleetBundleName({ name: 'apps' })

export const DEPENDENCY_ERROR = /^(?:dependent bundle\(s\) are not ready|list bundledeployments: no bundles matching)/

/**
 * The job that clones the repository and creates bundles is not retried. Its failure, even from a brief Git server
 * outage, persists until the next commit or fetch request. Polling and applying bundles are retried.
 * @see rancher/fleet, internal/cmd/controller/gitops/reconciler/gitjob.go (BackoffLimit)
 */
export function keepsFleetFailure({ message = '' }: EngineStatus): boolean {
  return message.startsWith('Stalled: ')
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
