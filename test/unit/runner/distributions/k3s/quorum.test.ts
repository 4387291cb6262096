import { expect, test } from 'vitest'
import { assertRemainingServersHealthy } from '../../../../../runner/distributions/k3s/etcd-quorum.ts'
import { leaveK3sEtcd } from '../../../../../runner/distributions/k3s/leave-etcd.ts'
import type { Lan } from '../../../../../runner/lan/lan.ts'
import { Problem } from '../../../../../src/core/base/problem.ts'
import { fastForwardClock } from '../../../../support/fast-clock.ts'
import { homeSpec, k3sOf, vm } from '../../../core/plan-spec.ts'

const context = { progress: () => undefined, signal: new AbortController().signal, deadline: 0 }
const NAMES = ['cp-1', 'cp-2', 'cp-3', 'cp-4', 'cp-5']
const node = (name: string, ready: boolean) => ({
  apiVersion: 'v1',
  kind: 'Node',
  metadata: { name },
  status: { conditions: [{ type: 'Ready', status: ready ? 'True' : 'Unknown' }] },
})

/** Five servers, three of them in the spec. Some are lost. */
function servers(lost: readonly string[]): Lan {
  const nodes = NAMES.map((name) => node(name, !lost.includes(name)))
  const machines = NAMES.slice(0, 3).map((name) => vm(name, { role: 'control-plane' }))
  return {
    spec: homeSpec({ kubernetes: k3sOf('1.36.3'), machines }),
    clock: fastForwardClock({ now: () => 0, sleep: async () => undefined }),
    kube: async () => ({
      get: async ({ name }: { name: string }) => nodes.find(({ metadata }) => metadata.name === name),
    }),
    remote: {
      run: async () => ({ exit: 0, stderr: '', stdout: `etcd=ok\nnodes=${JSON.stringify({ items: nodes })}\n` }),
    },
  } as unknown as Lan
}

test('allows removing one of two lost servers, but a running one only when all others are healthy', async () => {
  const left = await assertRemainingServersHealthy(servers(['cp-4', 'cp-5']), context, 'cp-4')
  expect(left.map(({ name }) => name)).toEqual(['cp-1', 'cp-2', 'cp-3', 'cp-5'])
  await expect(assertRemainingServersHealthy(servers(['cp-5']), context, 'cp-4')).rejects.toMatchObject({
    code: 'etcd.quorum',
  })
  // Without cp-5, two of four would be healthy, which is not a majority.
  await expect(assertRemainingServersHealthy(servers(['cp-3', 'cp-4', 'cp-5']), context, 'cp-5')).rejects.toMatchObject(
    {
      code: 'etcd.quorum',
    },
  )
})

test('waits out the API errors that follow the exit of a removed server', async () => {
  const running = node('cp-4', true)
  const annotated = (annotations: object) => () => ({ ...running, metadata: { name: 'cp-4', annotations } })
  const responses = [
    () => running,
    annotated({}),
    () => {
      throw new Problem({ code: 'kube.unreachable', what: 'connection refused', retry: 'now' })
    },
    annotated({ 'etcd.k3s.cattle.io/removed-node-name': 'cp-4' }),
  ]
  const kube = async () => ({ get: async () => responses.shift()?.(), patch: async () => undefined })
  await leaveK3sEtcd('cp-4', { ...servers([]), kube } as unknown as Lan, context)
  expect(responses).toEqual([])
})
