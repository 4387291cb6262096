import { MINUTE_MS } from '../src/core/base/duration.ts'
import { records, textAt, valueAt } from '../src/core/base/records.ts'
import { applySymptom, commitsIn, reasonCode, RETRIED_MS } from '../src/core/health/apply-error.ts'
import { isObserved, keyOf, WORKLOAD_KINDS } from '../src/core/health/workload.ts'
import type { KubeObject } from '../src/core/model/component.ts'
import { type Condition, shortMessage } from '../src/core/model/conditions.ts'
import { type Fault, objectKey, type Symptom } from '../src/core/model/rollout.ts'
import type { ObservedUnit, UnhealthyObject, UnitReader, UnitStatus } from '../src/core/model/unit.ts'
import { currentCondition, isInProgress } from './conditions.ts'
import { unhealthyObjectsIn } from './health-check.ts'
import { NAMESPACE, SYNC } from './objects.ts'
import { chartFailure, fetchFailure, installedSource, sourcesOf } from './sources.ts'

/** The timeout of a chart's installation. A dependency may take that long. */
const DEPENDENCY_MS = 10 * MINUTE_MS

const WAITING_REASONS = ['DependencyNotReady', 'Progressing', 'ProgressingWithRetry']

export const fluxUnits: UnitReader = {
  root: { kind: 'Kustomization', namespace: NAMESPACE, name: SYNC },
  kinds: { Kustomization: 'kustomize.toolkit.fluxcd.io/v1', HelmRelease: 'helm.toolkit.fluxcd.io/v2' },
  related: sourcesOf,
  status(observed) {
    const { unit } = observed
    const status = unit.kind === 'HelmRelease' ? releaseStatus(observed) : kustomizationStatus(observed)
    const fetching = unit.kind === 'HelmRelease' ? [] : observed.related
    return {
      ...status,
      waiting: status.failure === undefined ? [...fetching, unit].map(progressOf).find(Boolean) : undefined,
      isRemote: valueAt(unit, 'spec', 'kubeConfig') !== undefined,
    }
  },
  workloads({ unit: { apiVersion, metadata } }) {
    const [group] = apiVersion.split('/')
    const labels = { [`${group}/name`]: metadata.name, [`${group}/namespace`]: metadata.namespace ?? '' }
    return WORKLOAD_KINDS.map((kind) => ({ apiVersion: 'apps/v1', kind, labels }))
  },
}

const isSuspended = (object: KubeObject): boolean => valueAt(object, 'spec', 'suspend') === true

/** What the controller last said of an object that is not ready. */
function progressOf(object: KubeObject): Fault | undefined {
  const ready = currentCondition(object, 'Ready')
  if (ready?.status === 'True' && isObserved(object)) return undefined
  if (ready === undefined || ready.status === 'True') return { object: keyOf(object), reason: 'NotReconciled' }
  return { object: keyOf(object), reason: reasonCode(ready.reason), message: shortMessage(ready.message) }
}

/**
 * `lastAppliedRevision` moves only after the health checks of every object have passed, so one broken app would hold back the
 * result of all others. A revision whose health checks have started is applied too.
 * @see fluxcd/kustomize-controller, internal/controller/kustomization_controller.go (reconcile, checkHealth)
 */
function kustomizationStatus({ unit, related: [source] }: ObservedUnit): UnitStatus {
  const [ready, reconciling] = [currentCondition(unit, 'Ready'), currentCondition(unit, 'Reconciling')]
  const [attempted] = commitsIn(reconciling?.message, valueAt(unit, 'status', 'lastAttemptedRevision'))
  const attempts = attempted === undefined ? [] : [attempted]
  const isChecking =
    ready?.reason.startsWith('HealthCheck') === true ||
    reconciling?.message.startsWith('Running health checks') === true
  const awaited = awaitedDependency(unit, ready) ?? awaitedArtifact(unit, ready)
  const hasFailed =
    ready?.status === 'False' && !isChecking && awaited === undefined && !WAITING_REASONS.includes(ready.reason)
  const completed = commitsIn(valueAt(unit, 'status', 'lastAppliedRevision'))
  return {
    applied: [...completed, ...(isChecking ? attempts : [])],
    commit: completed[0],
    isCurrent: isChecking || (isObserved(unit) && ready?.status === 'True'),
    failure: hasFailed
      ? { commits: attempts, symptom: applySymptom(namedIn(ready.message) ?? keyOf(unit), ready.message, ready) }
      : undefined,
    unhealthy: ready?.reason === 'HealthCheckFailed' ? failedHealthCheck(unit, ready.message, attempts) : undefined,
    obstacle: fetchFailure(source) ?? awaited,
    paused: isSuspended(unit) || (source !== undefined && isSuspended(source)) ? 'Suspended' : undefined,
    source: source && { id: keyOf(source), commit: commitsIn(valueAt(source, 'status', 'artifact', 'revision'))[0] },
  }
}

