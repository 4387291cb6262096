import { existsSync, mkdtempSync } from 'node:fs'
import { connect, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { parse, stringify } from 'yaml'
import type { Dial } from '../../../../runner/clients/https-agent.ts'
import { kubeClient } from '../../../../runner/clients/kube-client.ts'
import { readKubeconfig } from '../../../../runner/clients/kubeconfig.ts'
import { systemClock } from '../../../../runner/clients/system-clock.ts'
import { at } from '../../../../sim/kube/object.ts'
import type { KubeObject } from '../../../../src/core/model/component.ts'
import type { Clock } from '../../../../src/ports/clock.ts'
import type { LanMap } from '../../sim/kube-fixture.ts'
import { node, startedCluster, TOKEN, until } from '../../sim/kube-fixture.ts'

/** A clock whose sleeps take milliseconds but advance its time in full. */
function fastClock(): Clock {
  let skipped = 0
  return {
    now: () => Date.now() + skipped,
    sleep: async (ms, signal) => {
      skipped += ms
      await systemClock.sleep(5, signal)
    },
  }
}

const through =
  (lan: LanMap): Dial =>
  (host, port) =>
    new Promise<Socket>((resolve, reject) => {
      const target = lan.ports.get(`${host}:${port}`)
      if (target === undefined) return reject(new Error(`nothing is at ${host}:${port}`))
      const socket = connect(target, '127.0.0.1', () => resolve(socket))
      socket.once('error', reject)
    })

type Started = Awaited<ReturnType<typeof startedCluster>>
const clientOf = ({ lan, cluster }: Started, dial = through(lan)) =>
  kubeClient(cluster.kubeconfig('admin', 'https://10.4.0.10:6443'), dial, fastClock())

const configMap = (name: string, data: Record<string, string>, namespace?: string): KubeObject => ({
  apiVersion: 'v1',
  kind: 'ConfigMap',
  metadata: { name, ...(namespace === undefined ? {} : { namespace }) },
  data,
})

const definition: KubeObject = {
  apiVersion: 'apiextensions.k8s.io/v1',
  kind: 'CustomResourceDefinition',
  metadata: { name: 'kettles.home.example' },
  spec: {
    group: 'home.example',
    scope: 'Namespaced',
    names: { plural: 'kettles', singular: 'kettle', kind: 'Kettle', listKind: 'KettleList' },
    versions: [
      {
        name: 'v1',
        served: true,
        storage: true,
        schema: { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } },
      },
    ],
  },
}

const kettle: KubeObject = {
  apiVersion: 'home.example/v1',
  kind: 'Kettle',
  metadata: { name: 'kitchen', namespace: 'tea' },
  spec: { litres: 2 },
}

test('applies objects in any order, and reapplying changes only what differs', async () => {
  await using started = await startedCluster()
  const kube = clientOf(started)
  const namespace = { apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'tea' } }
  await kube.apply([kettle, configMap('cups', { count: '4' }), definition, namespace], { namespace: 'tea' })
  expect(
    await kube.get({ apiVersion: 'home.example/v1', kind: 'Kettle', namespace: 'tea', name: 'kitchen' }),
  ).toMatchObject({ spec: { litres: 2 } })
  const ref = { apiVersion: 'v1', kind: 'ConfigMap', namespace: 'tea', name: 'cups' }
  const before = await kube.get(ref)
  expect(before).toMatchObject({ data: { count: '4' } })
  await kube.apply([configMap('cups', { count: '4' })], { namespace: 'tea' })
  expect((await kube.get(ref))?.metadata).toEqual(before?.metadata)
  await kube.close()
})

test('waits for a CRD that is installed later', async () => {
  await using started = await startedCluster()
  const kube = clientOf(started)
  await kube.apply([{ apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'tea' } }])
  const waiting = kube.apply([kettle])
  await kube.apply([definition])
  await waiting
  expect(await kube.list('home.example/v1', 'Kettle')).toHaveLength(1)
  await kube.close()
})

test('names the object and its kind if the CRD never appears', async () => {
  await using started = await startedCluster()
  const kube = clientOf(started)
  await expect(kube.apply([kettle])).rejects.toMatchObject({
    code: 'kube.apply',
    what: 'applying Kettle "kitchen": the cluster does not serve the kind "Kettle" in "home.example/v1"',
  })
  expect(await kube.get({ apiVersion: 'home.example/v1', kind: 'Kettle', name: 'kitchen' })).toBeUndefined()
  await kube.close()
})

