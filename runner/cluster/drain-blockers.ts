// Why a pod has not left a node that is being drained, and what the user can do about it.
import { count } from '../../src/core/base/count.ts'
import { listNames } from '../../src/core/base/name-list.ts'
import { Problem } from '../../src/core/base/problem.ts'
import { listAt, textAt, valueAt } from '../../src/core/base/records.ts'
import { podSelector } from '../../src/core/health/workload.ts'
import type { KubeObject } from '../../src/core/model/component.ts'
import type { EvictionRefusal, KubeApi } from '../clients/kube-api.ts'

const MAX_NAMED_PODS = 5

export interface Blocker {
  readonly pod: KubeObject
  /** A pod is `stopping` during its termination grace period. After that, it has `finalizers` or is `stuck`. */
  readonly cause: EvictionRefusal['cause'] | 'stopping' | 'finalizers' | 'stuck'
  /** The API server's message, the pod's finalizers, or the names of its budgets once they have been read. */
  readonly detail?: string | undefined
}

interface Advice {
  readonly reason: string
  readonly remedy: (namespace: string, pod: string) => string
}

const ADVICE: Readonly<Record<Blocker['cause'], Advice>> = {
  budget: {
    reason: 'is protected by a PodDisruptionBudget',
    remedy: (namespace, pod) =>
      `Add a replica or relax the budget (\`kubectl get pdb -n ${namespace}\`), or accept the outage with \`kubectl delete pod -n ${namespace} ${pod}\`.`,
  },
  'several-budgets': {
    reason: 'has more than one PodDisruptionBudget, so Kubernetes cannot evict it',
    remedy: (namespace, pod) =>
      `Keep one budget per pod (\`kubectl get pdb -n ${namespace}\`), or accept the outage with \`kubectl delete pod -n ${namespace} ${pod}\`.`,
  },
  'namespace-terminating': {
    reason: 'cannot be evicted while its namespace is being deleted',
    remedy: (namespace, pod) =>
      `See why the deletion stalls with \`kubectl describe namespace ${namespace}\`, or run \`kubectl delete pod -n ${namespace} ${pod}\`.`,
  },
  other: {
    reason: 'was refused eviction',
    remedy: (namespace, pod) =>
      `Resolve what the API server reports, or accept the outage with \`kubectl delete pod -n ${namespace} ${pod}\`.`,
  },
  stopping: {
    reason: 'is still within its termination grace period',
    remedy: () => 'Let it stop, and set `upgrades.drainTimeout` above its `terminationGracePeriodSeconds`.',
  },
  finalizers: {
    reason: 'stays Terminating and has finalizers',
    remedy: (namespace, pod) =>
      `Start the controller that owns the finalizers. If it is gone for good, run \`kubectl patch pod -n ${namespace} ${pod} --type=merge -p '{"metadata":{"finalizers":null}}'\`.`,
  },
  stuck: {
    reason: 'stays Terminating after its grace period',
    remedy: (namespace, pod) =>
      `See why the kubelet cannot stop it with \`kubectl describe pod -n ${namespace} ${pod}\`. If its containers have stopped, run \`kubectl delete pod -n ${namespace} ${pod} --force\`.`,
  },
}

/**
 * Evicts the pods that are not terminating yet, and returns what holds each pod that still exists.
 * @param now - Epoch milliseconds.
 * @see kubernetes/kubectl, pkg/drain/drain.go (evictPods)
 */
export async function evictPods(kube: KubeApi, pods: readonly KubeObject[], now: number): Promise<readonly Blocker[]> {
  const blockers: Blocker[] = []
  for (const pod of pods) {
    // The client retries a 403 for several seconds, and every pod of the namespace would get the same one.
    const sibling = blockers.find(
      (one) => one.cause === 'namespace-terminating' && namespaceOf(one.pod) === namespaceOf(pod),
    )
    const blocker = terminating(pod, now) ?? (sibling === undefined ? await evict(kube, pod) : { ...sibling, pod })
    if (blocker !== undefined) blockers.push(blocker)
  }
  return blockers
}

