import { canonical } from '../src/core/base/canonical.ts'
import { isSet, listAt, records, text, textAt, valueAt } from '../src/core/base/records.ts'
import { applySymptom, commitsIn, RETRIED_MS } from '../src/core/health/apply-error.ts'
import { keyOf, workloadQueries } from '../src/core/health/workload.ts'
import type { KubeObject } from '../src/core/model/component.ts'
import { messageField } from '../src/core/model/conditions.ts'
import { type Fault, objectKey } from '../src/core/model/rollout.ts'
import type { UnhealthyObject, UnitReader, UnitStatus } from '../src/core/model/unit.ts'
import { IN_CLUSTER, NAMESPACE, ROOT, WAITS_FOR } from './objects.ts'

export const argocdUnits: UnitReader = {
  root: { kind: 'Application', namespace: NAMESPACE, name: ROOT },
  kinds: { Application: 'argoproj.io/v1alpha1' },
  related: () => [],
  status: ({ unit }) => applicationStatus(unit),
  workloads: ({ unit }) => workloadQueries(valueAt(unit, 'status', 'resources')),
}

/** @see argoproj/argo-cd, controller/appcontroller.go (autoSync) */
function applicationStatus(application: KubeObject): UnitStatus {
  const [spec, sync] = [application['spec'], valueAt(application, 'status', 'sync')]
  const operation = valueAt(application, 'status', 'operationState')
  const [phase, result] = [textAt(operation, 'phase'), valueAt(operation, 'syncResult')]
  const differing = records(valueAt(application, 'status', 'resources')).filter((one) => one['status'] === 'OutOfSync')
  // Without automated pruning, an object that was removed from Git keeps the Application out of sync for good.
  const awaitsOnlyPruning =
    valueAt(spec, 'syncPolicy', 'automated', 'prune') !== true &&
    differing.length > 0 &&
    differing.every((one) => one['requiresPruning'] === true)
  const isOutOfSync = textAt(sync, 'status') === 'OutOfSync' && !awaitsOnlyPruning
  const isForSpec = (status: unknown): boolean => sourcesOf(status) === sourcesOf(spec)
  const hooks = isForSpec(result) ? failedHooks(operation) : []
  // Hooks are not compared, so an Application is `Synced` after a PostSync hook has failed.
  const hasFailedHook = hooks.length > 0 && revisionsOf(result).join() === revisionsOf(sync).join()
  const isSynced =
    ['Synced', 'OutOfSync'].includes(textAt(sync, 'status')) && !isOutOfSync && phase !== 'Running' && !hasFailedHook
  const hasSucceeded = phase === 'Succeeded'
  const failure =
    comparisonFailure(application) ??
    (isSynced || !isForSpec(result) ? undefined : syncFailure(application, operation)) ??
    (isForSpec(valueAt(sync, 'comparedTo')) ? conditionFailure(application, ['SyncError']) : undefined)
  const applied = [...(isSynced ? revisionsOf(sync) : []), ...(hasSucceeded ? revisionsOf(result) : [])]
  const automated = valueAt(spec, 'syncPolicy', 'automated')
  const destination = textAt(spec, 'destination', 'server') || textAt(spec, 'destination', 'name')
  const [source] = [valueAt(spec, 'source'), ...listAt(spec, 'sources')].filter(
    (one) => one !== undefined && textAt(one, 'chart') === '',
  )
  return {
    applied,
    // The history lists the syncs that succeeded, oldest first.
    commit: [...applied, ...revisionsOf(listAt(application, 'status', 'history').at(-1)), ...revisionsOf(sync)][0],
    isCurrent: (isSynced && isForSpec(valueAt(sync, 'comparedTo'))) || (hasSucceeded && isForSpec(result)),
    // A sync waits for the health of each wave before it applies the next.
    installing: phase === 'Running' && isForSpec(result) ? { commits: revisionsOf(result) } : undefined,
    failure,
    unhealthy: [...hooks, ...degradedObjects(application, revisionsOf(isSynced ? sync : result))],
    waiting: failure === undefined ? progressOf(application, isSynced) : undefined,
    needs: application.metadata.annotations?.[WAITS_FOR]?.split(','),
    paused:
      isOutOfSync && (automated === undefined || valueAt(automated, 'enabled') === false) ? 'ManualSync' : undefined,
    isRemote: ![IN_CLUSTER, 'in-cluster'].includes(destination),
    source:
      source === undefined
        ? undefined
        : { id: `${textAt(source, 'repoURL')} ${textAt(source, 'targetRevision')}`, commit: revisionsOf(sync)[0] },
  }
}

const revisionsOf = (status: unknown): readonly string[] =>
  commitsIn(valueAt(status, 'revision'), ...listAt(status, 'revisions'))

/** The fields that decide what is rendered. Argo CD drops empty values from its copies of a source. */
const SOURCE_FIELDS = [
  'repoURL',
  'path',
  'chart',
  'targetRevision',
  'helm.values',
  'helm.valuesObject',
  'helm.parameters',
  'kustomize.images',
]

function sourcesOf(holder: unknown): string {
  const several = listAt(holder, 'sources')
  const field = (source: unknown, path: string): unknown => {
    const value = valueAt(source, ...path.split('.'))
    return isSet(value) ? value : null
  }
  return canonical(
    (several.length > 0 ? several : [valueAt(holder, 'source')]).map((source) =>
      SOURCE_FIELDS.map((path) => field(source, path)),
    ),
  )
}