test('gets, lists by selector, patches and deletes', async () => {
  await using started = await startedCluster()
  await started.cluster.join({
    token: TOKEN,
    caCertHashes: [started.cluster.caCertHash],
    node: node('w-1', '10.4.0.21'),
  })
  const kube = clientOf(started)
  expect(await kube.version()).toBe('v1.36.3')
  expect(await kube.apiVersions()).toEqual(expect.arrayContaining(['apps/v1', 'networking.k8s.io/v1']))
  expect((await kube.list('v1', 'Node')).map(({ kind, metadata }) => [kind, metadata.name])).toEqual([
    ['Node', 'cp-1'],
    ['Node', 'w-1'],
  ])
  expect(await kube.list('v1', 'Node', { labelSelector: 'node-role.kubernetes.io/control-plane' })).toHaveLength(1)
  const ref = { apiVersion: 'v1', kind: 'Node', name: 'w-1' }
  const patched = await kube.patch(ref, { metadata: { labels: { shelf: 'top' } } })
  expect(patched.metadata.labels).toMatchObject({ shelf: 'top' })
  await kube.delete(ref)
  await kube.delete(ref)
  expect(await kube.get(ref)).toBeUndefined()
  await kube.close()
})

test('retries a deferred request and reports the reason for a rejected one', async () => {
  await using started = await startedCluster({ faults: { tooManyRequests: { calls: [1] } } })
  const kube = clientOf(started)
  expect(await kube.version()).toBe('v1.36.3')
  await expect(kube.apply([configMap('cups', {}, 'nowhere')])).rejects.toMatchObject({
    code: 'kube.apply',
    what: expect.stringContaining('namespaces "nowhere" not found'),
    retry: 'later',
  })
  await kube.close()
})

test.each(['closedConnection', 'serverError'])('repeats a read after %s, but not a write', async (fault) => {
  await using started = await startedCluster({ faults: { [fault]: { match: '/configmaps', calls: [1, 2, 4] } } })
  const kube = clientOf(started)
  expect(await kube.list('v1', 'ConfigMap', { namespace: 'kube-system' })).not.toEqual([])
  await expect(kube.create(configMap('cups', {}, 'default'))).rejects.toMatchObject({ retry: 'now' })
  await kube.close()
})

test('repeats an apply whose response was lost, with the same result', async () => {
  await using started = await startedCluster({
    faults: { timeoutAfterEffect: { match: 'configmaps/cups', calls: [1] } },
  })
  const kube = clientOf(started)
  await kube.apply([configMap('cups', { count: '4' }, 'default')])
  const found = await kube.get({ apiVersion: 'v1', kind: 'ConfigMap', namespace: 'default', name: 'cups' })
  expect(found).toMatchObject({ data: { count: '4' } })
  await kube.close()
})

test('sends no request to an API server with another CA', async () => {
  await using mine = await startedCluster({ seed: 1 })
  await using other = await startedCluster({ seed: 2 })
  const kube = clientOf(mine, through(other.lan))
  await expect(kube.version()).rejects.toMatchObject({ code: 'tls.untrusted', retry: 'never' })
  await kube.close()
})

test('reports an unreachable API server as retryable', async () => {
  await using started = await startedCluster()
  const kube = clientOf(started, () => Promise.reject(new Error('connect EHOSTUNREACH')))
  await expect(kube.version()).rejects.toMatchObject({ code: 'kube.unreachable', retry: 'now' })
  await kube.close()
})

test('rejects a kubeconfig without credentials and does not quote it', () => {
  expect(() => readKubeconfig('current-context: x\nusers: [{name: a, user: {token: very-secret}}]')).toThrow(
    expect.objectContaining({ code: 'kube.kubeconfig', what: expect.not.stringContaining('very-secret') }),
  )
})

test("applies and reads fields that the library's models rename, drop or convert", async () => {
  await using started = await startedCluster()
  const kube = clientOf(started)
  const policy = { apiVersion: 'networking.k8s.io/v1', kind: 'NetworkPolicy' }
  const spec = { podSelector: {}, ingress: [{ from: [{ podSelector: { matchLabels: { app: 'web' } } }] }] }
  await kube.apply([definition, { ...policy, metadata: { name: 'web' }, spec }])
  expect(await kube.get({ ...policy, name: 'web' })).toMatchObject({
    metadata: { namespace: 'default', creationTimestamp: expect.any(String) },
    spec,
  })
  expect(await kube.list(definition.apiVersion, definition.kind)).toContainEqual(
    expect.objectContaining({ spec: expect.objectContaining(definition['spec'] as object) }),
  )
  await kube.close()
})

