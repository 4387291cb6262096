import { describe, expect, test } from 'vitest'
import type { EvictionRefusal, KubeApi } from '../../../../runner/clients/kube-api.ts'
import { awaitCluster } from '../../../../runner/cluster/await-cluster.ts'
import type { Lan } from '../../../../runner/lan/lan.ts'
import { noFacts } from '../../../../src/core/model/facts.ts'
import type { Plan } from '../../../../src/core/model/plan.ts'
import { applied, homeSpec, host, k3sOf, planOf } from '../../core/plan-spec.ts'
import { impatient, simulatedSite, withoutRepository } from '../simulated-site.ts'
import { node } from './fake-cluster.ts'

const CONTROL_PLANE = { key: 'node-role.kubernetes.io/control-plane', effect: 'NoSchedule' }
const NOT_READY = { key: 'node.kubernetes.io/not-ready', effect: 'NoSchedule' }
const TOLERATIONS = [CONTROL_PLANE, { key: NOT_READY.key, operator: 'Exists', effect: 'NoExecute' }]

const pod = (name: string, nodeName: string, ready = 'True', phase = 'Running') => ({
  metadata: { name },
  spec: { nodeName, tolerations: TOLERATIONS },
  status: { phase, conditions: [{ type: 'Ready', status: ready }] },
})
const CROWDED = [pod('a', 'cp-1'), pod('b', 'cp-1')]
const worker = (spec: object = {}, ready = 'True') => ({ ...node('w-1', ready), spec })

/** Runs `await-cluster` as the executor does, in a cluster whose pods never change. */
async function run(
  pods: readonly object[],
  others: (nowMs: number) => readonly object[],
  { spreads = true, result = 'evicted' }: { spreads?: boolean; result?: string | EvictionRefusal } = {},
) {
  let now = 0
  const evicted: string[] = []
  const kube = {
    get: async ({ kind }: { kind: string }) =>
      kind === 'Deployment' ? { status: { availableReplicas: 1 } } : undefined,
    list: async (_: string, kind: string) => (kind === 'Pod' ? pods : [node('cp-1'), ...others(now)]),
    async evict(_: string, name: string) {
      evicted.push(name)
      return result
    },
  } as unknown as KubeApi
  const clock = { now: () => now, sleep: async (ms: number) => void (now += ms) }
  const lan = { kube: async () => kube, engine: { name: 'none' }, spec: homeSpec(), clock } as unknown as Lan
  const progress: string[] = []
  const { signal } = new AbortController()
  const context = { progress: (text: string) => void progress.push(text), signal, deadline: awaitCluster.timeoutMs }
  const step = {
    kind: 'await-cluster',
    cluster: 'home',
    nodes: ['cp-1'],
    ...(spreads && { spreadsDns: true as const }),
  } as const
  if ((await awaitCluster.check(step, lan, context)) === 'needed') await awaitCluster.apply(step, lan, context)
  expect(await awaitCluster.check(step, lan, context)).toBe('done')
  return { evicted, progress: progress.at(-1) }
}

describe('CoreDNS pods that share a node', () => {
  test.each([
    ['one of two Ready pods', CROWDED, worker(), ['b']],
    ['the pod that is not Ready', [pod('a', 'cp-1', 'False'), pod('b', 'cp-1')], worker(), ['a']],
    ['a pod for a node whose taint it tolerates', CROWDED, worker({ taints: [CONTROL_PLANE] }), ['b']],
    ['a pod although a finished one is elsewhere', [...CROWDED, pod('c', 'w-1', 'False', 'Failed')], worker(), ['b']],
    ['no pod while none is Ready', [pod('a', 'cp-1', 'False'), pod('b', 'cp-1', 'False')], worker(), []],
    ['no only pod', [pod('a', 'cp-1')], worker(), []],
    ['no pod if they are apart', [pod('a', 'cp-1'), pod('b', 'w-1')], worker(), []],
    ['no pod for a cordoned node', CROWDED, worker({ unschedulable: true }), []],
    ['no pod for an offline node', CROWDED, worker({}, 'Unknown'), []],
    ['no pod for a tainted node', CROWDED, worker({ taints: [{ key: 'gpu', effect: 'NoSchedule' }] }), []],
  ])('evicts %s', async (_, pods, other, expected) => {
    expect((await run(pods, () => [other])).evicted).toEqual(expected)
  })

  test('stay on a single node, and in a plan that does not ask for it', async () => {
    expect((await run(CROWDED, () => [])).evicted).toEqual([])
    expect((await run(CROWDED, () => [worker()], { spreads: false })).evicted).toEqual([])
  })

  test("wait for a new node's taint to go, but fail no run over it or over a budget", async () => {
    const taintedUntil = (ms: number) => (now: number) => [worker({ taints: now < ms ? [NOT_READY] : [] })]
    expect((await run(CROWDED, taintedUntil(2_000))).evicted).toEqual(['b'])
    expect(await run(CROWDED, taintedUntil(Infinity))).toEqual({
      evicted: [],
      progress: expect.stringContaining('stay on one node'),
    })
    expect(
      (await run(CROWDED, () => [worker()], { result: { cause: 'budget', message: 'PodDisruptionBudget' } })).progress,
    ).toContain('PodDisruptionBudget')
  })

  test("do not wait for a user's taint to go", async () => {
    const gpu = worker({ taints: [{ key: 'gpu', effect: 'NoSchedule' }] })
    expect((await run(CROWDED, () => [gpu])).progress ?? '').not.toContain('CoreDNS')
  })

  test('are spread by a plan that joins a node, and by no plan that moves nothing', () => {
    const spreads = ({ steps }: Plan) => 'spreadsDns' in steps.at(-1)!.step
    const first = host('cp-1', { role: 'control-plane', address: '10.4.0.11' })
    const second = host('w-1', { address: '10.4.0.21' })
    const [one, two] = [homeSpec({ machines: [first] }), homeSpec({ machines: [first, second] })]
    const labeled = homeSpec({ machines: [first, { ...second, labels: { shelf: 'top' } }] })
    const growth = planOf(two, applied(planOf(one), noFacts('home')))
    expect(growth.steps.at(-1)?.summary).toContain('CoreDNS')
    expect([planOf(two), growth].map(spreads)).toEqual([true, true])
    const others = [
      planOf(one),
      planOf(labeled, applied(planOf(two), noFacts('home'))),
      planOf(homeSpec({ kubernetes: k3sOf('1.36.3') })),
    ]
    expect(others.map(spreads)).toEqual([false, false, false])
  })

  test('end up on both nodes of a new cluster', async () => {
    await using site = await simulatedSite()
    const plan = site.firstPlan()
    // The worker comes late, as it does in a real cluster.
    const isEarly = (step: Parameters<typeof withoutRepository>[0]) =>
      withoutRepository(step) && !/^(join-node|label-node|await-cluster)\//.test(step.id)
    await site.run(plan, isEarly, impatient(site.lan))
    const nodes = async () => {
      const pods = await (await site.lan.kube()).list('v1', 'Pod', { labelSelector: 'k8s-app=kube-dns' })
      return new Set(pods.map(({ spec }) => (spec as { nodeName?: string }).nodeName))
    }
    await site.lan.clock.sleep(60_000)
    expect(await nodes()).toEqual(new Set(['cp-1']))
    expect((await site.run(plan, withoutRepository)).outcome).toEqual({ outcome: 'succeeded' })
    expect(await nodes()).toEqual(new Set(['cp-1', 'w-1']))
  })
})
