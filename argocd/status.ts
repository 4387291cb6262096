import type { KubeObject } from '../src/core/model/component.ts'
import { conditionOf, isRecord, messageField, shortMessage, statusOf, text } from '../src/core/model/conditions.ts'
import type { EngineFetch, DecryptionStatus } from '../src/core/model/gitops-engine.ts'
import type { EngineStatus } from '../src/core/model/facts.ts'
import { SOPS_OPERATOR_KIND } from '../src/core/sops-operator.ts'
import type { ClusterSpec } from '../src/core/spec/cluster-spec.ts'
import { REFRESH, WAITS_FOR } from './objects.ts'

/** Conditions by which the application controller says that something is wrong. */
const ERRORS = ['ComparisonError', 'InvalidSpecError', 'SyncError', 'UnknownError'] as const

const COMMIT = /^[0-9a-f]{40}$/

/**
 * Reads Applications as the application controller writes them. The root is in order once it has applied the others,
 * whatever becomes of them. One fails and is tried again for as long as something that it waits for is not healthy.
 */
export function readArgocdStatus(objects: readonly KubeObject[], components: readonly KubeObject[] = []): EngineStatus {
  const root = objects.find((object) => object.kind === 'Application')
  if (root === undefined) return { state: 'unknown' }
  const own = statusOfApplication(root)
  if (own.state === 'failed') return own
  const unhealthy = new Set(components.filter((each) => !isHealthy(each)).map(({ metadata }) => metadata.name))
  const waits = ({ metadata }: KubeObject): boolean =>
    text(metadata.annotations?.[WAITS_FOR])
      .split(',')
      .some((name) => unhealthy.has(name))
  const failed = components
    .filter((component) => !waits(component))
    .map((component) => ({ name: component.metadata.name, ...statusOfApplication(component) }))
    .find(({ state }) => state === 'failed')
  if (failed === undefined) return own
  const seen = own.commit === undefined ? {} : { commit: own.commit }
  return { state: 'failed', ...seen, message: shortMessage(`Application ${failed.name}: ${failed.message ?? ''}`) }
}

const isHealthy = (application: KubeObject): boolean => record(statusOf(application)['health'])['status'] === 'Healthy'

/** A sync that keeps failing stays `Running` while it retries: its message tells. */
function statusOfApplication(application: KubeObject): EngineStatus {
  const status = statusOf(application)
  const sync = record(status['sync'])
  const revision = text(sync['revision'])
  const last = record(status['operationState'])
  // After a revert nothing is left to sync, and the sync that failed at the commit before it stays the last one.
  const isPast =
    text(sync['status']) === 'Synced' &&
    text(last['phase']) !== 'Running' &&
    record(last['syncResult'])['revision'] !== revision
  const operation = isPast ? {} : last
  const seen = COMMIT.test(revision) ? { commit: revision } : {}
  const error = errorOf(application)
  if (error !== undefined) return { state: 'failed', ...seen, message: error }
  const message = text(operation['message'])
  const failing =
    ['Failed', 'Error'].includes(text(operation['phase'])) ||
    (text(operation['phase']) === 'Running' && /failed|error/i.test(message))
  const health = record(status['health'])
  if (!failing && text(health['status']) === 'Degraded')
    return { state: 'failed', ...seen, message: shortMessage(`Degraded: ${text(health['message'])}`) }
  if (failing) return { state: 'failed', ...seen, message: shortMessage(message) }
  if (text(sync['status']) === 'Synced' && text(health['status']) === 'Healthy') return { state: 'ready', ...seen }
  return { state: 'progressing', ...seen, ...messageField(text(health['message']) || message) }
}

function errorOf(application: KubeObject): string | undefined {
  for (const type of ERRORS) {
    const condition = conditionOf(application, type)
    if (condition !== undefined) return shortMessage(`${type}: ${condition.message}`)
  }
  return undefined
}

/**
 * Each Application comes to a commit by itself, and until then the cluster has the sealed files of the one before. A file that
 * differs for good, because something else writes to it too, counts as brought when the sync of that commit has succeeded.
 */
export function readArgocdOpened(application: KubeObject, { gitops }: ClusterSpec): DecryptionStatus | undefined {
  const status = statusOf(application)
  const resources: readonly unknown[] = Array.isArray(status['resources']) ? status['resources'] : []
  const sealed = resources.map(record).filter(({ kind }) => kind === SOPS_OPERATOR_KIND.kind)
  const { repoURL, targetRevision = 'HEAD' } = record(record(application['spec'])['source'])
  const { sshUrl, branch } = gitops.repository
  if (sealed.length === 0 || repoURL !== sshUrl || ![branch, 'HEAD'].includes(text(targetRevision))) return undefined
  const message = errorOf(application)
  if (message !== undefined) return { decrypted: false, message }
  const commit = text(record(status['sync'])['revision'])
  if (!COMMIT.test(commit)) return { decrypted: false }
  const operation = record(status['operationState'])
  const isSynced = operation['phase'] === 'Succeeded' && record(operation['syncResult'])['revision'] === commit
  return { decrypted: isSynced || sealed.every((each) => each['status'] === 'Synced'), commit }
}

/**
 * The controller takes the annotation off together with what a comparison found that had seen it at its beginning; one
 * that was under way before leaves it.
 */
export function readArgocdFetch(objects: readonly KubeObject[]): EngineFetch {
  const application = objects.find((object) => object.kind === 'Application')
  if (application === undefined || application.metadata.annotations?.[REFRESH] !== undefined)
    return { state: 'waiting' }
  const error = errorOf(application)
  if (error !== undefined) return { state: 'failed', message: error }
  const { status, revision } = record(statusOf(application)['sync'])
  return ['Synced', 'OutOfSync'].includes(text(status)) && COMMIT.test(text(revision))
    ? { state: 'fetched' }
    : { state: 'waiting' }
}

function record(value: unknown): Readonly<Record<string, unknown>> {
  return isRecord(value) ? value : {}
}
