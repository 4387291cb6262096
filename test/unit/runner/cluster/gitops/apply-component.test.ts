import { expect, test } from 'vitest'
import { argocd } from '../../../../../argocd/index.ts'
import { awaitCluster } from '../../../../../runner/cluster/await-cluster.ts'
import { applyComponent } from '../../../../../runner/cluster/gitops/apply-component.ts'
import { CHANGING } from '../../../../../runner/cluster/gitops/record.ts'
import type { Lan } from '../../../../../runner/lan/lan.ts'
import type { Component, KubeObject } from '../../../../../src/core/model/component.ts'
import type { Step } from '../../../../../src/core/model/step.ts'
import { sopsOperator } from '../../../../../templates/components/sops-operator.ts'
import { sampleSpec } from '../../../renderers/sample.ts'
import { fakeCluster, node, workload } from '../fake-cluster.ts'

const NODES = [node('w-1'), node('w-2')]
const ONE_OFFLINE = [node('w-1'), node('w-2', 'Unknown')]
const TOLERANT = { tolerations: [{ operator: 'Exists' }] }
const COREDNS = {
  apiVersion: 'apps/v1',
  kind: 'Deployment',
  metadata: { name: 'coredns' },
  status: { availableReplicas: 1 },
}

function site(nodes: readonly KubeObject[], live: readonly KubeObject[], { optional = false, cni = 'cilium' } = {}) {
  const cluster = fakeCluster({ nodes, live, dns: [COREDNS] })
  const machines = [{ name: 'w-1' }, { name: 'w-2', optional }]
  const lan = {
    spec: { ...sampleSpec('argocd', undefined, true), machines, network: { cni: { kind: cni, version: '3.32.1' } } },
    engine: argocd,
    kube: async () => cluster.kube,
    sources: {
      objects: async () => live.filter(({ kind, metadata }) => kind !== 'Pod' && metadata.namespace === 'apps'),
    },
    keys: {
      deployKey: async () => ({ privateKey: 'key', publicKey: 'key' }),
      adoptAgeKeys: async () => undefined,
      ageIdentities: async () => 'identity',
    },
    clock: cluster.clock,
  } as unknown as Lan
  const context = { progress: () => undefined, signal: new AbortController().signal, deadline: 10_000 }
  const apply = (
    component = { name: cni, namespace: 'apps', secrets: [], source: { from: 'objects' } } as unknown as Component,
  ) => applyComponent.apply({ component, componentDigest: 'new' } as Step<'apply-component'>, lan, context)
  const finalCheck = () => awaitCluster.check({ kind: 'await-cluster', cluster: 'home', nodes: ['w-1'] }, lan, context)
  return { ...cluster, context, apply, finalCheck }
}

test('does not record a CNI whose agents do not run', async () => {
  const { apply, record } = site(NODES, workload('DaemonSet', 'cilium', ['stuck', 'stuck']))
  await expect(apply()).rejects.toMatchObject({
    code: 'gitops.not-available',
    what: 'DaemonSet apps/cilium (CreateContainerError) did not roll out',
  })
  expect(record.get('component.cilium')).toBeUndefined()
})

test.each([
  ['ErrImagePull', 5],
  ['CreateContainerError', 20],
])('gives up on agents in %s after %i minutes', async (reason, minutes) => {
  const agents = JSON.stringify(workload('DaemonSet', 'cilium', ['stuck', 'stuck']))
  const { apply, context, clock } = site(NODES, JSON.parse(agents.replaceAll('CreateContainerError', reason)))
  context.deadline = 20 * 60_000
  await expect(apply()).rejects.toMatchObject({ code: 'gitops.not-available' })
  expect(Math.round(clock.now() / 60_000)).toBe(minutes)
})

test('records neither version while only the old agents run, so that a revert is applied too', async () => {
  const [agents, ...pods] = workload('DaemonSet', 'cilium', ['w-1', 'w-2'])
  const status = { desiredNumberScheduled: 2, updatedNumberScheduled: 0, numberAvailable: 2 }
  const { apply, record } = site(NODES, [{ ...agents!, status }, ...pods])
  record.set('component.cilium', 'old')
  await expect(apply()).rejects.toMatchObject({ code: 'gitops.not-available' })
  expect(record.get('component.cilium')).toBe(CHANGING)
})

test('needs no agent and no second replica on an optional machine that is offline', async () => {
  const agents = workload('DaemonSet', 'cilium', ['w-1', 'w-2'], { available: 1, podSpec: TOLERANT })
  const operator = workload('StatefulSet', 'operator', ['w-1', 'unscheduled'])
  const { apply, record, finalCheck } = site(ONE_OFFLINE, [...agents, ...operator], { optional: true })
  await apply()
  expect(record.get('component.cilium')).toBe('new')
  expect(await finalCheck()).toBe('done')
})

test.each([
  ['its only replica', workload('StatefulSet', 'operator', ['unscheduled'])],
  [
    'an agent that the offline node does not explain',
    workload('DaemonSet', 'cilium', ['w-1', 'w-2'], { available: 1 }),
  ],
])('an offline machine does not excuse %s', async (_, live) => {
  await expect(site(ONE_OFFLINE, live, { optional: true }).apply()).rejects.toMatchObject({
    code: 'gitops.not-available',
  })
})

test('leaves pods that wait for a worker to the last step of the run', async () => {
  const { apply, objects, finalCheck } = site([node('w-1')], workload('StatefulSet', 'relay', ['unscheduled']))
  await apply()
  objects.set('nodes', NODES)
  expect(await finalCheck()).toBe('needed')
  objects.set('live', workload('StatefulSet', 'relay', ['w-2']))
  expect(await finalCheck()).toBe('done')
})

test("waits until Calico's operator has updated the agents", async () => {
  const agents = (version: string): KubeObject => ({
    apiVersion: 'apps/v1',
    kind: 'DaemonSet',
    metadata: { name: 'calico-node', namespace: 'calico-system' },
    spec: { template: { spec: { containers: [{ name: 'calico-node', image: `calico/node:v${version}` }] } } },
  })
  const apply = (live: readonly KubeObject[]) => site(NODES, live, { cni: 'calico' }).apply()
  await expect(apply([])).rejects.toMatchObject({ what: expect.stringContaining('NotFound') })
  await expect(apply([agents('3.31.4')])).rejects.toMatchObject({ what: 'calico-node still runs Calico 3.31.4' })
  await expect(apply([agents('3.32.1')])).resolves.toBeUndefined()
})

test('gives the SOPS operator the Secret that its pod mounts, and nothing to an engine that may not exist yet', async () => {
  const { apply, applied } = site(NODES, [])
  await apply(sopsOperator())
  expect(applied.map(({ kind, metadata }) => `${kind} ${metadata.name}`)).toEqual([
    'Namespace sops-secrets-operator',
    'Secret sops-age',
  ])
})
