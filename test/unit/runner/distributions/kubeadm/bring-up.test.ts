import { expect, test } from 'vitest'
import { blueprint } from '../../../../../src/blueprint/blueprint.ts'
import { conditionOf, statusOf } from '../../../../../src/core/model/conditions.ts'
import { noFacts } from '../../../../../src/core/model/facts.ts'
import { ownerMark } from '../../../../../src/core/model/owner-mark.ts'
import { planCluster } from '../../../../../src/core/planner/plan-cluster.ts'
import { simulatedSite, CP_1, only, W_1, withoutRepository, type Site } from '../../simulated-site.ts'

const nodes = async ({ lan }: Site) =>
  (await (await lan.kube()).list('v1', 'Node')).map(({ metadata }) => metadata.name)
const failures = ({ outcome }: Awaited<ReturnType<Site['run']>>) =>
  outcome.outcome === 'stopped' ? outcome.failed.map(({ step, problem }) => `${step}: ${problem.code}`) : []

test('builds a cluster from two hosts, and a second run changes nothing', async () => {
  await using site = await simulatedSite({ prepared: false })
  const plan = site.firstPlan()
  const first = await site.run(plan, withoutRepository)
  expect(first.outcome).toEqual({ outcome: 'succeeded' })
  expect(await nodes(site)).toEqual(['cp-1', 'w-1'])
  const dns = await (
    await site.lan.kube()
  ).get({ apiVersion: 'apps/v1', kind: 'Deployment', namespace: 'kube-system', name: 'coredns' })
  expect(statusOf(dns)['availableReplicas']).toBeGreaterThan(0)

  const mutations = () => ['cp-1', 'w-1'].map((name) => site.world.hosts.mutations(name).length)
  const before = mutations()
  const again = await site.run(plan, withoutRepository)
  expect(again.outcome).toEqual({ outcome: 'succeeded' })
  expect(again.done).toHaveLength(first.done.length)
  expect(again.done.filter((line) => !line.endsWith(' already'))).toEqual([])
  expect(mutations()).toEqual(before)
})

test('a prepared worker has the images that it needs to become Ready before it joins', async () => {
  await using site = await simulatedSite({ prepared: false, cni: '{ kind: flannel }' })
  expect(failures(await site.run(site.firstPlan(), only('await-host', 'prepare-host')))).toEqual([])
  const { stdout } = await site.world.hosts.runAsRoot('w-1', 'ctr -n k8s.io images ls')
  expect(stdout.trim().replace(/:.*/g, '').split('\n')).toEqual([
    'ghcr.io/flannel-io/flannel-cni-plugin',
    'ghcr.io/flannel-io/flannel',
    'registry.k8s.io/kube-proxy',
    'registry.k8s.io/pause',
  ])
})

test('joins control planes one at a time, each as an etcd member', async () => {
  const others = [
    { name: 'cp-2', address: '10.4.0.12', role: 'control-plane' as const },
    { name: 'cp-3', address: '10.4.0.13', role: 'control-plane' as const },
  ]
  await using site = await simulatedSite({
    machines: [CP_1, ...others],
    endpoint: '{ address: 10.4.0.10, port: 6443, keptBy: external }',
  })
  expect(failures(await site.run(site.firstPlan(), withoutRepository))).toEqual([])
  expect(await nodes(site)).toEqual(['cp-1', 'cp-2', 'cp-3'])
  expect(site.world.kube.clusters.map((cluster) => cluster.etcdMembers().length)).toEqual([3])
})

test('detects that an init succeeded although its response was lost', async () => {
  await using site = await simulatedSite()
  const plan = site.firstPlan()
  await site.run(plan, only('await-host', 'prepare-host'))
  site.world.setFaults({ hosts: { connectionResetAfter: { match: 'bash -s', calls: [2] } } })
  const { outcome, events } = await site.run(plan, only('init-control-plane'))
  expect(events).toContainEqual(expect.objectContaining({ text: expect.stringMatching(/^trying again: /) }))
  expect(outcome).toEqual({ outcome: 'succeeded' })
  expect(site.world.kube.clusters).toHaveLength(1)
  expect(site.world.hosts.mutations('cp-1').filter((line) => line === 'kubeadm init')).toHaveLength(1)
})

