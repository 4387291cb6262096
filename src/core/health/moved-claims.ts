// A baseline also holds the claims that move. That covers the pods of an operator, which belong to no workload.
import { records, textAt, valueAt } from '../base/records.ts'
import type { KubeObject } from '../model/component.ts'
import { isReady } from '../model/conditions.ts'
import type { Fault } from '../model/rollout.ts'
import { type Baseline, type ClusterWorkloads, regressions } from './baseline.ts'

const PREFIX = 'PersistentVolumeClaim '

/** The keys of the baseline's claims. */
export function movedClaims({ healthy }: Baseline): readonly string[] {
  return Object.keys(healthy).filter((key) => key.startsWith(PREFIX))
}

/**
 * Adds the claim if a Ready pod uses it. A Job's pod does not count, because it may finish at any time.
 * @param claim - As `namespace/name`.
 */
export function withMovedClaim(baseline: Baseline, claim: string, pods: readonly KubeObject[]): Baseline {
  const key = `${PREFIX}${claim}`
  const isOfJob = (pod: KubeObject): boolean =>
    records(valueAt(pod, 'metadata', 'ownerReferences')).some(({ kind }) => kind === 'Job')
  const isServed = pods.some((pod) => serves(pod, key) && !isOfJob(pod))
  return isServed ? { ...baseline, healthy: { ...baseline.healthy, [key]: '' } } : baseline
}

/** The baseline's claims that still exist, and that no Ready pod uses. */
export function unservedClaims(
  baseline: Baseline,
  claims: readonly KubeObject[],
  pods: readonly KubeObject[],
): readonly Fault[] {
  const existing = claims.map(({ metadata }) => `${PREFIX}${metadata.namespace}/${metadata.name}`)
  return movedClaims(baseline)
    .filter((key) => existing.includes(key) && !pods.some((pod) => serves(pod, key)))
    .map((object) => ({ object, reason: 'NoReadyPod' }))
}

/** The regressions of the workloads that use the baseline's claims. */
export function movedRegressions(baseline: Baseline, observed: ClusterWorkloads): readonly Fault[] {
  const keys = movedClaims(baseline)
  const workloads = observed.workloads.filter(({ pods }) => pods.flatMap(claimKeys).some((key) => keys.includes(key)))
  return regressions(baseline, { ...observed, workloads })
}

function serves(pod: KubeObject, key: string): boolean {
  return isReady(pod) && textAt(pod, 'metadata', 'deletionTimestamp') === '' && claimKeys(pod).includes(key)
}

function claimKeys(pod: KubeObject): readonly string[] {
  return records(valueAt(pod, 'spec', 'volumes')).map(
    (volume) => `${PREFIX}${pod.metadata.namespace}/${textAt(volume, 'persistentVolumeClaim', 'claimName')}`,
  )
}
