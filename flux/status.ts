import { isRecord, text } from '../src/core/base/records.ts'
import type { KubeObject } from '../src/core/model/component.ts'
import { conditionOf, lacksCrdOrWebhook, shortMessage, statusOf } from '../src/core/model/conditions.ts'
import type { EngineFetch, DecryptionStatus } from '../src/core/model/gitops-engine.ts'
import type { EngineStatus } from '../src/core/model/facts.ts'
import { isInProgress } from './conditions.ts'
import { NAMESPACE, REQUESTED, SYNC } from './objects.ts'

/**
 * Derives the sync status from the GitRepository and Kustomizations. A fetch failure overrides an earlier successful
 * apply, because no newer commit can arrive. The root Kustomization is ready once it has applied the others, regardless
 * of their health.
 */
export function readFluxStatus(objects: readonly KubeObject[], components: readonly KubeObject[] = []): EngineStatus {
  const watched = objects.filter((object) => ['GitRepository', 'Kustomization', 'HelmRelease'].includes(object.kind))
  if (watched.length === 0) return { state: 'unknown' }
  const commit = appliedCommit(objects)
  const atCommit = commit === undefined ? {} : { commit }
  const early = components.find((component) => awaitsComponent(component, components))
  const failed = [...watched, ...components.filter((component) => component !== early)]
    .map((object) => ({ object, ready: conditionOf(object, 'Ready') }))
    .find(({ object, ready }) => ready?.status === 'False' && (!isInProgress(ready) || isRootWithoutPath(object)))
  if (failed?.ready !== undefined)
    return {
      state: 'failed',
      ...atCommit,
      message: shortMessage(
        `${failed.object.kind} ${failed.object.metadata.name}: ${failed.ready.reason}: ${failed.ready.message}`,
      ),
    }
  const pending = watched.find((object) => !isReconciled(object)) ?? early
  return pending === undefined
    ? { state: 'ready', ...atCommit }
    : { state: 'progressing', ...atCommit, message: describeProgress(pending) }
}

/**
 * True if `apps` lacks a CRD or a webhook while components are still being installed. It cannot depend on them, because
 * it holds their Secrets, so Flux retries it until they are there.
 */
function awaitsComponent(object: KubeObject, components: readonly KubeObject[]): boolean {
  if (object.kind !== 'Kustomization' || object.metadata.name !== 'apps') return false
  const message = conditionOf(object, 'Ready')?.message ?? ''
  return lacksCrdOrWebhook(message) && components.some((other) => other !== object && !isReconciled(other))
}

/** Other Kustomizations lack their path for a moment when they are removed, until the root has pruned them. */
function isRootWithoutPath(object: KubeObject): boolean {
  const message = conditionOf(object, 'Ready')?.message ?? ''
  return object.metadata.name === SYNC && message.startsWith('kustomization path not found')
}

/** Describes an object that is not ready, using its controller's message. */
function describeProgress(object: KubeObject): string {
  const ready = conditionOf(object, 'Ready')
  const detail = ready === undefined ? 'no status reported yet' : `${ready.reason}: ${ready.message}`
  return shortMessage(`${object.kind} ${object.metadata.name}: ${detail}`)
}

function isReconciled(object: KubeObject): boolean {
  const generation = (object.metadata as { readonly generation?: number }).generation
  const observed = statusOf(object)['observedGeneration']
  return conditionOf(object, 'Ready')?.status === 'True' && (generation === undefined || observed === generation)
}

function appliedCommit(objects: readonly KubeObject[]): string | undefined {
  return commitOf(objects.find((object) => object.kind === 'Kustomization'))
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
    ...(ready?.status === 'False' ? { message: shortMessage(`${ready.reason}: ${ready.message}`) } : {}),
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
