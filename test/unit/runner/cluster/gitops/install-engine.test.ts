import { expect, test } from 'vitest'
import { installEngine } from '../../../../../runner/cluster/gitops/install-engine.ts'
import type { ActionContext } from '../../../../../runner/executor/action.ts'
import type { KubeApi, ObjectRef } from '../../../../../runner/clients/kube-api.ts'
import type { Lan } from '../../../../../runner/lan/lan.ts'
import type { Component, KubeObject } from '../../../../../src/core/model/component.ts'
import type { Step } from '../../../../../src/core/model/step.ts'

const component = { name: 'engine', namespace: 'engine-system', source: { from: 'objects', version: '1', objects: [] } }
const step = {
  kind: 'install-engine',
  cluster: 'home',
  engine: 'argocd',
  version: '3.4.4',
  components: [component as unknown as Component],
  componentsDigest: 'new',
  mirrors: { charts: {}, manifests: {}, binaries: {} },
  kubernetesVersion: '1.36.3',
} as unknown as Step<'install-engine'>

const deployment: KubeObject = {
  apiVersion: 'apps/v1',
  kind: 'Deployment',
  metadata: { name: 'server', namespace: 'engine-system' },
  spec: { replicas: 1 },
}

/** A cluster with one node. `available` controls the availability of the engine's Deployment. */
function site(taints: readonly object[], available: number, status: object = {}) {
  let now = 0
  const data: Record<string, string | null> = { 'engine.pointed': 'old', 'engine.installed': 'old' }
  const trail: string[] = []
  const pending = {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name: 'server-1', namespace: 'engine-system' },
    status: { phase: 'Pending', conditions: [{ type: 'PodScheduled', status: 'False', reason: 'Unschedulable' }] },
  }
  const kube = {
    async get({ kind }: ObjectRef) {
      if (kind === 'ConfigMap') return { data: Object.fromEntries(Object.entries(data).filter(([, v]) => v !== null)) }
      return {
        ...deployment,
        metadata: { ...deployment.metadata, generation: 2 },
        status: { observedGeneration: 2, replicas: 1, updatedReplicas: 1, availableReplicas: available, ...status },
      }
    },
    async list(_version: string, kind: string) {
      if (kind === 'Pod') return available > 0 ? [] : [pending]
      return [{ apiVersion: 'v1', kind: 'Node', metadata: { name: 'cp-1' }, spec: { taints } }]
    },
    async apply() {
      trail.push(`apply, pointed ${data['engine.pointed'] ?? 'nowhere'}`)
    },
    async patch(_ref: ObjectRef, patch: { readonly data: Record<string, string | null> }) {
      Object.assign(data, patch.data)
    },
  } as unknown as KubeApi
  const clock = { now: () => now, sleep: async (ms: number) => void (now += ms) }
  const lan = {
    spec: {},
    kube: async () => kube,
    sources: { objects: async () => [deployment] },
    clock,
  } as unknown as Lan
  const context: ActionContext = {
    progress: () => undefined,
    signal: new AbortController().signal,
    deadline: installEngine.timeoutMs,
  }
  return { apply: () => installEngine.apply(step, lan, context), data, trail, elapsed: () => now }
}

test('requires point-engine again after a reinstall, which resets the known hosts', async () => {
  const { apply, data, trail } = site([], 1)
  await apply()
  expect(trail).toEqual(['apply, pointed nowhere'])
  expect(data).toMatchObject({ 'engine.pointed': null, 'engine.installed': 'new' })
})

test('reports unschedulable pods and the taints well before the step times out', async () => {
  const taint = { key: 'node-role.kubernetes.io/control-plane', effect: 'NoSchedule' }
  const { apply, elapsed } = site([taint], 0)
  await expect(apply()).rejects.toMatchObject({
    code: 'gitops.nowhere-to-run',
    what: expect.stringContaining('cp-1 (node-role.kubernetes.io/control-plane)'),
  })
  expect(elapsed()).toBeLessThan(installEngine.timeoutMs / 4)
})

test('waits for a node that is not ready yet', async () => {
  const { apply } = site([{ key: 'node.kubernetes.io/not-ready', effect: 'NoSchedule' }], 0)
  await expect(apply()).rejects.toMatchObject({ code: 'gitops.not-available' })
})

test.each([
  ['the new pod is not available beside the old one', { replicas: 2 }],
  ['the controller has not seen the new version', { observedGeneration: 1 }],
  ['no new pod could be created', { updatedReplicas: 0 }],
])('does not record an upgrade as done while %s', async (_, status) => {
  const { apply, data } = site([], 1, status)
  await expect(apply()).rejects.toMatchObject({ code: 'gitops.not-available' })
  expect(data['engine.installed']).not.toBe('new')
})