function terminating(pod: KubeObject, now: number): Blocker | undefined {
  // A pod's deletionTimestamp is the end of its grace period.
  const deletedBy = textAt(pod, 'metadata', 'deletionTimestamp')
  if (deletedBy === '') return undefined
  if (now <= Date.parse(deletedBy)) return { pod, cause: 'stopping' }
  const finalizers = listAt(pod, 'metadata', 'finalizers').map(String)
  return finalizers.length === 0 ? { pod, cause: 'stuck' } : { pod, cause: 'finalizers', detail: listNames(finalizers) }
}

async function evict(kube: KubeApi, pod: KubeObject): Promise<Blocker | undefined> {
  const result = await kube.evict(namespaceOf(pod), pod.metadata.name)
  if (result === 'gone') return undefined
  if (result === 'evicted') return { pod, cause: 'stopping' }
  return { pod, cause: result.cause, detail: result.cause === 'other' ? result.message : undefined }
}

/** The progress text of a drain. */
export function describeWait(blockers: readonly Blocker[]): string {
  const held = blockers.filter(({ cause }) => cause !== 'stopping')
  return held.length === 0 ? `evicting ${count(blockers.length, 'pod')}` : `waiting, because ${describe(held)}`
}

/** Problem `kube.drain-blocked`, with one remedy for each cause. */
export async function drainProblem(kube: KubeApi, node: string, blockers: readonly Blocker[]): Promise<Problem> {
  const isFirstOfCause = (blocker: Blocker): boolean =>
    blockers.find(({ cause }) => cause === blocker.cause) === blocker
  const examples = blockers.filter(isFirstOfCause)
  // Every cause is named, however many pods share another one.
  const sorted = [...examples, ...blockers.filter((one) => !isFirstOfCause(one))]
  const limit = Math.max(MAX_NAMED_PODS, examples.length)
  const named = await Promise.all(sorted.map(async (one, index) => (index < limit ? withBudgets(kube, one) : one)))
  const remedies = examples.map(({ cause, pod }) => ADVICE[cause].remedy(namespaceOf(pod), pod.metadata.name))
  return new Problem({
    code: 'kube.drain-blocked',
    what: `${node} could not be drained: ${describe(named, limit)}`,
    where: node,
    remedy: `${remedies.join(' ')} A run leaves the node cordoned until it continues.`,
    next: 'apply',
    retry: 'later',
  })
}

function describe(blockers: readonly Blocker[], limit = MAX_NAMED_PODS): string {
  const texts = blockers.slice(0, limit).map(({ pod, cause, detail }) => {
    return `${nameOf(pod)} ${ADVICE[cause].reason}${detail === undefined ? '' : ` (${detail})`}`
  })
  const more = blockers.length - limit
  return [...texts, ...(more > 0 ? [`and ${count(more, 'more pod')}`] : [])].join('; ')
}

async function withBudgets(kube: KubeApi, blocker: Blocker): Promise<Blocker> {
  if (blocker.cause !== 'budget' && blocker.cause !== 'several-budgets') return blocker
  // The cause is known without the names, so a failed read must not replace it.
  const names = await budgetsOf(kube, blocker.pod).catch(() => [])
  return names.length === 0 ? blocker : { ...blocker, detail: listNames(names) }
}

async function budgetsOf(kube: KubeApi, pod: KubeObject): Promise<readonly string[]> {
  const namespace = namespaceOf(pod)
  const names: string[] = []
  for (const budget of await kube.list('policy/v1', 'PodDisruptionBudget', { namespace })) {
    // An empty selector selects every pod, and a missing one selects none.
    if (valueAt(budget, 'spec', 'selector') === undefined) continue
    const selected = await kube.list('v1', 'Pod', { namespace, labelSelector: podSelector(budget) })
    if (selected.some(({ metadata }) => metadata.name === pod.metadata.name)) names.push(budget.metadata.name)
  }
  return names
}

function namespaceOf({ metadata }: KubeObject): string {
  return metadata.namespace ?? 'default'
}

export function nameOf(pod: KubeObject): string {
  return `${namespaceOf(pod)}/${pod.metadata.name}`
}
