import { expect, test } from 'vitest'
import { backupCluster } from '../../../../../runner/backup/backup-cluster.ts'
import { formerControlPlanes } from '../../../../../runner/facts/former-hosts.ts'
import { gatherFacts } from '../../../../../runner/facts/gather.ts'
import type { Lan } from '../../../../../runner/lan/lan.ts'
import { blueprint } from '../../../../../src/blueprint/blueprint.ts'
import { Problem } from '../../../../../src/core/base/problem.ts'
import { planCluster } from '../../../../../src/core/planner/plan-cluster.ts'
import { newAgeKey } from '../../../../../src/secrets/age.ts'
import { kindsCoveredBy } from '../../../../e2e/step-coverage.ts'
import { CP_1, only, simulatedSite, type Site } from '../../../../unit/runner/simulated-site.ts'

const KINDS = kindsCoveredBy('test/integration/runner/distributions/kubeadm/replace-control-plane.test.ts')
const API_SERVER = '/etc/kubernetes/manifests/kube-apiserver.yaml'
const KUBE_VIP = '/etc/kubernetes/manifests/kube-vip.yaml'
const withoutEngine = only(
  'snapshot-etcd',
  'admit-control-plane',
  'prepare-host',
  'init-control-plane',
  'apply-component',
  'join-node',
  'demote-control-plane',
  'drain-node',
  'remove-node',
)

const without = (name: string) => (text: string) => text.replace(new RegExp(`    - name: ${name}\\n(      .*\\n)*`), '')
const failures = ({ outcome }: Awaited<ReturnType<Site['run']>>) =>
  outcome.outcome === 'stopped' ? outcome.failed.map(({ step, problem }) => `${step}: ${problem.code}`) : []

/** On cp-1, the endpoint responds only while its own API server runs, like a load balancer that lacks cp-2. */
function withStaleBalancer(lan: Lan): Lan {
  const run: Lan['remote']['run'] = (target, script, ...rest) =>
    lan.remote.run(
      target,
      target.machine === 'cp-1' ? `kubectl() { [ -e ${API_SERVER} ]; }\n${script}` : script,
      ...rest,
    )
  return { ...lan, remote: { ...lan.remote, run } }
}

