import { textAt, valueAt } from '../src/core/base/records.ts'
import { reasonCode, RETRIED_MS } from '../src/core/health/apply-error.ts'
import { isObserved, keyOf } from '../src/core/health/workload.ts'
import type { KubeObject } from '../src/core/model/component.ts'
import { shortMessage } from '../src/core/model/conditions.ts'
import type { Symptom } from '../src/core/model/rollout.ts'
import type { ObjectQuery, UnitStatus } from '../src/core/model/unit.ts'
import { currentCondition, isInProgress } from './conditions.ts'

const API_VERSION = 'source.toolkit.fluxcd.io/v1'
const CHART_SOURCES = ['GitRepository', 'HelmRepository', 'OCIRepository', 'HelmChart']

/** A Kustomization's GitRepository, or the sources of a HelmRelease's chart, each before the one that reads it. */
export function sourcesOf(unit: KubeObject): readonly ObjectQuery[] {
  const referenceAt = (...path: readonly string[]): ObjectQuery => ({
    apiVersion: API_VERSION,
    kind: textAt(unit, 'spec', ...path, 'kind'),
    namespace: textAt(unit, 'spec', ...path, 'namespace') || unit.metadata.namespace,
    name: textAt(unit, 'spec', ...path, 'name'),
  })
  if (unit.kind !== 'HelmRelease') return [referenceAt('sourceRef')].filter(({ kind }) => kind === 'GitRepository')
  const [namespace, name = ''] = textAt(unit, 'status', 'helmChart').split('/')
  const sources =
    valueAt(unit, 'spec', 'chartRef') === undefined
      ? [referenceAt('chart', 'spec', 'sourceRef'), { apiVersion: API_VERSION, kind: 'HelmChart', namespace, name }]
      : [referenceAt('chartRef')]
  return sources
    .filter((one) => CHART_SOURCES.includes(one.kind) && one.name !== '')
    .map((one) => ({ ...one, optional: true }))
}

/** The error of a source. `Ready` is unknown while the controller retries, but `FetchFailed` stays. */
export function fetchFailure(source: KubeObject | undefined): Symptom | undefined {
  if (source === undefined) return undefined
  const [ready, fetch] = [currentCondition(source, 'Ready'), currentCondition(source, 'FetchFailed')]
  const error = ready?.status === 'False' && !isInProgress(ready) ? ready : fetch?.status === 'True' ? fetch : undefined
  if (error === undefined) return undefined
  return {
    object: keyOf(source),
    reason: reasonCode(error.reason),
    message: shortMessage(error.message),
    graceMs: RETRIED_MS,
  }
}

/**
 * The error of a source that has no artifact for its present spec. A source that has one keeps serving it while its server is
 * down, so the release is not affected.
 * @see fluxcd/helm-controller, internal/controller/helmrelease_controller.go (isReady)
 */
export function chartFailure(sources: readonly KubeObject[]): UnitStatus['failure'] {
  for (const source of sources) {
    const isServing =
      isObserved(source) &&
      valueAt(source, 'status', 'artifact') !== undefined &&
      currentCondition(source, 'Stalled')?.status !== 'True'
    const symptom = isServing ? undefined : fetchFailure(source)
    if (symptom !== undefined) return { commits: [], symptom, since: currentCondition(source, 'Ready')?.since }
  }
  return undefined
}

/** The OCIRepository whose present artifact is the chart that a release runs. */
export function installedSource(release: KubeObject, sources: readonly KubeObject[]): string | undefined {
  const digest = textAt(valueAt(release, 'status', 'history', 0), 'ociDigest')
  const source = sources.find(
    (one) => isObserved(one) && textAt(one, 'status', 'artifact', 'revision').endsWith(digest),
  )
  return digest === '' ? undefined : source && keyOf(source)
}
