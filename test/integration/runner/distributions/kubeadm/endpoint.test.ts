import { expect, test } from 'vitest'
import { readKubeconfig } from '../../../../../runner/clients/kubeconfig.ts'
import type { PlannedStep } from '../../../../../src/core/model/step.ts'
import { kindsCoveredBy } from '../../../../e2e/step-coverage.ts'
import { CP_1, impatient, only, simulatedSite, type Site, W_1 } from '../../../../unit/runner/simulated-site.ts'

const FLANNEL = '{ kind: flannel }'
const CP_2 = { name: 'cp-2', address: '10.4.0.12', role: 'control-plane' } as const
const CP_3 = { name: 'cp-3', address: '10.4.0.13', role: 'control-plane' } as const
const OWN = 'https://10.4.0.11:6443'

type Edit = (text: string) => string

const withEndpoint =
  (endpoint?: string, ...without: readonly string[]): Edit =>
  (text) =>
    text
      .replace('gitops: { engine: flux }', 'gitops: none')
      .replace(/^ {2}endpoint: .*\n/m, '')
      .replace('  network:', endpoint === undefined ? '$&' : `  endpoint: ${endpoint}\n$&`)
      .replaceAll(/^ {4}- name: (\S+)\n(?: {6}.*\n)+/gm, (entry, name: string) => (without.includes(name) ? '' : entry))

/** Plans from the current facts, and runs the selected steps. */
async function apply(site: Site, edit: Edit, selected?: (step: PlannedStep) => boolean, waits = true) {
  const { hands, plan: makePlan } = site.changed(edit)
  const { plan, problems } = await makePlan()
  if (plan === undefined) throw new Error(problems.map(({ what }) => what).join('\n'))
  const { outcome, events, done } = await site.run(plan, selected, waits ? hands : impatient(hands))
  const failures = outcome.outcome === 'stopped' ? outcome.failed.map(({ problem }) => problem.toJSON()) : []
  return { plan, events, failures, applied: done.flatMap((line) => /^(\S+) applied$/.exec(line)?.[1] ?? []) }
}

async function remaining(site: Site, edit: Edit) {
  return (await site.changed(edit).plan()).plan?.steps.map(({ id }) => id)
}