test('replaces the only node, an existing host with a managed firewall', async () => {
  const { recipient } = await newAgeKey()
  await using site = await simulatedSite({
    // The site's own spec only lists the hosts, and is never applied.
    machines: [CP_1, { name: 'cp-2', address: '10.4.0.12', role: 'worker' }],
    kubernetes: '{ distribution: kubeadm, version: 1.36.3, firewall: managed }',
    cni: '{ kind: flannel }',
    endpoint: '{ address: 10.4.0.10, port: 6443, keptBy: kube-vip }',
    more: `backup: { etcd: { recipients: [${recipient}] } }`,
  })
  const { hosts, kube } = site.world
  const members = () => kube.clusters[0]?.etcdMembers().map(({ name }) => name)
  const old = site.changed(without('cp-2'))
  expect(failures(await site.run((await old.plan()).plan!, withoutEngine, old.hands))).toEqual([])
  const seen = await gatherFacts(old.hands.spec, old.hands)

  const next = site.changed((text) => without('cp-1')(text).replace('role: worker', 'role: control-plane'))
  const { spec } = next.hands
  const lan: Lan = { ...next.hands, leavingControlPlanes: () => formerControlPlanes(spec, seen) }
  const plan = (await next.plan(seen)).plan!
  expect(plan.steps.map(({ step }) => step.kind)).toEqual(expect.arrayContaining([...KINDS]))

  // Until its successor has joined, scheduled backups come from the old one, and an outage creates no cluster.
  expect(await backupCluster(lan, 'by schedule')).toMatchObject({ node: 'cp-1' })
  const unreachable = () => Promise.reject(new Problem({ code: 'kube.unreachable', what: 'no route', retry: 'later' }))
  const outage = planCluster(spec, blueprint(spec), await gatherFacts(spec, { ...lan, kube: unreachable }, seen))
  expect(outage.problems.map(({ code }) => code)).toEqual(['plan.api-unreachable'])

  // A join that was interrupted before its Node was labeled leaves etcd before its host is reset.
  const untilJoined = only('snapshot-etcd', 'admit-control-plane', 'prepare-host', 'join-node')
  const joins: typeof untilJoined = (step) => untilJoined(step) && !step.id.endsWith('/firewall')
  expect(failures(await site.run(plan, joins, lan))).toEqual([])
  expect(lan.backups.list().map(({ reason }) => reason)).toContain('before replacing cp-1')
  await hosts.runAsRoot('cp-2', 'mv /var/lib/slipway/joined /var/lib/slipway/making')
  const api = await lan.kube()
  const labels = { 'node-role.kubernetes.io/control-plane': null }
  await api.patch({ apiVersion: 'v1', kind: 'Node', name: 'cp-2' }, { metadata: { labels } })
  expect(failures(await site.run((await next.plan(seen)).plan!, joins, lan))).toEqual([])
  expect(hosts.mutations('cp-1')).toContain('etcdctl member remove cp-2')
  expect(members()).toEqual(['cp-1', 'cp-2'])

  // One that was interrupted just after kubeadm still gets kube-vip.
  await hosts.runAsRoot('cp-2', `mv /var/lib/slipway/joined /var/lib/slipway/making && rm ${KUBE_VIP}`)
  expect(failures(await site.run(plan, only('join-node'), lan))).toEqual([])
  expect(hosts.readFile('cp-2', KUBE_VIP)).toBeDefined()

  // The old one keeps serving while the endpoint does not reach its successor.
  await hosts.runAsRoot('cp-2', `mv ${KUBE_VIP} /root/kube-vip.yaml`)
  expect(failures(await site.run(plan, withoutEngine, lan))).toEqual(['demote-control-plane/cp-1: kubeadm.kube-vip'])
  await hosts.runAsRoot('cp-2', `mv /root/kube-vip.yaml ${KUBE_VIP}`)
  const refused = await site.run(plan, withoutEngine, withStaleBalancer(lan))
  expect(failures(refused)).toEqual(['demote-control-plane/cp-1: kubeadm.endpoint-unserved'])
  expect(members()).toEqual(['cp-1', 'cp-2'])
  for (const manifest of [API_SERVER, KUBE_VIP]) expect(hosts.readFile('cp-1', manifest)).toBeDefined()
  const { leaving, unschedulable } = (await gatherFacts(spec, lan, seen)).kubernetes!.nodes['cp-1']!
  expect({ leaving, unschedulable }).toEqual({ leaving: undefined, unschedulable: false })

  const resumed = (await next.plan(seen)).plan!
  await hosts.runAsRoot('cp-1', "sed -i 's|10.4.0.10|10.4.0.11|' /etc/kubernetes/kubelet.conf")
  expect(failures(await site.run(resumed, only('demote-control-plane'), lan))).toEqual([])
  expect(members()).toEqual(['cp-2'])
  expect(hosts.mutations('cp-1')).toContain('etcdctl move-leader cp-2')
  expect(hosts.readFile('cp-1', API_SERVER)).toBeUndefined()
  expect(hosts.readFile('cp-1', '/etc/kubernetes/kubelet.conf')).toContain('server: https://10.4.0.10:6443')

  expect(failures(await site.run(resumed, withoutEngine, lan))).toEqual([])
  const { nodes } = (await gatherFacts(spec, lan, seen)).kubernetes!
  expect(Object.entries(nodes).map(([name, { taints }]) => [name, taints])).toEqual([['cp-2', []]])
  expect(hosts.mutations('cp-1')).toContain('kubeadm reset')
  expect((await next.plan(seen)).plan?.steps.filter(withoutEngine)).toEqual([])
})
