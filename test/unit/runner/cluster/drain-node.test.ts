import { expect, test } from 'vitest'
import type { EvictionRefusal, KubeApi } from '../../../../runner/clients/kube-api.ts'
import { drainNode } from '../../../../runner/cluster/drain-node.ts'
import type { Lan } from '../../../../runner/lan/lan.ts'
import { Problem } from '../../../../src/core/base/problem.ts'
import type { KubeObject } from '../../../../src/core/model/component.ts'
import { sampleSpec } from '../../renderers/sample.ts'
import { node } from './fake-cluster.ts'

const TIMEOUT_MS = 600_000
const LONG_AGO = new Date(-86_400_000).toISOString()

interface Pod {
  readonly refusal?: EvictionRefusal['cause']
  readonly metadata?: object
  /** When the pod disappears by itself. */
  readonly goneAtMs?: number
}

/** Drains a cordoned node with these pods in the namespace `shop`, whose budgets select every pod. */
async function drain(pods: Record<string, Pod>, budgets: readonly string[] | Error = []) {
  let now = 0
  const requested: string[] = []
  const progress: string[] = []
  const live = new Map(Object.entries(pods))
  const ownerReferences = [{ kind: 'ReplicaSet', controller: true }]
  const kube = {
    get: async () => ({ ...node('w-1'), spec: { unschedulable: true } }),
    async list(_version: string, kind: string): Promise<readonly Partial<KubeObject>[]> {
      if (kind === 'Pod')
        return [...live]
          .filter(([, { goneAtMs = Infinity }]) => now < goneAtMs)
          .map(([name, { metadata }]) => ({ metadata: { name, namespace: 'shop', ownerReferences, ...metadata } }))
      if (kind !== 'PodDisruptionBudget') return []
      if (budgets instanceof Error) throw budgets
      const selecting = budgets.map((name) => ({ metadata: { name }, spec: { selector: {} } }))
      return [...selecting, { metadata: { name: 'no-selector' } }]
    },
    async evict(_namespace: string, name: string) {
      requested.push(name)
      const cause = live.get(name)?.refusal
      if (cause !== undefined) return { cause, message: 'the webhook is migrating it' }
      live.delete(name)
      return 'evicted'
    },
  } as unknown as KubeApi
  const clock = { now: () => now, sleep: async (ms: number) => void (now += ms) }
  const lan = { kube: async () => kube, spec: sampleSpec('flux'), clock } as unknown as Lan
  const { signal } = new AbortController()
  const context = { progress: (text: string) => void progress.push(text), signal, deadline: drainNode.timeoutMs }
  const step = { kind: 'drain-node', cluster: 'home', node: 'w-1', timeoutSeconds: TIMEOUT_MS / 1_000 } as const
  const problem = await drainNode.apply(step, lan, context).catch((error: unknown) => {
    if (error instanceof Problem) return error
    throw error
  })
  return { problem: problem ?? undefined, requested, progress, waitedMs: now }
}

test.each<[string, Pod, string, string]>([
  ['a budget', { refusal: 'budget' }, 'PodDisruptionBudget (web)', 'kubectl delete pod -n shop a'],
  [
    'a stalled namespace',
    { refusal: 'namespace-terminating' },
    'namespace is being deleted',
    'describe namespace shop',
  ],
  ['a webhook', { refusal: 'other' }, 'the webhook is migrating it', 'kubectl delete pod -n shop a'],
  [
    'a finalizer',
    { metadata: { deletionTimestamp: LONG_AGO, finalizers: ['example.org/cleanup'] } },
    'finalizers (example.org/cleanup)',
    'kubectl patch pod -n shop a',
  ],
  ['a pod that does not stop', { metadata: { deletionTimestamp: LONG_AGO } }, 'stays Terminating', '--force'],
  [
    'a long grace period',
    { metadata: { deletionTimestamp: new Date(2 * TIMEOUT_MS).toISOString() } },
    'within its termination grace period',
    'upgrades.drainTimeout',
  ],
])('waits for %s, then names it and a way on', async (_, pod, cause, wayOn) => {
  const { problem, waitedMs } = await drain({ b: {}, a: pod }, ['web'])
  expect(waitedMs).toBe(TIMEOUT_MS)
  expect(problem).toMatchObject({
    code: 'kube.drain-blocked',
    what: expect.stringContaining(cause),
    remedy: expect.stringContaining(wayOn),
  })
  expect(problem?.what).not.toContain('shop/b')
  expect(/budget/i.test(`${problem?.what} ${problem?.remedy}`)).toBe(pod.refusal === 'budget')
})

test('stops for a pod with two budgets as soon as the other pods have left', async () => {
  const slow = { metadata: { deletionTimestamp: LONG_AGO }, goneAtMs: 10_000 }
  const { problem, waitedMs, requested } = await drain({ a: { refusal: 'several-budgets' }, b: {}, slow }, [
    'web',
    'all',
  ])
  expect(problem?.what).toMatch(/shop\/a has more than one PodDisruptionBudget.*\(web, all\)$/)
  expect(waitedMs).toBe(10_000)
  expect(new Set(requested)).toEqual(new Set(['a', 'b']))
})

test('waits for the pods of a namespace that is being deleted, and requests the eviction of only one', async () => {
  const pod = { refusal: 'namespace-terminating', goneAtMs: 75_000 } as const
  const { problem, requested, progress } = await drain({ a: pod, b: pod })
  expect(problem).toBeUndefined()
  expect(requested).not.toContain('b')
  expect(progress).toEqual([expect.stringContaining('shop/b cannot be evicted while its namespace is being deleted')])
})

test('names every cause among many pods, even if the budgets cannot be read', async () => {
  const many = Object.fromEntries([1, 2, 3, 4, 5, 6, 7].map((n) => [`web-${n}`, { refusal: 'budget' } as const]))
  const { problem } = await drain({ ...many, last: { metadata: { deletionTimestamp: LONG_AGO } } }, new Error('down'))
  expect(problem?.what).toMatch(
    /web-1 is protected by a PodDisruptionBudget; shop\/last stays Terminating.*3 more pods$/,
  )
})