/** Every server URL that a client of the cluster uses. */
async function servers({ world, keys }: Site) {
  const { stdout } = await world.kube.clusters[0]!.kubectl(['get', 'configmaps,daemonsets', '-A', '-o', 'json'], '')
  const files = world.hosts
    .names()
    .flatMap((name) => ['admin', 'super-admin', ...(name === 'cp-1' ? [] : ['kubelet'])].map((file) => [name, file]))
    .map(([name, file]) => world.hosts.readFile(name!, `/etc/kubernetes/${file}.conf`) ?? '')
  const text = [stdout, ...files, keys.kubeconfig()].join('\n')
  const urls = [...text.matchAll(/(?:server: https:\/\/|controlPlaneEndpoint: "?)([\w.:-]+)/g)].map(([, url]) => url)
  const cni = /"KUBERNETES_SERVICE_HOST",\s*"value": "(.*?)".*?"value": "(\d+)"/s.exec(stdout)
  return [...new Set([...urls, ...(cni === null ? [] : [`${cni[1]}:${cni[2]}`])])].toSorted()
}

const shared = ({ world }: Site) =>
  world.kube.clusters[0]!.endpoints().filter((endpoint) => !/^10\.4\.0\.1[123]:/.test(endpoint))

test('takes one control plane to three behind kube-vip, then to another address and back halfway', async () => {
  await using site = await simulatedSite({
    machines: [CP_1, CP_2, CP_3, W_1],
    cni: FLANNEL,
    endpoint: '{ address: 10.4.0.10 }',
  })
  expect((await apply(site, withEndpoint(undefined, 'cp-2', 'cp-3'))).failures).toEqual([])
  expect(await servers(site)).toEqual(['10.4.0.11:6443'])

  const first = withEndpoint('{ address: 10.4.0.10, certSANs: [k8s.home.example] }')
  const { failures, applied, events } = await apply(site, first)
  expect(failures).toEqual([])
  expect(applied.filter((id) => !id.startsWith('await-'))).toEqual([
    'begin-endpoint-move/home',
    'certify-endpoint/cp-1',
    'update-kube-vip/cp-1/move',
    'switch-endpoint/cp-1',
    'switch-endpoint/w-1',
    'store-endpoint/home',
    'apply-component/flannel',
    'finish-endpoint-move/home',
    'join-node/cp-2',
    'join-node/cp-3',
  ])
  expect(events.flatMap((event) => (event.kind === 'step-done' ? event.step.split('/')[0] : []))).toEqual(
    expect.arrayContaining([...kindsCoveredBy('test/integration/runner/distributions/kubeadm/endpoint.test.ts')]),
  )
  expect(events).toContainEqual(expect.objectContaining({ step: 'finish-endpoint-move/home', warning: true }))
  expect(await servers(site)).toEqual(['10.4.0.10:6443'])
  const cluster = site.world.kube.clusters[0]!
  expect(cluster.presents('10.4.0.10:6443', 'k8s.home.example')).toBe(true)
  const proxy = await cluster.kubectl(['-n', 'kube-system', 'get', 'daemonset', 'kube-proxy', '-o', 'json'], '')
  expect(JSON.parse(proxy.stdout)).toMatchObject({
    spec: { template: { metadata: { annotations: { 'slipway.dev/endpoint': 'https://10.4.0.10:6443' } } } },
  })
  expect(await remaining(site, first)).toEqual([])

  const second = withEndpoint('{ address: 10.4.0.20 }')
  const half = ({ id, step }: PlannedStep): boolean =>
    ['begin-endpoint-move', 'certify-endpoint', 'switch-endpoint'].includes(step.kind) || id.endsWith('/move')
  expect((await apply(site, second, half)).failures).toEqual([])
  expect(await servers(site)).toEqual(['10.4.0.10:6443', '10.4.0.20:6443'])
  expect(shared(site)).toEqual(['10.4.0.10:6443', '10.4.0.20:6443'])

  expect((await apply(site, first)).failures).toEqual([])
  expect(await servers(site)).toEqual(['10.4.0.10:6443'])
  expect(shared(site)).toEqual(['10.4.0.10:6443'])
  expect(await remaining(site, first)).toEqual([])

  expect((await apply(site, second)).failures).toEqual([])
  expect(await servers(site)).toEqual(['10.4.0.20:6443'])
  expect(shared(site)).toEqual(['10.4.0.20:6443'])
  expect(await remaining(site, second)).toEqual([])
})

test('moves no client to an endpoint that does not work, and leaves one that is gone', async () => {
  await using site = await simulatedSite({ cni: FLANNEL })
  const { hosts, lan } = site.world
  const own = withEndpoint()
  expect((await apply(site, own)).failures).toEqual([])
  const cluster = site.world.kube.clusters[0]!

  lan.listen('10.4.0.10', 80, (socket) => socket.destroy())
  const taken = await apply(site, withEndpoint('{ address: 10.4.0.10 }'))
  expect(taken).toMatchObject({ failures: [{ code: 'host.address-in-use' }], applied: [] })
  expect(await remaining(site, own)).toEqual([])

  const named = withEndpoint('{ address: k8s.home.example, port: 8443, managedBy: external }')
  const faultOf = async () => (await apply(site, named, undefined, false)).failures
  const fault = (what: RegExp) => [{ code: 'kube.endpoint-unreachable', what: expect.stringMatching(what) as string }]
  expect(await faultOf()).toMatchObject(fault(/does not resolve on cp-1/))
  for (const name of ['cp-1', 'w-1']) await hosts.runAsRoot(name, 'echo 10.4.0.30 k8s.home.example >> /etc/hosts')
  expect(await faultOf()).toMatchObject(fault(/cp-1 does not reach the API/))
  cluster.loadBalancer('10.4.0.30:8443', 'up')
  expect(await faultOf()).toMatchObject(fault(/but the runner does not/))
  expect(await servers(site)).toEqual(['10.4.0.11:6443'])

  // The run skips the step of an optional node that goes offline.
  lan.name('k8s.home.example', '10.4.0.30')
  const skipped = await apply(site, named, ({ id }) => id !== 'switch-endpoint/w-1')
  expect(skipped.failures).toMatchObject([{ code: 'kubeadm.endpoint' }])
  expect(readKubeconfig(site.keys.kubeconfig()!).server).toBe(OWN)

  expect((await apply(site, named)).failures).toEqual([])
  expect(await servers(site)).toEqual(['k8s.home.example:8443'])
  expect(await remaining(site, named)).toEqual([])

  cluster.loadBalancer('10.4.0.30:8443', 'down')
  expect((await apply(site, withEndpoint('{ address: 10.4.0.9 }'))).failures).toEqual([])
  expect(await servers(site)).toEqual(['10.4.0.9:6443'])
})

test('moves the clients in a datastore that was restored from before the move', async () => {
  await using site = await simulatedSite({ machines: [CP_1] })
  expect((await apply(site, withEndpoint())).failures).toEqual([])
  const cluster = site.world.kube.clusters[0]!
  const before = cluster.saveEtcd()
  const moved = withEndpoint('{ address: 10.4.0.10 }')
  expect((await apply(site, moved)).applied).toContain('apply-component/cilium')
  const after = cluster.saveEtcd()

  cluster.loadEtcd(before)
  const { failures, applied } = await apply(site, moved, (step) => !only('await-cluster')(step))
  expect(failures).toEqual([])
  expect(applied).toEqual([
    'begin-endpoint-move/home',
    'store-endpoint/home',
    'apply-component/cilium',
    'finish-endpoint-move/home',
  ])
  expect(await servers(site)).toEqual(['10.4.0.10:6443'])

  cluster.loadEtcd(after)
  expect(await remaining(site, moved)).toEqual([])
})