test('plans the rest of an interrupted join although the Node already exists', async () => {
  await using site = await simulatedSite({ machines: [CP_1, W_1] })
  await site.run(
    site.firstPlan(),
    only('await-host', 'prepare-host', 'init-control-plane', 'apply-component', 'join-node'),
  )
  const joins = async () =>
    (await site.changed((text) => text).plan()).plan?.steps.filter(({ step }) => step.kind === 'join-node') ?? []
  expect(await joins()).toEqual([])
  await site.world.hosts.runAsRoot('w-1', 'mv /var/lib/slipway/joined /var/lib/slipway/making')
  const [join] = await joins()
  expect(join).toMatchObject({ id: 'join-node/w-1' })
  const { plan } = await site.changed((text) => text).plan()
  expect(failures(await site.run(plan!, only('join-node')))).toEqual([])
  expect(await joins()).toEqual([])
})

test('rejoins a machine that lost power during its join while its Node is still Ready', async () => {
  await using site = await simulatedSite({ machines: [CP_1, W_1] })
  const plan = site.firstPlan()
  await site.run(plan, only('await-host', 'prepare-host', 'init-control-plane', 'apply-component', 'join-node'))
  // kubeadm's last writes never reached the disk.
  const cutOff = 'mv /var/lib/slipway/joined /var/lib/slipway/making && rm /etc/kubernetes/kubelet.conf'
  await site.world.hosts.runAsRoot('w-1', cutOff)
  expect(failures(await site.run(plan, only('join-node')))).toEqual([])
  expect(await nodes(site)).toEqual(['cp-1', 'w-1'])
})

test('deletes the Node if an interrupted join is reset and the next attempt fails', async () => {
  await using site = await simulatedSite({ machines: [CP_1, W_1] })
  const plan = site.firstPlan()
  await site.run(plan, only('await-host', 'prepare-host', 'init-control-plane', 'apply-component', 'join-node'))
  expect(await nodes(site)).toEqual(['cp-1', 'w-1'])
  // The join was interrupted, and a setting that kubeadm requires is gone.
  const spoil =
    'mv /var/lib/slipway/joined /var/lib/slipway/making && systemctl stop kubelet && sysctl -w net.ipv4.ip_forward=0'
  await site.world.hosts.runAsRoot('w-1', spoil)
  const w1 = { apiVersion: 'v1', kind: 'Node', name: 'w-1' }
  const ready = async () => conditionOf(await (await site.lan.kube()).get(w1), 'Ready')?.status
  await expect.poll(ready, { timeout: 60_000 }).not.toBe('True')
  expect(failures(await site.run(plan, only('join-node')))).toEqual(['join-node/w-1: kubeadm.join'])
  expect(await nodes(site)).toEqual(['cp-1'])
})

test('refuses to initialize a second cluster, and keeps the credentials of the first', async () => {
  const others = [
    { name: 'cp-2', address: '10.4.0.12', role: 'control-plane' as const },
    { name: 'cp-3', address: '10.4.0.13', role: 'control-plane' as const },
  ]
  await using site = await simulatedSite({
    machines: [CP_1, ...others],
    endpoint: '{ address: 10.4.0.10, port: 6443, keptBy: external }',
  })
  const plan = site.firstPlan()
  expect(
    failures(await site.run(plan, ({ id }) => ['prepare-host/cp-1', 'init-control-plane/cp-1'].includes(id))),
  ).toEqual([])
  const credentials = site.keys.kubeconfig()
  // The new machine comes first in the spec, and the plan was made while the cluster was unreachable.
  const spec = { ...site.spec, machines: site.spec.machines.toReversed() }
  const { plan: blind } = planCluster(spec, blueprint(spec), noFacts('home'))
  const init = ({ id }: { readonly id: string }) => ['prepare-host/cp-3', 'init-control-plane/cp-3'].includes(id)
  expect(failures(await site.run(blind!, init, { ...site.lan, spec }))).toEqual([
    'init-control-plane/cp-3: kube.cluster-answers',
  ])
  expect(site.world.kube.clusters).toHaveLength(1)
  expect(site.keys.kubeconfig()).toBe(credentials)
})

