import { records, text, valueAt } from '../src/core/base/records.ts'
import type { KubeObject } from '../src/core/model/component.ts'
import { type Condition, conditionOf } from '../src/core/model/conditions.ts'

/** A condition with the time of its last change, unless it is about an earlier spec. */
export function currentCondition(
  object: KubeObject,
  type: string,
): (Condition & { readonly since: string | undefined }) | undefined {
  const found = records(valueAt(object, 'status', 'conditions')).find((one) => one['type'] === type)
  const generation = valueAt(object, 'metadata', 'generation')
  const condition = (found?.['observedGeneration'] ?? generation) === generation ? conditionOf(object, type) : undefined
  return condition && { ...condition, since: text(found?.['lastTransitionTime']) || undefined }
}

/** True if `Ready=False` means "still in progress". */
export function isInProgress({ reason, message }: Condition): boolean {
  // helm-controller gives the same reason while a chart is being fetched and after that has failed.
  if (reason === 'SourceNotReady') return /(?:has not been reconciled|does not have an artifact)$/.test(message)
  return ['DependencyNotReady', 'Progressing', 'ProgressingWithRetry', 'ArtifactFailed'].includes(reason)
}
