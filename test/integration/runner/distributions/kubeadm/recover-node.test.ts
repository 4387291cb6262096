import { expect, test, vi } from 'vitest'
import { gatherFacts } from '../../../../../runner/facts/gather.ts'
import type { Lan } from '../../../../../runner/lan/lan.ts'
import { blueprint } from '../../../../../src/blueprint/blueprint.ts'
import { planCluster } from '../../../../../src/core/planner/plan-cluster.ts'
import {
  simulatedSite,
  CP_1,
  W_1,
  withoutRepository,
  type Site,
  type SiteMachine,
} from '../../../../unit/runner/simulated-site.ts'

const plane = (n: number): SiteMachine => ({ name: `cp-${n}`, address: `10.4.0.1${n}`, role: 'control-plane' })
const HA = {
  machines: [CP_1, plane(2), plane(3), W_1],
  endpoint: '{ address: 10.4.0.10, port: 6443, keptBy: external }',
}
const members = (site: Site) =>
  site.world.kube.clusters[0]!.etcdMembers()
    .map(({ name, running }) => `${name} ${running ? 'runs' : 'is away'}`)
    .toSorted()
const WHOLE = ['cp-1 runs', 'cp-2 runs', 'cp-3 runs']
const remaining = async (site: Site) => {
  const { plan, problems } = await site.changed((text) => text).plan()
  expect(problems).toEqual([])
  return plan!
}
const ids = (plan: Awaited<ReturnType<typeof remaining>>) => plan.steps.filter(withoutRepository).map(({ id }) => id)

/** A LAN whose runner dies just before it resets a machine. */
const dying = (hands: Lan): Lan => ({
  ...hands,
  remote: {
    ...hands.remote,
    async run(target, script, parameters, options) {
      if (/kubeadm reset|disable --now "\$unit"/.test(script)) throw new Error('the runner died here')
      return hands.remote.run(target, script, parameters, options)
    },
  },
})

test.each([
  ['join-node', { ...HA }],
  [
    'join-k3s',
    {
      ...HA,
      kubernetes: '{ distribution: k3s, version: 1.36.4+k3s1 }',
      cni: '{ kind: flannel }',
      endpoint: '{ address: 10.4.0.10 }',
    },
  ],
])('rejoins a control plane whose removal was reverted after it left etcd: %s', async (join, options) => {
  await using site = await simulatedSite(options)
  expect((await site.run(site.firstPlan(), withoutRepository)).outcome).toEqual({ outcome: 'succeeded' })
  const seen = await gatherFacts(site.spec, site.lan)
  const smaller = site.changed((text) => text.replace(/ {4}- name: cp-[23]\n( {6}.*\n)*/g, ''))
  const { plan } = planCluster(smaller.hands.spec, blueprint(smaller.hands.spec), seen)
  const cut = await site.run(plan!, ({ machine }) => machine === 'cp-2', dying(smaller.hands))
  expect(cut.outcome).toMatchObject({ failed: [{ step: 'remove-node/cp-2' }] })
  expect(members(site)).toEqual(['cp-1 runs', 'cp-3 runs'])

  const again = await remaining(site)
  expect(ids(again)).toEqual(['remove-node/cp-2', `${join}/cp-2`, 'await-cluster/home'])
  expect((await site.run(again, withoutRepository)).outcome).toEqual({ outcome: 'succeeded' })
  expect(members(site)).toEqual(WHOLE)
  expect(ids(await remaining(site))).toEqual(['await-cluster/home'])
})

test('rejoins reset or reinstalled machines and leaves no stale etcd member', async () => {
  await using site = await simulatedSite(HA)
  expect((await site.run(site.firstPlan(), withoutRepository)).outcome).toEqual({ outcome: 'succeeded' })
  await site.world.hosts.runAsRoot('w-1', 'kubeadm reset -f')
  await site.world.hosts.runAsRoot(
    'cp-3',
    'systemctl stop kubelet; rm -rf /etc/kubernetes /var/lib/etcd /var/lib/kubelet /var/lib/slipway',
  )
  expect(members(site)).toEqual(['cp-1 runs', 'cp-2 runs', 'cp-3 is away'])
  const ready = async () =>
    Object.entries((await gatherFacts(site.spec, site.lan)).kubernetes!.nodes).flatMap(([name, node]) =>
      node.ready ? [name] : [],
    )
  await vi.waitUntil(async () => (await ready()).length === 2, { timeout: 120_000 })

  const again = await remaining(site)
  expect(ids(again)).toEqual([
    'remove-node/cp-3',
    'remove-node/w-1',
    'prepare-host/cp-3',
    'prepare-host/w-1',
    'join-node/cp-3',
    'join-node/w-1',
    'await-cluster/home',
  ])
  expect((await site.run(again, withoutRepository)).outcome).toEqual({ outcome: 'succeeded' })
  expect(members(site)).toEqual(WHOLE)
  expect((await ready()).toSorted()).toEqual(['cp-1', 'cp-2', 'cp-3', 'w-1'])
  expect(ids(await remaining(site))).toEqual(['await-cluster/home'])
})
