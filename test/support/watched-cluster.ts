import type { KubeApi } from '../../runner/clients/kube-api.ts'
import type { KubeObject } from '../../src/core/model/component.ts'
import type { Rollout, ScopeObject, ScopeUnit } from '../../src/core/model/rollout.ts'

export const START = Date.parse('2026-11-21T12:00:00Z')
/** The history is linear, and a larger number is a later commit. */
export const commit = (number: number): string => String(number).padStart(40, '0')
export const isAncestor = async (ancestor: string, other: string): Promise<boolean> => ancestor <= other

export const APPS: ScopeUnit = {
  kind: 'Kustomization',
  namespace: 'flux-system',
  name: 'apps',
  followsGit: true,
  opaque: false,
}

/** A rollout that changes objects in `default`, such as `Deployment web`. A leading `-` removes one, and a third word is what it keeps. */
export function rollout(number: number, objects: readonly string[], units: readonly ScopeUnit[] = [APPS]): Rollout {
  const parse = (text: string): ScopeObject => {
    const [kind = '', name = '', keeps] = text.replace(/^-/, '').split(' ')
    return {
      kind,
      namespace: 'default',
      name,
      unit: 0,
      keeps: keeps as ScopeObject['keeps'],
      ...(text.startsWith('-') && { removed: true }),
    }
  }
  return {
    commit: commit(number),
    since: new Date(START).toISOString(),
    scope: { engine: 'flux', units, objects: objects.map(parse) },
  }
}

type Fields = Readonly<Record<string, unknown>>

export interface PodState {
  /** The status of its one container. By default it runs and is ready. */
  readonly container?: Fields
  readonly createdAt?: number
  /** Labels of the Deployment. */
  readonly labels?: Readonly<Record<string, string>>
  /** A ConfigMap that it mounts. */
  readonly mounts?: string
}

export const waiting = (reason: string, restartCount = 0, message = ''): PodState => ({
  container: { ready: false, restartCount, state: { waiting: { reason, message } } },
})

/** A Kubernetes API in memory that can only be read, with objects as the real controllers leave them. */
export function watchedCluster() {
  const objects = new Map<string, KubeObject>()
  const cost = { requests: 0, objects: 0 }
  const put = (apiVersion: string, kind: string, path: string, { metadata, ...fields }: Fields = {}): void => {
    const [namespace = '', name = ''] = path.split('/')
    const meta = { namespace, name, generation: 1, ...(metadata as object) }
    objects.set(`${kind} ${path}`, { apiVersion, kind, metadata: meta, ...fields })
  }
  const respond = (found: readonly KubeObject[]): readonly KubeObject[] => {
    cost.requests += 1
    cost.objects += found.length
    return found
  }
  const kube: Pick<KubeApi, 'get' | 'list'> = {
    get: async ({ kind, namespace, name }) =>
      respond([objects.get(`${kind} ${namespace ?? ''}/${name}`) ?? []].flat())[0],
    async list(_, kind, { namespace, labelSelector } = {}) {
      const labels =
        labelSelector
          ?.split(',')
          .filter(Boolean)
          .map((pair) => pair.split('=')) ?? []
      const matches = ({ metadata }: KubeObject): boolean =>
        (namespace ?? metadata.namespace) === metadata.namespace &&
        labels.every(([key = '', value]) => metadata.labels?.[key] === value)
      return respond([...objects.values()].filter((object) => object.kind === kind && matches(object)))
    },
  }
  const kustomization = (status: Fields, spec: Fields = {}): void =>
    put('kustomize.toolkit.fluxcd.io/v1', 'Kustomization', 'flux-system/apps', {
      spec: { sourceRef: { kind: 'GitRepository', name: 'flux-system' }, ...spec },
      status: { observedGeneration: 1, ...status },
    })
  const revision = (number: number): string => `main@sha1:${commit(number)}`
  return {
    kube: kube as KubeApi,
    cost,
    put,
    remove: (key: string) => void objects.delete(key),
    applied(number: number, spec: Fields = {}): void {
      kustomization({ lastAppliedRevision: revision(number), conditions: [{ type: 'Ready', status: 'True' }] }, spec)
    },
    /** The Kustomization waits for the health of all its objects, and has not moved `lastAppliedRevision`. */
    checking(number: number): void {
      const message = `Running health checks for revision ${revision(number)} with a timeout of 5m0s`
      kustomization({
        lastAppliedRevision: revision(0),
        conditions: [
          { type: 'Reconciling', status: 'True', message },
          { type: 'Ready', status: 'Unknown' },
        ],
      })
    },
    failed(number: number, message: string, reason = 'ReconciliationFailed'): void {
      kustomization({
        lastAppliedRevision: revision(0),
        lastAttemptedRevision: revision(number),
        conditions: [{ type: 'Ready', status: 'False', reason, message }],
      })
    },
    /** A Deployment with one new pod. Until that is ready, the pod of the previous ReplicaSet keeps it available. */
    deployment(name: string, { container, createdAt = START, labels, mounts }: PodState = {}): void {
      const isReady = container?.['ready'] !== false
      const revised = (number: number) => ({ annotations: { 'deployment.kubernetes.io/revision': String(number) } })
      const owned = (kind: string, owner: string) => ({
        labels: { app: name },
        ownerReferences: [{ kind, name: owner }],
      })
      const pod = (set: string, status: Fields): void =>
        put('v1', 'Pod', `default/${set}-x`, {
          metadata: { ...owned('ReplicaSet', set), creationTimestamp: new Date(createdAt).toISOString() },
          status: {
            conditions: [{ type: 'Ready', status: status['ready'] === false ? 'False' : 'True' }],
            containerStatuses: [{ name: 'server', ready: true, restartCount: 0, ...status }],
          },
        })
      put('apps/v1', 'Deployment', `default/${name}`, {
        metadata: { ...revised(2), labels },
        spec: {
          replicas: 1,
          selector: { matchLabels: { app: name } },
          template: { spec: { volumes: mounts && [{ configMap: { name: mounts } }] } },
        },
        status: { observedGeneration: 1, replicas: isReady ? 1 : 2, updatedReplicas: 1, availableReplicas: 1 },
      })
      for (const number of [1, 2])
        put('apps/v1', 'ReplicaSet', `default/${name}-${number}`, {
          metadata: { ...revised(number), ...owned('Deployment', name) },
        })
      pod(`${name}-2`, container ?? {})
      if (isReady) objects.delete(`Pod default/${name}-1-x`)
      else pod(`${name}-1`, {})
    },
  }
}