test('replaces a lost cluster with an empty one only if the plan says so', async () => {
  await using site = await simulatedSite()
  const plan = site.firstPlan()
  expect(failures(await site.run(plan, only('await-host', 'prepare-host', 'init-control-plane')))).toEqual([])
  const credentials = site.keys.kubeconfig()
  // Equivalent to a reinstall.
  await site.world.hosts.runAsRoot('cp-1', 'kubeadm reset -f; rm -rf /var/lib/slipway')
  const agreed = plan.steps.map((one) =>
    one.step.kind === 'init-control-plane' ? { ...one, step: { ...one.step, anew: true as const } } : one,
  )
  const again = only('prepare-host', 'init-control-plane')
  expect(failures(await site.run(plan, again))).toEqual(['init-control-plane/cp-1: kube.cluster-lost'])
  expect(site.keys.kubeconfig()).toBe(credentials)
  expect(failures(await site.run({ ...plan, steps: agreed }, again))).toEqual([])
  expect(site.keys.kubeconfig()).not.toBe(credentials)
})

test('resets and repeats an init that a reboot interrupted', async () => {
  await using site = await simulatedSite()
  const plan = site.firstPlan()
  await site.run(plan, only('await-host', 'prepare-host'))
  // The ownership marker is written before kubeadm runs.
  site.world.hosts.writeFile('cp-1', '/var/lib/slipway/cluster', `${ownerMark(site.spec, 'cp-1')}\n`)
  site.world.hosts.writeFile('cp-1', '/var/lib/slipway/making', '2026-11-21T12:00:00Z\n')
  site.world.hosts.writeFile('cp-1', '/etc/kubernetes/manifests/kube-apiserver.yaml', 'half done\n')
  site.world.hosts.writeFile('cp-1', '/var/lib/etcd/member/snap/db', '')
  // SSH is up, but the container runtime is not.
  await site.world.hosts.runAsRoot('cp-1', 'systemctl stop containerd')
  expect(failures(await site.run(plan, only('init-control-plane')))).toEqual([])
  expect(await nodes(site)).toEqual(['cp-1'])
})

test('never resets a healthy member whose `joined` marker is missing', async () => {
  await using site = await simulatedSite()
  const plan = site.firstPlan()
  const making = only(
    'await-host',
    'prepare-host',
    'init-control-plane',
    'apply-component',
    'join-node',
    'await-cluster',
  )
  expect(failures(await site.run(plan, making))).toEqual([])
  for (const name of ['cp-1', 'w-1']) await site.world.hosts.runAsRoot(name, 'rm /var/lib/slipway/joined')
  expect(failures(await site.run(plan, only('init-control-plane')))).toEqual([
    'init-control-plane/cp-1: kube.cluster-answers',
  ])
  expect(failures(await site.run(plan, only('join-node')))).toEqual([])
  const resets = ['cp-1', 'w-1'].flatMap((name) =>
    site.world.hosts.mutations(name).filter((line) => line.includes('reset')),
  )
  expect(resets).toEqual([])
  expect(site.world.hosts.readFile('w-1', '/var/lib/slipway/joined')).toBeDefined()
})

test('does not touch a node that another tool created', async () => {
  await using site = await simulatedSite({ prepared: false })
  site.world.hosts.writeFile('cp-1', '/etc/kubernetes/kubelet.conf', 'somebody else\n')
  const before = site.world.hosts.mutations('cp-1').length
  const plan = site.firstPlan()
  const result = await site.run(plan, ({ id }) => id === 'prepare-host/cp-1')
  expect(failures(result)).toEqual(['prepare-host/cp-1: host.another-cluster'])
  expect(failures(await site.run(plan, only('init-control-plane')))).toEqual([
    'init-control-plane/cp-1: host.another-cluster',
  ])
  expect(site.world.hosts.mutations('cp-1')).toHaveLength(before)
})

