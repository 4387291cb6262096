import { expect, test } from 'vitest'
import { openBackup } from '../../../../../runner/backup/archive.ts'
import { takeBackup } from '../../../../../runner/backup/take-backup.ts'
import { readKubeconfig } from '../../../../../runner/clients/kubeconfig.ts'
import { restoreControlPlane } from '../../../../../runner/distributions/kubeadm/restore.ts'
import { fileStream } from '../../../../../runner/state/backup-directory.ts'
import type { BackupRecord } from '../../../../../runner/state/backup-record.ts'
import { blueprint } from '../../../../../src/blueprint/blueprint.ts'
import { noFacts } from '../../../../../src/core/model/facts.ts'
import type { PlannedStep, Step } from '../../../../../src/core/model/step.ts'
import { planCluster } from '../../../../../src/core/planner/plan-cluster.ts'
import { newAgeKey } from '../../../../../src/secrets/age.ts'
import { kindsCoveredBy } from '../../../../e2e/step-coverage.ts'
import { wideTest } from '../../../../support/breadth.ts'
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
  const urls = [...text.matchAll(/(?:server: https:\/\/|controlPlaneEndpoint: "?)([\w.:-]+)/g)].map(([, url]) => url!)
  const cni = /"KUBERNETES_SERVICE_HOST",\s*"value": "(.*?)".*?"value": "(\d+)"/s.exec(stdout)
  return [...new Set([...urls, ...(cni === null ? [] : [`${cni[1]}:${cni[2]}`])])].toSorted()
}

const shared = ({ world }: Site) =>
  world.kube.clusters[0]!.endpoints().filter((endpoint) => !/^10\.4\.0\.1[123]:/.test(endpoint))

test('takes one control plane to three behind kube-vip', async () => {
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
})

wideTest('moves kube-vip to another address, also after a revert halfway', async () => {
  await using site = await simulatedSite({
    machines: [CP_1, CP_2, CP_3, W_1],
    cni: FLANNEL,
    endpoint: '{ address: 10.4.0.10 }',
  })
  const first = withEndpoint('{ address: 10.4.0.10 }')
  expect((await apply(site, first)).failures).toEqual([])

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
  // A run that resumes after its first step checks again.
  const later = await apply(site, withEndpoint('{ address: 10.4.0.10 }'), only('update-kube-vip'))
  expect(later).toMatchObject({ failures: [{ code: 'host.address-in-use' }], applied: [] })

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
  const info = await cluster.kubectl(['-n', 'kube-public', 'get', 'configmap', 'cluster-info', '-o', 'json'], '')
  expect(info.stdout).not.toContain('jws-kubeconfig-')

  cluster.loadBalancer('10.4.0.30:8443', 'down')
  expect((await apply(site, withEndpoint('{ address: 10.4.0.9 }'))).failures).toEqual([])
  expect(await servers(site)).toEqual(['10.4.0.9:6443'])

  // The name would stop working when kube-vip is removed.
  await hosts.runAsRoot('cp-1', 'echo 10.4.0.9 vip.home.example >> /etc/hosts')
  const alias = withEndpoint('{ address: vip.home.example, managedBy: external }')
  expect((await apply(site, alias, undefined, false)).failures).toMatchObject(fault(/resolves to 10.4.0.9 on cp-1/))
})

test('restores a backup from before or after the move with the current spec', async () => {
  await using site = await simulatedSite({ machines: [CP_1] })
  const { identity, recipient } = await newAgeKey()
  const moved = withEndpoint('{ address: 10.4.0.10 }')
  const { hands } = site.changed(moved)
  const { steps } = planCluster(hands.spec, blueprint(hands.spec), noFacts('home')).plan!
  const init = steps.find(only('init-control-plane'))!.step as Step<'init-control-plane'>
  const backUp = (reason: string) => takeBackup(site.lan, { ...init, recipients: [recipient], keep: 5, reason })
  const restore = (record: BackupRecord) =>
    openBackup(fileStream(site.lan.backups.path(record)), [identity], (contents, snapshot) => {
      const { signal } = new AbortController()
      return restoreControlPlane(hands, { step: init, contents, snapshot, over: true, progress: () => {}, signal })
    })

  expect((await apply(site, withEndpoint())).failures).toEqual([])
  const before = await backUp('before the move')
  expect((await apply(site, moved)).applied).toContain('apply-component/cilium')
  const after = await backUp('after the move')

  await restore(before)
  const { failures, applied } = await apply(site, moved)
  expect(failures).toEqual([])
  expect(applied.filter((id) => !id.startsWith('await-'))).toEqual([
    'begin-endpoint-move/home',
    'store-endpoint/home',
    'apply-component/cilium',
    'finish-endpoint-move/home',
  ])
  expect(await servers(site)).toEqual(['10.4.0.10:6443'])

  await restore(after)
  expect(await remaining(site, moved)).toEqual([])
})

wideTest('leaves Calico as it is', async () => {
  await using site = await simulatedSite({ cni: '{ kind: calico }' })
  const mirrored =
    (endpoint?: string): Edit =>
    (text) =>
      withEndpoint(endpoint)(text).replaceAll('helm.cilium.io', 'docs.tigera.io')
  expect((await apply(site, mirrored())).failures).toEqual([])
  const { failures, plan } = await apply(site, mirrored('{ address: 10.4.0.10 }'))
  expect(failures).toEqual([])
  expect(plan.steps.filter(only('apply-component'))).toEqual([])
  expect(await servers(site)).toEqual(['10.4.0.10:6443'])
})