test('keeps the case of object names', async () => {
  await using started = await startedCluster()
  const kube = clientOf(started)
  const role = { apiVersion: 'rbac.authorization.k8s.io/v1', kind: 'ClusterRole' }
  await kube.apply(['Reader', 'reader'].map((name) => ({ ...role, metadata: { name }, rules: [] })))
  await kube.delete({ ...role, name: 'Reader' })
  expect(await kube.get({ ...role, name: 'Reader' })).toBeUndefined()
  expect(await kube.get({ ...role, name: 'reader' })).toBeDefined()
  await kube.close()
})

test.each(['', '.', '..'])('refuses to delete an object named "%s"', async (name) => {
  await using started = await startedCluster()
  const kube = clientOf(started)
  await expect(kube.delete({ apiVersion: 'v1', kind: 'ConfigMap', name })).rejects.toMatchObject({
    code: 'kube.refused',
    retry: 'never',
  })
  await kube.close()
})

test('aborts an apply by its signal, and every request after close', async () => {
  await using started = await startedCluster()
  const kube = clientOf(started)
  const aborted = { name: 'AbortError' }
  await expect(kube.apply([configMap('cups', {})], { signal: AbortSignal.abort() })).rejects.toMatchObject(aborted)
  expect(await kube.get({ apiVersion: 'v1', kind: 'ConfigMap', name: 'cups' })).toBeUndefined()
  await kube.close()
  await expect(kube.list('apps/v1', 'Deployment')).rejects.toSatisfy((error) => !(error instanceof TypeError))
})

test('ignores exec plugins and file references in a kubeconfig', async () => {
  await using started = await startedCluster()
  const marker = join(mkdtempSync(join(tmpdir(), 'kubeconfig-')), 'plugin-ran')
  const config = parse(started.cluster.kubeconfig('admin', 'https://10.4.0.10:6443'))
  config.clusters[0].cluster['certificate-authority'] = `${marker}.crt`
  config.users[0].user['client-key'] = `${marker}.key`
  config.users[0].user.exec = { apiVersion: 'client.authentication.k8s.io/v1', command: 'touch', args: [marker] }
  const kube = kubeClient(stringify(config), through(started.lan), fastClock())
  expect(await kube.version()).toBe('v1.36.3')
  expect(existsSync(marker)).toBe(false)
  await kube.close()
})

test('reports the eviction of a missing Pod as gone, and a 429 as a refusal without retrying', async () => {
  await using started = await startedCluster({ faults: { tooManyRequests: { match: 'eviction', calls: [1] } } })
  const kube = clientOf(started)
  expect(await kube.evict('default', 'missing')).toMatchObject({ cause: 'other' })
  expect(await kube.evict('default', 'missing')).toBe('gone')
  await kube.close()
})

test('tells apart why an eviction is refused', async () => {
  await using started = await startedCluster()
  const { api } = started.cluster
  const kube = clientOf(started)
  const metadata = { name: 'web', namespace: 'shop' }
  const budget = (name: string): KubeObject => ({
    apiVersion: 'policy/v1',
    kind: 'PodDisruptionBudget',
    metadata: { ...metadata, name },
    spec: { minAvailable: 1, selector: {} },
  })
  await kube.apply([
    { apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'shop' } },
    {
      apiVersion: 'v1',
      kind: 'Pod',
      metadata,
      spec: { nodeName: 'cp-1', hostNetwork: true, containers: [{ name: 'web', image: 'web:1' }] },
    },
    budget('one'),
  ])
  const pods = api.kind('v1', 'Pod')
  await until(() => (at(api.get(pods, 'shop', 'web'), 'status', 'phase') === 'Running' ? true : undefined))
  expect(await kube.evict('shop', 'web')).toMatchObject({ cause: 'budget' })
  await kube.apply([budget('two')])
  expect(await kube.evict('shop', 'web')).toMatchObject({ cause: 'several-budgets' })

  await kube.patch({ apiVersion: 'v1', kind: 'Pod', ...metadata }, { metadata: { finalizers: ['example.org/hold'] } })
  await kube.delete({ apiVersion: 'v1', kind: 'Namespace', name: 'shop' })
  await until(() => (at(api.get(pods, 'shop', 'web'), 'status', 'phase') === 'Succeeded' ? true : undefined))
  expect(await kube.evict('shop', 'web')).toMatchObject({ cause: 'namespace-terminating' })
  await kube.close()
})
