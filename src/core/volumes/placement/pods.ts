// Reads what limits the nodes on which the pods of movable volumes can run.
import { records, textAt, textsAt, valueAt } from '../../base/records.ts'
import type { KubeObject } from '../../model/component.ts'
import { hasTerminated, statusOf } from '../../model/conditions.ts'
import type { MovableVolume, VolumePod } from '../../model/facts/local-path.ts'
import { claimPath, HOST_NAME_LABEL, isReleased, type Volume } from '../objects.ts'
import { readRequirements, selects } from './requirements.ts'

const REQUIRED = 'requiredDuringSchedulingIgnoredDuringExecution'
const CORDON = { key: 'node.kubernetes.io/unschedulable', effect: 'NoSchedule' }

interface Objects {
  readonly pods: readonly KubeObject[]
  readonly budgets: readonly KubeObject[]
  readonly volumes: readonly Volume[]
}

/** A finished pod counts too, because its CronJob runs again. */
export function volumePods(movable: readonly MovableVolume[], objects: Objects): readonly VolumePod[] {
  const unmovable = objects.volumes.filter(
    (volume) => !isReleased(volume) && !movable.some(({ name }) => name === volume.name),
  )
  const all = objects.pods.map((pod) => {
    const claims = records(valueAt(pod, 'spec', 'volumes')).map(
      (volume) => `${pod.metadata.namespace}/${textAt(volume, 'persistentVolumeClaim', 'claimName')}`,
    )
    return { pod, claims, own: movable.filter(({ claim = '', released }) => !released && claims.includes(claim)) }
  })
  const active = all.filter(({ pod }) => !hasTerminated(pod))
  const users = all.filter(({ own }) => own.length > 0)
  return users.map(({ pod, claims, own }): VolumePod => {
    const pins = unmovable.flatMap(({ claimRef, node }) =>
      claimRef !== undefined && node !== undefined && claims.includes(claimPath(claimRef))
        ? [{ key: HOST_NAME_LABEL, operator: 'In', values: [node] }]
        : [],
    )
    const always = [...readRequirements({ matchLabels: valueAt(pod, 'spec', 'nodeSelector') }), ...pins]
    const affinity = records(valueAt(pod, 'spec', 'affinity', 'nodeAffinity', REQUIRED, 'nodeSelectorTerms'))
    const tolerations = records(valueAt(pod, 'spec', 'tolerations')).map((one) => ({
      key: textAt(one, 'key'),
      ...(one['operator'] !== 'Exists' && { value: textAt(one, 'value') }),
      effect: textAt(one, 'effect'),
    }))
    const avoids = active
      .filter((other) => !other.own.some((volume) => own.includes(volume)))
      .flatMap(({ pod: other, own: [volume] }) =>
        [...repelledBy(pod, other), ...repelledBy(other, pod)].map((topologyKey) => ({
          topologyKey,
          node: volume?.movingTo ?? volume?.node ?? textAt(other, 'spec', 'nodeName'),
          ...(volume && { volume: volume.name }),
        })),
      )
    const obstacle = hasTerminated(pod) ? undefined : obstacleOf(pod, tolerations)
    const budget = hasTerminated(pod) ? undefined : objects.budgets.find((one) => neverAllows(one, pod, objects.pods))
    return {
      name: `${pod.metadata.namespace}/${pod.metadata.name}`,
      volumes: own.map(({ name }) => name),
      terms: affinity.length === 0 ? [always] : affinity.map((term) => [...always, ...readRequirements(term)]),
      tolerations,
      avoids,
      ...(obstacle && { obstacle }),
      ...(budget && { budget: `${budget.metadata.namespace}/${budget.metadata.name}` }),
    }
  })
}

export function tolerates(
  tolerations: VolumePod['tolerations'],
  taint: { readonly key: string; readonly value?: string | undefined; readonly effect: string },
): boolean {
  return tolerations.some(
    ({ key, value, effect }) =>
      ['', taint.key].includes(key) &&
      ['', taint.effect].includes(effect) &&
      (value === undefined || value === (taint.value ?? '')),
  )
}

function obstacleOf(pod: KubeObject, tolerations: VolumePod['tolerations']): VolumePod['obstacle'] {
  if (controllerOf(pod) === undefined) return 'no-controller'
  // The scheduler's binding records no field manager, so a managed `nodeName` came with the pod's template.
  const managers = records(valueAt(pod, 'metadata', 'managedFields'))
  if (managers.some((entry) => valueAt(entry, 'fieldsV1', 'f:spec', 'f:nodeName') !== undefined)) return 'names-node'
  return tolerates(tolerations, CORDON) ? 'tolerates-cordon' : undefined
}

/** The topology keys of the pod's required anti-affinity terms that select the other pod. */
function repelledBy(pod: KubeObject, { metadata: other }: KubeObject): readonly string[] {
  return records(valueAt(pod, 'spec', 'affinity', 'podAntiAffinity', REQUIRED))
    .filter((term) => {
      const listed = textsAt(term, 'namespaces')
      const namespaces = listed.length === 0 ? [pod.metadata.namespace] : listed
      // The labels of namespaces are not read, so a namespace selector is taken to select all of them.
      const isInScope = term['namespaceSelector'] !== undefined || namespaces.some((one) => one === other.namespace)
      return isInScope && selects(term['labelSelector'], other.labels)
    })
    .map((term) => textAt(term, 'topologyKey'))
}

/**
 * True if the budget needs all of its pods. If the pod's controller has another pod outside the budget, an operator can
 * hand the protected role over to that one, as CloudNativePG does when the node of a primary is cordoned.
 */
function neverAllows(budget: KubeObject, pod: KubeObject, pods: readonly KubeObject[]): boolean {
  const covers = ({ metadata }: KubeObject): boolean =>
    metadata.namespace === budget.metadata.namespace && selects(valueAt(budget, 'spec', 'selector'), metadata.labels)
  const { desiredHealthy, expectedPods } = statusOf(budget)
  const needsAll = Number(expectedPods) > 0 && Number(desiredHealthy) >= Number(expectedPods)
  const isStandby = (other: KubeObject): boolean =>
    controllerOf(other) === controllerOf(pod) && !hasTerminated(other) && !covers(other)
  return needsAll && covers(pod) && !pods.some(isStandby)
}

function controllerOf(pod: KubeObject): string | undefined {
  const owner = records(valueAt(pod, 'metadata', 'ownerReferences')).find((one) => one['controller'] === true)
  return owner && `${pod.metadata.namespace}/${textAt(owner, 'kind')}/${textAt(owner, 'name')}`
}
