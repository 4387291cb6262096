import { isProblem, messageOf } from '../../../src/core/base/problem.ts'
import { textAt } from '../../../src/core/base/records.ts'
import { SOPS_OPERATOR_KIND } from '../../../src/core/gitops/sops-operator.ts'
import { type ChangedWorkload, changedWorkload } from '../../../src/core/health/judgement/changed-workload.ts'
import { configurationOf, isAmong, isConfiguration } from '../../../src/core/health/configuration.ts'
import { type ObjectHealth, objectHealth, reportsHealth } from '../../../src/core/health/object-health.ts'
import { sopsSecretSymptom } from '../../../src/core/health/sops-secret.ts'
import { keyOf, newestPods, WORKLOAD_KINDS } from '../../../src/core/health/workload.ts'
import type { KubeObject } from '../../../src/core/model/component.ts'
import { shortMessage } from '../../../src/core/model/conditions.ts'
import { type ObjectName, objectKey, type Rollout, type ScopeObject } from '../../../src/core/model/rollout.ts'
import { type ClusterReader, findAll } from './reader.ts'

export const isWorkload = ({ kind, apiVersion = 'apps/v1' }: ScopeObject): boolean =>
  WORKLOAD_KINDS.includes(kind) && apiVersion === 'apps/v1'

/** Charts and operators hide from Git which workloads read a ConfigMap or Secret, and no selector finds them. */
export async function findReaders(objects: readonly ObjectName[], reader: ClusterReader): Promise<ObjectName[]> {
  const changed = objects.filter((one) => isConfiguration(one) && one.namespace !== '')
  const namespaces = [...new Set(changed.map(({ namespace }) => namespace))]
  const queries = namespaces.flatMap((namespace) =>
    WORKLOAD_KINDS.map((kind) => ({ apiVersion: 'apps/v1', kind, namespace })),
  )
  return (await findAll(reader, queries)).flatMap((workload) => {
    const { name, namespace = '' } = workload.metadata
    const used = configurationOf(workload, namespace)
    return changed.some((one) => isAmong(one, used)) ? { kind: workload.kind, namespace, name } : []
  })
}

export async function readWorkloads(
  names: readonly ObjectName[],
  ofUnit: readonly KubeObject[],
  reader: ClusterReader,
  now: number,
): Promise<readonly ChangedWorkload[]> {
  const queries = names.map(({ kind, namespace, name }) => ({ apiVersion: 'apps/v1', kind, namespace, name }))
  const workloads: ChangedWorkload[] = []
  for (const one of new Map(
    [...(await findAll(reader, queries)), ...ofUnit].map((live) => [keyOf(live), live]),
  ).values())
    workloads.push(changedWorkload(await reader.observe(one), ofUnit.includes(one), now))
  return workloads
}

/** The health of a changed object that is not among the workloads that were found. */
export async function readOther(
  one: ScopeObject,
  workloads: readonly ChangedWorkload[],
  { since, scope }: Rollout,
  reader: ClusterReader,
): Promise<ObjectHealth> {
  const { apiVersion, kind, namespace, name } = one
  const object = objectKey(one)
  const [secret] = kind === SOPS_OPERATOR_KIND.kind ? await reader.find({ ...SOPS_OPERATOR_KIND, namespace, name }) : []
  if (secret !== undefined) return { object, symptom: sopsSecretSymptom(secret, await reader.sopsOperators()) }
  // The name in Git may not be the one in the cluster, so this is never certain.
  if (isWorkload(one) || kind === SOPS_OPERATOR_KIND.kind)
    return { object, symptom: { object, reason: 'NotFound', graceMs: Infinity } }
  // A ConfigMap or Secret is never read. It is proven by a pod that has started with it.
  const readers = workloads.filter(({ configuration }) => isAmong(one, configuration))
  // The engine can be quicker than the app, so the pods of a new template may be older than the rollout.
  const newTemplates = new Set(scope.objects.filter(({ keeps }) => keeps !== 'pods').map(objectKey))
  const hasNewPod = ({ object: key, newestPodAt = '' }: ChangedWorkload): boolean =>
    newTemplates.has(key) || Date.parse(newestPodAt) >= Date.parse(since)
  if (readers.some(hasNewPod)) return { object }
  if (readers.length > 0) return { object, unproven: 'NotRestarted' }
  if (apiVersion === undefined || !reportsHealth(one)) return { object, unproven: 'OnlyApplied', isFinal: true }
  try {
    const [live] = await reader.find({ apiVersion, kind, namespace: namespace || undefined, name })
    // A hook or a finished Job may have been deleted.
    if (live === undefined) return { object, unproven: 'NotFound' }
    return objectHealth(object, live, await relatedTo(live, reader))
  } catch (error) {
    if (isProblem(error, 'kube.forbidden')) return { object, unproven: 'Forbidden' }
    // One kind's API or conversion webhook may be down. If the whole cluster is, reading the unit fails too.
    const message = shortMessage(messageOf(error))
    return { object, symptom: { object, reason: 'Unreadable', message, graceMs: Infinity } }
  }
}

/** A Job's pods, or the StorageClass of a claim that is not bound. */
async function relatedTo(live: KubeObject, reader: ClusterReader): Promise<readonly KubeObject[]> {
  if (live.apiVersion === 'batch/v1') return newestPods(await reader.observe(live))
  const name = textAt(live, 'spec', 'storageClassName')
  const isUnbound = live.kind === 'PersistentVolumeClaim' && textAt(live, 'status', 'phase') !== 'Bound'
  return isUnbound && name !== '' ? reader.find({ apiVersion: 'storage.k8s.io/v1', kind: 'StorageClass', name }) : []
}