function failedHealthCheck(unit: KubeObject, message: string, commits: readonly string[]): readonly UnhealthyObject[] {
  const named = unhealthyObjectsIn(message, commits)
  const whole = {
    object: keyOf(unit),
    reason: 'HealthCheckFailed',
    message: shortMessage(message),
    graceMs: RETRIED_MS,
  }
  return named.length > 0 ? named : [{ ...whole, verdict: 'failed', commits }]
}

/** The object that an error begins with, as in `Deployment/photos/web dry-run failed`, or whose decryption failed. */
function namedIn(message: string): string | undefined {
  const [, kind, namespace = '', name] = /^([A-Z]\w*)\/(?:([a-z0-9-]+)\/)?([\w.:@-]{1,253}) /.exec(message) ?? []
  if (kind !== undefined && name !== undefined) return objectKey({ kind, namespace, name })
  const secret = /failed to decrypt and format '([a-z0-9-]+\/[a-z0-9.-]{1,253})' Secret/.exec(message)?.[1]
  return secret && `Secret ${secret}`
}

/** @see fluxcd/helm-controller, internal/controller/helmrelease_controller.go (reconcileRelease) */
function releaseStatus({ unit: release, related }: ObservedUnit): UnitStatus {
  const ready = currentCondition(release, 'Ready')
  // After a rollback, `Ready` names the rollback and `Released` the error.
  const error = [currentCondition(release, 'Released'), ready].find(
    (one) => one?.status === 'False' && (!isInProgress(one) || lacksReferencedSource(release, one)),
  )
  // Helm records an upgrade as failed if Flux cancels its health check in favour of a newer spec.
  const hasFailed = ready?.status === 'False' && error !== undefined && ready.reason !== 'HealthCheckCanceled'
  const isFinal = ['InstallFailed', 'UpgradeFailed', 'TestFailed'].includes(error?.reason ?? '')
  const symptom = hasFailed
    ? applySymptom(keyOf(release), error.message, { ...error, graceMs: isFinal ? 0 : RETRIED_MS })
    : undefined
  // A release stays ready at its old version until the source has an artifact for the new one.
  const lacksChart = chartFailure(related)
  const isAttempted =
    valueAt(release, 'status', 'lastAttemptedGeneration') === valueAt(release, 'metadata', 'generation')
  return {
    applied: [],
    isCurrent: isObserved(release) && ready?.status === 'True' && lacksChart === undefined,
    installing: isAttempted ? { commits: [] } : undefined,
    failure: lacksChart ?? (symptom && { commits: [], symptom }),
    unhealthy: hasFailed ? unhealthyObjectsIn(error.message, []) : undefined,
    obstacle: awaitedDependency(release, ready),
    paused: isSuspended(release) ? 'Suspended' : undefined,
    installedFrom: installedSource(release, related),
    deployedAt: textAt(records(valueAt(release, 'status', 'history'))[0], 'lastDeployed') || undefined,
  }
}

/** Without `chartRef`, the missing source is the HelmChart that the controller has only just created. */
function lacksReferencedSource(release: KubeObject, { message }: Condition): boolean {
  return message.startsWith('could not get Source object') && valueAt(release, 'spec', 'chartRef') !== undefined
}

/** source-controller loses its artifacts when its pod moves. A missing path or source has the same reason, and is a failure. */
function awaitedArtifact(unit: KubeObject, ready: Condition | undefined): Symptom | undefined {
  if (ready?.reason !== 'ArtifactFailed' || /path not found|" not found|^Source '.*' not found/.test(ready.message))
    return undefined
  return { object: keyOf(unit), reason: ready.reason, message: shortMessage(ready.message), graceMs: DEPENDENCY_MS }
}

function awaitedDependency({ kind }: KubeObject, ready: Condition | undefined): Symptom | undefined {
  const name = /^dependency '([a-z0-9./-]{1,320})'/.exec(ready?.message ?? '')?.[1]
  if (ready?.reason !== 'DependencyNotReady' || name === undefined) return undefined
  return { object: `${kind} ${name}`, reason: 'DependencyNotReady', graceMs: DEPENDENCY_MS }
}
