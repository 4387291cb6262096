import { valueAt } from '../../../src/core/json.ts'
import type { KubeObject } from '../../../src/core/model/component.ts'
import { conditionOf, isRecord, statusOf, text } from '../../../src/core/model/conditions.ts'
import { Problem } from '../../../src/core/model/problem.ts'
import { redact } from '../../../src/secrets/redact.ts'
import type { KubeApi } from '../../clients/kube-api.ts'

export interface PodSummary {
  readonly namespace: string
  readonly name: string
  /** As in `kubectl get pods`: `Running`, `CrashLoopBackOff`, `Init:0/2`. */
  readonly status: string
  /** The pod is ready or has completed. */
  readonly healthy: boolean
  readonly ready: number
  readonly containers: number
  readonly restarts: number
  readonly createdAt: string
  readonly node?: string
  /** Why the pod is not running, if Kubernetes says. */
  readonly message?: string
}

/**
 * Lists the pods of one namespace or of all, sorted by namespace and name.
 * @throws Problem `cli.option` if the namespace does not exist.
 */
export async function listPods(kube: KubeApi, namespace?: string): Promise<readonly PodSummary[]> {
  const pods = await kube.list('v1', 'Pod', namespace === undefined ? {} : { namespace })
  if (namespace !== undefined && pods.length === 0) await assertNamespace(kube, namespace)
  return pods.map(summarize).toSorted((a, b) => a.namespace.localeCompare(b.namespace) || a.name.localeCompare(b.name))
}

async function assertNamespace(kube: KubeApi, name: string): Promise<void> {
  if ((await kube.get({ apiVersion: 'v1', kind: 'Namespace', name })) !== undefined) return
  throw new Problem({
    code: 'cli.option',
    what: `the cluster has no namespace "${name}"`,
    remedy: 'Leave out --namespace to list the pods of every namespace.',
    retry: 'never',
  })
}

type Fields = Readonly<Record<string, unknown>>

const records = (value: unknown): readonly Fields[] => (Array.isArray(value) ? value.filter(isRecord) : [])

function summarize(pod: KubeObject): PodSummary {
  const status = statusOf(pod)
  // An init container that restarts is a sidecar, and counts as an ordinary container.
  const initContainers = records(valueAt(pod, 'spec', 'initContainers'))
  const sidecars = new Set(initContainers.filter((one) => one['restartPolicy'] === 'Always').map((one) => one['name']))
  const allInit = records(status['initContainerStatuses'])
  const init = allInit.filter((one) => !sidecars.has(one['name']))
  const main = [...records(status['containerStatuses']), ...allInit.filter((one) => sidecars.has(one['name']))]
  const terminating = valueAt(pod, 'metadata', 'deletionTimestamp') !== undefined
  const { reason, message } = podState(pod, init, main)
  const node = text(valueAt(pod, 'spec', 'nodeName'))
  return {
    namespace: pod.metadata.namespace ?? '',
    name: pod.metadata.name,
    status: terminating ? 'Terminating' : reason,
    healthy: status['phase'] === 'Succeeded' || (!terminating && conditionOf(pod, 'Ready')?.status === 'True'),
    ready: main.filter((one) => one['ready'] === true).length,
    containers: records(valueAt(pod, 'spec', 'containers')).length + sidecars.size,
    restarts: [...init, ...main].reduce((sum, one) => sum + Number(one['restartCount'] ?? 0), 0),
    createdAt: text(valueAt(pod, 'metadata', 'creationTimestamp')),
    ...(node === '' ? {} : { node }),
    ...(message === '' ? {} : { message: redact(message) }),
  }
}

interface State {
  readonly reason: string
  readonly message: string
}

function podState(pod: KubeObject, init: readonly Fields[], main: readonly Fields[]): State {
  const status = statusOf(pod)
  if (status['phase'] === 'Succeeded') return { reason: 'Completed', message: '' }
  if (text(status['reason']) !== '') return { reason: text(status['reason']), message: text(status['message']) }
  const initializing = init.findIndex((one) => valueAt(one, 'state', 'terminated', 'exitCode') !== 0)
  if (initializing >= 0) {
    const fault = containerFault(init[initializing])
    return { reason: `Init:${fault?.reason ?? `${initializing}/${init.length}`}`, message: fault?.message ?? '' }
  }
  return (
    main.map(containerFault).find((fault) => fault !== undefined) ?? {
      reason: text(status['phase']) || 'Pending',
      message: conditionOf(pod, 'PodScheduled')?.message ?? '',
    }
  )
}

function containerFault(container: Fields | undefined): State | undefined {
  const state = valueAt(container, 'state', 'waiting') ?? valueAt(container, 'state', 'terminated')
  if (!isRecord(state) || state['exitCode'] === 0 || state['reason'] === 'PodInitializing') return undefined
  return { reason: text(state['reason']) || 'Error', message: text(state['message']) }
}