test("does not touch a host with another cluster's marker", async () => {
  await using site = await simulatedSite({ prepared: false })
  const other = 'slipway:cluster=other;machine=cp-1;repo=git.example/jane/homelab\n'
  site.world.hosts.writeFile('cp-1', '/var/lib/slipway/cluster', other)
  const plan = site.firstPlan()
  for (const kind of ['prepare-host', 'init-control-plane'] as const)
    expect(failures(await site.run(plan, ({ id }) => id === `${kind}/cp-1`))).toEqual([
      `${kind}/cp-1: host.another-cluster`,
    ])
  expect(site.world.hosts.readFile('cp-1', '/var/lib/slipway/cluster')).toBe(other)
})

test('stops a superseded run at its next script', async () => {
  await using site = await simulatedSite({ prepared: false })
  site.world.hosts.writeFile('cp-1', '/var/lib/slipway/fence', '7\n')
  const plan = site.firstPlan()
  const late = await site.run(plan, ({ id }) => id === 'prepare-host/cp-1')
  expect(failures(late)).toEqual(['prepare-host/cp-1: host.fenced'])
  expect(site.world.hosts.readFile('cp-1', '/var/lib/slipway/prepared')).toBeUndefined()
  const newer = await site.run(plan, ({ id }) => id === 'prepare-host/cp-1', { ...site.lan, fence: 8 })
  expect(failures(newer)).toEqual([])
  expect(site.world.hosts.readFile('cp-1', '/var/lib/slipway/fence')?.trim()).toBe('8')
})

test("applies the spec's labels and taints, and keeps unmanaged ones", async () => {
  await using site = await simulatedSite({
    machines: [CP_1, { ...W_1, more: "labels: { shelf: top }\n      taints: ['gpu=yes:PreferNoSchedule']" }],
  })
  const plan = site.firstPlan()
  expect(failures(await site.run(plan, withoutRepository))).toEqual([])
  const kube = await site.lan.kube()
  const ref = { apiVersion: 'v1', kind: 'Node', name: 'w-1' }
  expect((await kube.get(ref))?.metadata.labels).toMatchObject({ shelf: 'top' })
  await kube.patch(ref, { metadata: { labels: { shelf: 'floor', theirs: 'yes' } } })
  const again = await site.run(plan, only('label-node'))
  expect(again.done).toEqual(['label-node/w-1 applied'])
  const node = await kube.get(ref)
  expect(node?.metadata.labels).toMatchObject({ shelf: 'top', theirs: 'yes' })
  expect(node).toMatchObject({
    spec: { taints: expect.arrayContaining([{ key: 'gpu', value: 'yes', effect: 'PreferNoSchedule' }]) },
  })
  expect(node?.metadata.annotations).toMatchObject({ 'slipway.dev/labels': 'shelf', 'slipway.dev/taints': 'gpu' })
})

test('keeps the token and kubeconfig out of process lists, events and host disks', async () => {
  await using site = await simulatedSite()
  const { events, outcome } = await site.run(site.firstPlan(), withoutRepository)
  expect(outcome).toEqual({ outcome: 'succeeded' })
  const token = site.keys.bootstrapToken()
  expect(token).toMatch(/^[a-z0-9]{6}\.[a-z0-9]{16}$/)
  const secret = token?.split('.')[1] ?? 'none'
  const seen = JSON.stringify([events, site.world.hosts.commands(), site.world.hosts.processes()])
  expect(seen).toContain('kubeadm join --config')
  expect(seen).not.toContain(secret)
  expect(seen).not.toContain('client-key-data')
  for (const name of ['cp-1', 'w-1'])
    expect(site.world.hosts.readFile(name, '/run/slipway/kubeadm.yaml')).toBeUndefined()
})