/** If the manifests cannot be generated, the revision is the branch's name, so only the time tells which commit it was. */
function comparisonFailure(application: KubeObject): UnitStatus['failure'] {
  const failure = conditionFailure(application, ['ComparisonError', 'InvalidSpecError'])
  return failure === undefined ? conditionFailure(application, ['UnknownError']) : { ...failure, isBeforeApply: true }
}

/** `SyncError` alone reports a sync that never starts, such as one that would delete every object. */
function conditionFailure(application: KubeObject, types: readonly string[]): UnitStatus['failure'] {
  const error = records(valueAt(application, 'status', 'conditions')).find(({ type }) => types.includes(text(type)))
  if (error === undefined) return undefined
  return {
    commits: revisionsOf(valueAt(application, 'status', 'sync')),
    symptom: applySymptom(keyOf(application), text(error['message']), { reason: text(error['type']) }),
    since: text(error['lastTransitionTime']) || undefined,
  }
}

/** A failing sync stays `Running` while it retries. */
function syncFailure(application: KubeObject, operation: unknown): UnitStatus['failure'] {
  const result = valueAt(operation, 'syncResult')
  const resources = records(valueAt(result, 'resources'))
  const rejected = resources.find((one) => one['status'] === 'SyncFailed')
  const isRetrying =
    textAt(operation, 'phase') === 'Running' &&
    (rejected !== undefined || /Retrying attempt/.test(textAt(operation, 'message')))
  if (!isRetrying && !FAILED_PHASES.includes(textAt(operation, 'phase'))) return undefined
  const commits = revisionsOf(result)
  const [hook] = rejected === undefined ? failedHooks(operation) : []
  if (hook !== undefined) {
    const { object, reason, message, graceMs } = hook
    return { commits, symptom: { object, reason, message, graceMs } }
  }
  // An object that degrades while its wave is awaited gets the phase of a failed hook.
  const failed = rejected ?? resources.find(hasFailedPhase)
  const message = text(failed?.['message']) || textAt(operation, 'message')
  const object = failed === undefined ? keyOf(application) : resourceKey(failed)
  return { commits, symptom: applySymptom(object, message, { reason: 'SyncFailed' }) }
}

const FAILED_PHASES = ['Failed', 'Error']

const hasFailedPhase = (resource: unknown): boolean => FAILED_PHASES.includes(textAt(resource, 'hookPhase'))

const resourceKey = (resource: unknown): string =>
  objectKey({
    kind: textAt(resource, 'kind'),
    namespace: textAt(resource, 'namespace'),
    name: textAt(resource, 'name'),
  })

/** The hooks that failed in the last sync, which stays on record until the next one. */
function failedHooks(operation: unknown): readonly UnhealthyObject[] {
  const [phase, result] = [textAt(operation, 'phase'), valueAt(operation, 'syncResult')]
  if (phase === 'Succeeded') return []
  return records(valueAt(result, 'resources'))
    .filter((one) => text(one['hookType']) !== '' && hasFailedPhase(one))
    .map((one) => ({
      object: resourceKey(one),
      reason: 'HookFailed',
      ...messageField(text(one['message'])),
      graceMs: phase === 'Running' ? RETRIED_MS : 0,
      verdict: 'failed',
      commits: revisionsOf(result),
      isHook: true,
    }))
}

/**
 * Since Argo CD 3, an Application lists the health of its objects only with `controller.resource.health.persist`. An object
 * may be degraded for a moment, as an autoscaler is until its pods have metrics.
 * @see argoproj/argo-cd, controller/health.go (setApplicationHealth)
 */
function degradedObjects(application: KubeObject, commits: readonly string[]): readonly UnhealthyObject[] {
  const status = application['status']
  const isDegraded = (holder: unknown): boolean => textAt(holder, 'health', 'status') === 'Degraded'
  if (!isDegraded(status)) return []
  const named = listAt(status, 'resources').filter(isDegraded)
  return (named.length > 0 ? named : [status]).map((holder) => ({
    object: holder === status ? keyOf(application) : resourceKey(holder),
    reason: 'Degraded',
    ...messageField(textAt(holder, 'health', 'message')),
    graceMs: RETRIED_MS,
    verdict: 'failed',
    commits,
    since: textAt(status, 'health', 'lastTransitionTime') || undefined,
  }))
}

function progressOf(application: KubeObject, isSynced: boolean): Fault | undefined {
  const [object, status] = [keyOf(application), application['status']]
  if (textAt(status, 'operationState', 'phase') === 'Running')
    return { object, reason: 'Syncing', ...messageField(textAt(status, 'operationState', 'message')) }
  if (!isSynced)
    return { object, reason: textAt(status, 'sync', 'status') === 'OutOfSync' ? 'OutOfSync' : 'NotCompared' }
  const health = textAt(status, 'health', 'status')
  // Nothing is under way for a suspended CronJob or a paused Deployment.
  if (['Healthy', 'Suspended', 'Degraded'].includes(health)) return undefined
  const reason = health === 'Missing' ? health : 'Progressing'
  return { object, reason, ...messageField(textAt(status, 'health', 'message')) }
}
