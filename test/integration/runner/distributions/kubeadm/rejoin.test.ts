import { describe, expect, test } from 'vitest'
import { createCa, issue } from '../../../../../sim/kube/pki.ts'
import { impatient, simulatedSite, CP_1, only, W_1, type Site } from '../../../../unit/runner/simulated-site.ts'

const YEARS_MS = 3 * 365 * 24 * 3_600_000
const CERTIFICATE = '/var/lib/kubelet/pki/kubelet-client-current.pem'
const PLANES = ['cp-2', 'cp-3'].map((name, n) => ({
  name,
  address: `10.4.0.${12 + n}`,
  role: 'control-plane' as const,
}))

const MAKING = only('await-host', 'prepare-host', 'init-control-plane', 'apply-component', 'join-node', 'await-cluster')
const nodeOf = async ({ lan }: Site, name: string) => (await lan.kube()).get({ apiVersion: 'v1', kind: 'Node', name })
const kubeadmCalls = ({ world }: Site, name: string) =>
  world.hosts.mutations(name).filter((line) => /^kubeadm (init|join|reset)$/.test(line))
const problems = ({ outcome }: Awaited<ReturnType<Site['run']>>) =>
  outcome.outcome === 'stopped' ? outcome.failed.map(({ problem }) => problem) : []

/** A running cluster after `kubectl delete node`. */
async function withoutNode(site: Site, name: string) {
  const plan = site.firstPlan()
  const made = await site.run(plan, MAKING)
  if (made.outcome.outcome !== 'succeeded') throw new Error(JSON.stringify(made.outcome))
  await (await site.lan.kube()).delete({ apiVersion: 'v1', kind: 'Node', name })
  return plan
}
const joins =
  (machine: string) =>
  ({ id }: { readonly id: string }): boolean =>
    [`join-node/${machine}`, 'await-cluster/home'].includes(id)

/** Expires the kubelet's certificate, as if the machine had been off for years. */
async function outOfDate(site: Site, name: string): Promise<void> {
  const longAgo = Date.now() - YEARS_MS
  const { pem, keyPem } = await issue(
    await createCa('kubernetes', longAgo),
    { commonName: `system:node:${name}`, organizations: ['system:nodes'], usages: ['client'] },
    longAgo,
  )
  site.world.hosts.writeFile(name, CERTIFICATE, pem + keyPem, 0o600)
}

test('a worker whose Node was deleted registers again without a second join', async () => {
  await using site = await simulatedSite()
  const plan = await withoutNode(site, 'w-1')
  const again = await site.run(plan, joins('w-1'))
  expect(again.outcome).toEqual({ outcome: 'succeeded' })
  expect(again.done[0]).toBe('join-node/w-1 applied')
  expect(kubeadmCalls(site, 'w-1')).toEqual(['kubeadm join'])
  expect((await site.run(plan, joins('w-1'))).done).toEqual(['join-node/w-1 already', 'await-cluster/home already'])
})

test('a worker with an expired certificate is reset and joins again', async () => {
  await using site = await simulatedSite()
  const plan = await withoutNode(site, 'w-1')
  await outOfDate(site, 'w-1')
  const again = await site.run(plan, joins('w-1'), impatient(site.lan))
  expect(again.outcome).toEqual({ outcome: 'succeeded' })
  expect(kubeadmCalls(site, 'w-1')).toEqual(['kubeadm join', 'kubeadm reset', 'kubeadm join'])
  expect(site.world.hosts.readFile('w-1', '/var/lib/slipway/making')).toBeUndefined()
})

test('a manually reset worker joins as a new node', async () => {
  await using site = await simulatedSite()
  const plan = await withoutNode(site, 'w-1')
  const target = plan.steps.flatMap(({ step }) =>
    step.kind === 'join-node' && step.target.machine === 'w-1' ? [step.target] : [],
  )[0]!
  await site.lan.remote.run(target, 'kubeadm reset -f', {}, { timeoutMs: 30_000 })
  expect((await site.run(plan, joins('w-1'))).outcome).toEqual({ outcome: 'succeeded' })
  expect(kubeadmCalls(site, 'w-1')).toEqual(['kubeadm join', 'kubeadm reset', 'kubeadm join'])
})

describe('a control plane whose Node was deleted', () => {
  const planes = { machines: [CP_1, ...PLANES, W_1], endpoint: '{ address: 10.4.0.10, port: 6443, keptBy: external }' }

  test("registers again with kubeadm's labels and taints, and keeps its etcd member", async () => {
    await using site = await simulatedSite(planes)
    const plan = await withoutNode(site, 'cp-2')
    expect((await site.run(plan, joins('cp-2'))).outcome).toEqual({ outcome: 'succeeded' })
    expect(kubeadmCalls(site, 'cp-2')).toEqual(['kubeadm join'])
    expect(await nodeOf(site, 'cp-2')).toMatchObject({
      metadata: { labels: { 'node-role.kubernetes.io/control-plane': '' } },
      spec: { taints: [{ key: 'node-role.kubernetes.io/control-plane', effect: 'NoSchedule' }] },
    })
    expect(site.world.kube.clusters.map((cluster) => cluster.etcdMembers().length)).toEqual([3])
  })

  test('is reset and joins again if it is not an etcd member, as after a restore', async () => {
    await using site = await simulatedSite(planes)
    const plan = await withoutNode(site, 'cp-2')
    const [cluster] = site.world.kube.clusters
    const member = cluster!.etcdMembers().find(({ name }) => name === 'cp-2')!
    cluster!.removeEtcdMember(member.id)
    expect((await site.run(plan, joins('cp-2'))).outcome).toEqual({ outcome: 'succeeded' })
    expect(kubeadmCalls(site, 'cp-2')).toEqual(['kubeadm join', 'kubeadm reset', 'kubeadm join'])
    expect(cluster!.etcdMembers().map(({ name }) => name)).toEqual(['cp-1', 'cp-3', 'cp-2'])
  })

  test('registers again even if its kubelet certificate has expired', async () => {
    await using site = await simulatedSite(planes)
    const plan = await withoutNode(site, 'cp-2')
    await outOfDate(site, 'cp-2')
    expect((await site.run(plan, joins('cp-2'))).outcome).toEqual({ outcome: 'succeeded' })
    expect(kubeadmCalls(site, 'cp-2')).toEqual(['kubeadm join'])
  })

  test('is never reset if its kubelet fails to register', async () => {
    await using site = await simulatedSite(planes)
    const plan = await withoutNode(site, 'cp-2')
    await site.world.hosts.runAsRoot('cp-2', 'rm /var/lib/kubelet/config.yaml')
    const again = await site.run(plan, joins('cp-2'), impatient(site.lan))
    expect(problems(again)).toEqual([expect.objectContaining({ code: 'kubeadm.node-not-back' })])
    expect(kubeadmCalls(site, 'cp-2')).toEqual(['kubeadm join'])
  })
})
