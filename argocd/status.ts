import { isRecord, text } from '../src/core/base/records.ts'
import type { KubeObject } from '../src/core/model/component.ts'
import { conditionOf, shortMessage, statusOf } from '../src/core/model/conditions.ts'
import type { EngineFetch, DecryptionStatus } from '../src/core/model/gitops-engine.ts'
import { SOPS_OPERATOR_KIND } from '../src/core/gitops/sops-operator.ts'
import type { ClusterSpec } from '../src/core/spec/cluster-spec.ts'
import { REFRESH } from './objects.ts'

/** The application controller's error conditions. */
const ERRORS = ['ComparisonError', 'InvalidSpecError', 'SyncError', 'UnknownError'] as const

const COMMIT = /^[0-9a-f]{40}$/

function errorOf(application: KubeObject): string | undefined {
  for (const type of ERRORS) {
    const condition = conditionOf(application, type)
    if (condition !== undefined) return shortMessage(`${type}: ${condition.message}`)
  }
  return undefined
}

/**
 * Each Application reaches a commit independently, and until then the cluster has the previous encrypted files. A file
 * that is permanently out of sync, because something else modifies it, counts as delivered once the commit's sync has
 * succeeded.
 */
export function readArgocdDecryption(application: KubeObject, { gitops }: ClusterSpec): DecryptionStatus | undefined {
  const status = statusOf(application)
  const resources: readonly unknown[] = Array.isArray(status['resources']) ? status['resources'] : []
  // An object whose file is gone stays out of sync in an Application that does not prune, and no sync starts for it.
  const sopsSecrets = resources
    .map(record)
    .filter(({ kind, requiresPruning }) => kind === SOPS_OPERATOR_KIND.kind && requiresPruning !== true)
  const { repoURL, targetRevision = 'HEAD' } = record(record(application['spec'])['source'])
  const { sshUrl, branch } = gitops.repository
  if (sopsSecrets.length === 0 || repoURL !== sshUrl || ![branch, 'HEAD'].includes(text(targetRevision)))
    return undefined
  const message = errorOf(application)
  if (message !== undefined) return { decrypted: false, message }
  const commit = text(record(status['sync'])['revision'])
  if (!COMMIT.test(commit)) return { decrypted: false }
  const operation = record(status['operationState'])
  const isSynced = operation['phase'] === 'Succeeded' && record(operation['syncResult'])['revision'] === commit
  return { decrypted: isSynced || sopsSecrets.every((item) => item['status'] === 'Synced'), commit }
}

/**
 * The controller removes the annotation when it stores the result of a comparison that started after the request. A
 * comparison that was already running leaves it in place.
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
