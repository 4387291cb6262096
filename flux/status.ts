import type { KubeObject } from '../src/core/model/component.ts'
import { conditionOf, isRecord, shortMessage, statusOf, text } from '../src/core/model/conditions.ts'
import type { EngineFetch, DecryptionStatus } from '../src/core/model/gitops-engine.ts'
import type { EngineStatus } from '../src/core/model/facts.ts'
import { NAMESPACE, REQUESTED, SYNC } from './objects.ts'

/**
 * Reads GitRepository and Kustomizations as source- and kustomize-controller write them. A source that cannot be
 * fetched outweighs what was applied before: nothing newer can arrive. The root Kustomization is ready once it has
 * applied the others, whatever becomes of them.
 */
export function readFluxStatus(objects: readonly KubeObject[], components: readonly KubeObject[] = []): EngineStatus {
  const watched = objects.filter((object) => ['GitRepository', 'Kustomization', 'HelmRelease'].includes(object.kind))
  if (watched.length === 0) return { state: 'unknown' }
  const commit = appliedCommit(objects)
  const seen = commit === undefined ? {} : { commit }
  const failed = [...watched, ...components]
    .map((object) => ({ object, ready: conditionOf(object, 'Ready') }))
    .find(({ ready }) => ready?.status === 'False' && !waiting(ready.reason))
  if (failed?.ready !== undefined)
    return {
      state: 'failed',
      ...seen,
      message: shortMessage(
        `${failed.object.kind} ${failed.object.metadata.name}: ${failed.ready.reason}: ${failed.ready.message}`,
      ),
    }
  const unsettled = watched.find((object) => !isSettled(object))
  return unsettled === undefined
    ? { state: 'ready', ...seen }
    : { state: 'progressing', ...seen, message: standing(unsettled) }
}

/** How far something has got that is not in order yet, in its controller's words. */
function standing(object: KubeObject): string {
  const ready = conditionOf(object, 'Ready')
  const said = ready === undefined ? 'its controller has not said anything yet' : `${ready.reason}: ${ready.message}`
  return shortMessage(`${object.kind} ${object.metadata.name}: ${said}`)
}

/** Reasons that mean "not yet" although the condition says False. */
function waiting(reason: string): boolean {
  return ['DependencyNotReady', 'Progressing', 'ProgressingWithRetry', 'ArtifactFailed'].includes(reason)
}

function isSettled(object: KubeObject): boolean {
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
 * A Kustomization that decrypts has opened everything of the revision that it applied. One that is suspended, or follows
 * another repository, comes to no commit of ours.
 */
export function readFluxOpened(kustomization: KubeObject): DecryptionStatus | undefined {
  const { spec, metadata } = kustomization
  if (!isRecord(spec) || spec['decryption'] === undefined || spec['suspend'] === true) return undefined
  const source = isRecord(spec['sourceRef']) ? spec['sourceRef'] : {}
  if (source['kind'] !== 'GitRepository' || source['name'] !== SYNC) return undefined
  if ((source['namespace'] ?? metadata.namespace) !== NAMESPACE) return undefined
  const commit = commitOf(kustomization)
  const ready = conditionOf(kustomization, 'Ready')
  return {
    decrypted: isSettled(kustomization),
    ...(commit === undefined ? {} : { commit }),
    ...(ready?.status === 'False' ? { message: shortMessage(`${ready.reason}: ${ready.message}`) } : {}),
  }
}

/**
 * source-controller asks the server for its references in every reconciliation, and writes the request that it saw at
 * the beginning of one when it ends. A request that stands in the place of ours came after it, whoever made it: once it
 * is handled, that fetch is the newer one. Its text is the asker's own, and no time to compare with.
 */
export function readFluxFetch(objects: readonly KubeObject[], stamp: string): EngineFetch {
  const source = objects.find((object) => object.kind === 'GitRepository')
  if (source === undefined) return { state: 'waiting' }
  const handled = statusOf(source)['lastHandledReconcileAt']
  const asked = source.metadata.annotations?.[REQUESTED]
  if (handled === undefined || (handled !== stamp && handled !== asked)) return { state: 'waiting' }
  if (isSettled(source)) return { state: 'fetched' }
  const ready = conditionOf(source, 'Ready')
  return ready?.status === 'False'
    ? { state: 'failed', message: shortMessage(`${ready.reason}: ${ready.message}`) }
    : { state: 'waiting' }
}
