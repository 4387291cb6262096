import { isProblem } from '../../../src/core/base/problem.ts'
import type { ObservedWorkload } from '../../../src/core/health/workload.ts'
import type { KubeObject } from '../../../src/core/model/component.ts'
import type { ObjectQuery } from '../../../src/core/model/unit.ts'
import type { KubeApi } from '../../clients/kube-api.ts'
import { sopsOperators } from '../read-sops-secrets.ts'
import { observeWorkload } from '../read-workload.ts'

/** Reads a cluster for one round of watching. It sends each request at most once. */
export interface ClusterReader {
  find(query: ObjectQuery): Promise<readonly KubeObject[]>
  observe(workload: KubeObject): Promise<ObservedWorkload>
  sopsOperators(): Promise<readonly KubeObject[]>
}

/** Requests only what is asked for, so that its cost does not grow with the cluster. */
export function selectiveReader(kube: KubeApi): ClusterReader {
  const read = once(async ({ apiVersion, kind, namespace, name, labels }: ObjectQuery) => {
    const where = namespace === undefined ? {} : { namespace }
    if (name !== undefined)
      return [await kube.get({ apiVersion, kind, name, ...where })].filter((one) => one !== undefined)
    const labelSelector = Object.entries(labels ?? {})
      .map((pair) => pair.join('='))
      .join(',')
    return kube
      .list(apiVersion, kind, { ...where, ...(labelSelector !== '' && { labelSelector }) })
      .catch((error: unknown) => {
        // An engine may not be installed yet, and helm-controller is optional.
        if (isProblem(error, 'kube.no-kind')) return []
        throw error
      })
  })
  const find: ClusterReader['find'] = ({ optional, ...query }) =>
    read(query).catch((error: unknown) => {
      if (optional === true && isProblem(error, 'kube.forbidden')) return []
      throw error
    })
  const operators = once(() => sopsOperators(kube))
  const observe = once(
    (workload: KubeObject) => observeWorkload(kube, workload),
    ({ kind, metadata }) => [kind, metadata.namespace, metadata.name],
  )
  return { find, observe, sopsOperators: () => operators(undefined) }
}

/** Lists each kind once, for a judgement of the whole cluster. */
export function listingReader(kube: KubeApi): ClusterReader {
  const selective = selectiveReader(kube)
  const find: ClusterReader['find'] = async ({ apiVersion, kind, namespace, name, labels = {}, optional }) =>
    (await selective.find({ apiVersion, kind, optional })).filter(
      ({ metadata }) =>
        (namespace ?? metadata.namespace) === metadata.namespace &&
        (name ?? metadata.name) === metadata.name &&
        Object.entries(labels).every(([key, value]) => metadata.labels?.[key] === value),
    )
  return {
    ...selective,
    find,
    async observe(workload) {
      const { namespace } = workload.metadata
      const replicaSets = await find({ apiVersion: 'apps/v1', kind: 'ReplicaSet', namespace })
      return { workload, replicaSets, pods: await find({ apiVersion: 'v1', kind: 'Pod', namespace }) }
    },
  }
}

export async function findAll(reader: ClusterReader, queries: readonly ObjectQuery[]): Promise<readonly KubeObject[]> {
  const found: KubeObject[] = []
  for (const query of queries) found.push(...(await reader.find(query)))
  return found
}

function once<Input, Result>(
  load: (input: Input) => Promise<Result>,
  keyOf: (input: Input) => unknown = (input) => input,
): (input: Input) => Promise<Result> {
  const results = new Map<string, Promise<Result>>()
  return (input) => {
    const key = JSON.stringify([keyOf(input)])
    const result = results.get(key) ?? load(input)
    results.set(key, result)
    return result
  }
}
