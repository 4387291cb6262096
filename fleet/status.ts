import type { KubeObject } from '../src/core/model/component.ts'
import { conditionOf, isRecord, messageField, shortMessage, statusOf, text } from '../src/core/model/conditions.ts'
import type { EngineFetch } from '../src/core/model/gitops-engine.ts'
import type { EngineStatus } from '../src/core/model/facts.ts'
import { POLLED_BEFORE } from './objects.ts'

/**
 * Reads a GitRepo as Fleet's controllers write it, and its bundles as they are on the cluster, where those are given: the
 * GitRepo counts them too, some seconds late. It is in order once the server was polled for the last request, and each bundle of
 * that commit has been applied, whatever becomes of it: one may wait for a Secret that only a later commit brings.
 */
export function readFleetStatus(objects: readonly KubeObject[], deployments: readonly KubeObject[] = []): EngineStatus {
  const repo = objects.find((object) => object.kind === 'GitRepo')
  if (repo === undefined) return { state: 'unknown' }
  const status = statusOf(repo)
  const commit = text(status['commit'])
  const seen = /^[0-9a-f]{40}$/.test(commit) ? { commit } : {}
  for (const [type, bad] of [
    ['GitPolling', 'False'],
    ['Accepted', 'False'],
    ['Stalled', 'True'],
  ] as const) {
    const condition = conditionOf(repo, type)
    if (condition?.status === bad)
      return { state: 'failed', ...seen, message: shortMessage(`${type}: ${condition.message}`) }
  }
  const summary = isRecord(status['summary']) ? status['summary'] : {}
  const ready = conditionOf(repo, 'Ready')
  const failure = failureOf(summary, ready?.message)
  if (failure !== undefined) return { state: 'failed', ...seen, message: shortMessage(failure) }
  const spec = isRecord(repo['spec']) ? repo['spec'] : {}
  const bundles = Array.isArray(spec['bundles']) ? spec['bundles'].length : 0
  // Its job ends before the bundles that it has made are on the cluster.
  const applied =
    Number(summary['desiredReady'] ?? 0) >= bundles &&
    Number(summary['waitApplied'] ?? 0) === 0 &&
    deployments.every((each) => isOf(commit, each) && (isApplied(each) || waitsInVain(each, deployments)))
  if (isFetched(repo) && applied && seen.commit !== undefined) return { state: 'ready', ...seen }
  return { state: 'progressing', ...seen, ...messageField(ready?.message) }
}

/** Whether the newest commit is known and has its job. */
function isFetched(repo: KubeObject): boolean {
  const status = statusOf(repo)
  return wasPolled(repo) && text(status['gitJobStatus']) === 'Current' && status['pollingCommit'] === status['commit']
}

/** Whether the server was polled since that was asked for. */
function wasPolled(repo: KubeObject): boolean {
  const { generation, annotations } = repo.metadata as KubeObject['metadata'] & { readonly generation?: number }
  const status = statusOf(repo)
  return (
    (generation === undefined || status['observedGeneration'] === generation) &&
    text(status['lastPollingTriggered']) !== annotations?.[POLLED_BEFORE]
  )
}

function isOf(commit: string, { metadata }: KubeObject): boolean {
  return metadata.labels?.['fleet.cattle.io/commit'] === commit
}

function isApplied(deployment: KubeObject): boolean {
  const spec = isRecord(deployment['spec']) ? deployment['spec'] : {}
  return spec['deploymentID'] !== undefined && statusOf(deployment)['appliedDeploymentID'] === spec['deploymentID']
}

/** Whether what it waits for has not become ready. Otherwise it is only late: the agent looks again after a while. */
function waitsInVain(deployment: KubeObject, all: readonly KubeObject[]): boolean {
  const deployed = conditionOf(deployment, 'Deployed')
  if (deployed?.status !== 'False' || !WAITS_FOR_OTHERS.test(deployed.message)) return false
  const names = /\[(.*)\]/.exec(deployed.message)?.[1]?.split(' ') ?? []
  return all.some(
    (other) => names.includes(other.metadata.name) && !(isApplied(other) && statusOf(other)['ready'] === true),
  )
}

/**
 * What a bundle says that could not be applied. One that waits for others is counted among these, in words of its own; of
 * all that are not ready Fleet lists the first ten.
 * @see rancher/fleet, internal/cmd/agent/deployer/deployer.go (checkDependency)
 */
function failureOf(summary: Readonly<Record<string, unknown>>, message?: string): string | undefined {
  if (Number(summary['errApplied'] ?? 0) === 0) return undefined
  const listed: readonly unknown[] = Array.isArray(summary['nonReadyResources']) ? summary['nonReadyResources'] : []
  const unapplied = listed.filter(isRecord).filter(({ bundleState }) => bundleState === 'ErrApplied')
  if (unapplied.length === 0) return message ?? 'a bundle could not be applied'
  const failed = unapplied.find((bundle) => !WAITS_FOR_OTHERS.test(text(bundle['message'])))
  return failed && `${text(failed['name'])}: ${text(failed['message'])}`
}

const WAITS_FOR_OTHERS = /^(?:dependent bundle\(s\) are not ready|list bundledeployments: no bundles matching)/

/**
 * The job that clones and makes the bundles has one try: its failure, of a forge that was away for a moment as well, stands
 * until there is another commit or request. The server is polled again and again, and so are bundles applied.
 * @see rancher/fleet, internal/cmd/controller/gitops/reconciler/gitjob.go (BackoffLimit)
 */
export function keepsFleetFailure({ message = '' }: EngineStatus): boolean {
  return message.startsWith('Stalled: ')
}

/** Whoever asks again in between puts ours off, and that fetch is newer. */
export function readFleetFetch(objects: readonly KubeObject[]): EngineFetch {
  const repo = objects.find((object) => object.kind === 'GitRepo')
  if (repo === undefined || !wasPolled(repo)) return { state: 'waiting' }
  const polling = conditionOf(repo, 'GitPolling')
  if (polling?.status === 'False') return { state: 'failed', message: shortMessage(`GitPolling: ${polling.message}`) }
  if (text(statusOf(repo)['gitJobStatus']) === 'Failed')
    return { state: 'failed', message: shortMessage(conditionOf(repo, 'Stalled')?.message ?? 'the Git job failed') }
  return polling?.status === 'True' && isFetched(repo) ? { state: 'fetched' } : { state: 'waiting' }
}
