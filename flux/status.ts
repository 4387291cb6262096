import { isRecord, text } from '../src/core/base/records.ts'
import { reasonCode } from '../src/core/health/apply-error.ts'
import type { KubeObject } from '../src/core/model/component.ts'
import { conditionOf, shortMessage, statusOf } from '../src/core/model/conditions.ts'
import type { EngineFetch, DecryptionStatus } from '../src/core/model/gitops-engine.ts'
import { NAMESPACE, REQUESTED, SYNC } from './objects.ts'

function isReconciled(object: KubeObject): boolean {
  const generation = (object.metadata as { readonly generation?: number }).generation
  const observed = statusOf(object)['observedGeneration']
  return conditionOf(object, 'Ready')?.status === 'True' && (generation === undefined || observed === generation)
}

function commitOf(kustomization: KubeObject | undefined): string | undefined {
  return /sha1:([0-9a-f]{40})$/.exec(text(statusOf(kustomization)['lastAppliedRevision']))?.[1]
}

/**
 * A Kustomization with decryption has decrypted every file of the revision that it applied. Suspended ones and those
 * with another source are ignored, because they never reach this repository's commits.
 */
export function readFluxDecryption(kustomization: KubeObject): DecryptionStatus | undefined {
  const { spec, metadata } = kustomization
  if (!isRecord(spec) || spec['decryption'] === undefined || spec['suspend'] === true) return undefined
  const source = isRecord(spec['sourceRef']) ? spec['sourceRef'] : {}
  if (source['kind'] !== 'GitRepository' || source['name'] !== SYNC) return undefined
  if ((source['namespace'] ?? metadata.namespace) !== NAMESPACE) return undefined
  const commit = commitOf(kustomization)
  const ready = conditionOf(kustomization, 'Ready')
  return {
    decrypted: isReconciled(kustomization),
    ...(commit === undefined ? {} : { commit }),
    ...(ready?.status === 'False' ? { reason: reasonCode(ready.reason), message: shortMessage(ready.message) } : {}),
  }
}

/**
 * source-controller contacts the Git server in every reconciliation. When one ends, it records the request that it saw
 * at the start. If another client's request replaced ours, it is newer, so its fetch counts too. The annotation value
 * is opaque and cannot be compared as a time.
 */
export function readFluxFetch(objects: readonly KubeObject[], stamp: string): EngineFetch {
  const source = objects.find((object) => object.kind === 'GitRepository')
  if (source === undefined) return { state: 'waiting' }
  const handled = statusOf(source)['lastHandledReconcileAt']
  const requested = source.metadata.annotations?.[REQUESTED]
  if (handled === undefined || (handled !== stamp && handled !== requested)) return { state: 'waiting' }
  if (isReconciled(source)) return { state: 'fetched' }
  const ready = conditionOf(source, 'Ready')
  return ready?.status === 'False'
    ? { state: 'failed', message: shortMessage(`${ready.reason}: ${ready.message}`) }
    : { state: 'waiting' }
}
