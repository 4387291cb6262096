import { describe, expect, test } from 'vitest'
import { sampleCrashPoints } from '../../support/breadth.ts'
import { simulatedSite, withoutRepository } from '../../unit/runner/simulated-site.ts'
import { Crash, traceCrashPoints } from './crash-points.ts'
import { cleanRun, sweepEnvironment, COMPLETE_CLUSTER } from './sweep-environment.ts'

const SERVERS = ['cp-1', 'cp-2', 'cp-3']
const OLD = '1.35.7+k3s1'
const NEW = '1.36.4+k3s1'

async function onTailnet() {
  const site = await simulatedSite({
    kubernetes: '{ distribution: k3s, version: 1.36, tailnet: { connection: home-tailnet } }',
    cni: '{ kind: flannel }',
    tailscale: true,
    machines: SERVERS.map((name, n) => ({ name, address: `10.4.0.1${n}`, role: 'control-plane' })),
  })
  site.useTailnetKey(site.world.hosts.tailnet.newKey())
  return site
}

async function placesOfLife() {
  await using site = await sweepEnvironment({ distribution: 'k3s', version: OLD })
  const making = await cleanRun(site)
  site.want(NEW)
  return { making, upgrade: await cleanRun(site) }
}

async function placesOnTailnet() {
  await using site = await onTailnet()
  const { scripts, places } = traceCrashPoints()
  site.world.setFaults({ hosts: { connectionResetAfter: scripts } })
  const { outcome } = await site.run(site.firstPlan(), withoutRepository)
  if (outcome.outcome !== 'succeeded') throw new Error(`a clean run has failed: ${JSON.stringify(outcome)}`)
  return places
}

const { making, upgrade } = await placesOfLife()
const tailnet = await placesOnTailnet()

describe('creating a K3s cluster with an interrupted runner', () => {
  test.each(sampleCrashPoints(making.journal))(
    'resumes after a crash before the journal records %s',
    async (...place) => {
      await using site = await sweepEnvironment({ distribution: 'k3s' })
      await expect(site.run({ onEntry: traceCrashPoints(place).onEntry })).rejects.toThrow(Crash)
      await site.finish()
      expect(await site.state()).toEqual(COMPLETE_CLUSTER)
    },
  )

  test.each(sampleCrashPoints(making.ssh))(
    'recovers when the response to %s, call %i, is lost after it took effect',
    async (...place) => {
      await using site = await sweepEnvironment({ distribution: 'k3s' })
      const { scripts, missed } = traceCrashPoints(place)
      site.setFaults({ hosts: { connectionResetAfter: scripts } })
      await site.finish()
      expect(missed()).toBe(false)
      expect(await site.state()).toEqual(COMPLETE_CLUSTER)
    },
  )
})

describe('three servers that join a tailnet', () => {
  test.each(sampleCrashPoints(tailnet))(
    'recover when the response to %s, call %i, is lost after it took effect',
    async (...place) => {
      await using site = await onTailnet()
      const { scripts, missed } = traceCrashPoints(place)
      site.world.setFaults({ hosts: { connectionResetAfter: scripts } })
      await site.run(site.firstPlan(), withoutRepository)
      expect(missed()).toBe(false)
      site.world.setFaults({ hosts: {} })
      const { plan } = await site.changed((text) => text).plan()
      const then = await site.run(plan!, withoutRepository)
      expect(then.outcome).toEqual({ outcome: 'succeeded' })
      const etcd = site.world.kube.clusters[0]?.etcdMembers()
      expect(etcd?.map(({ name, address, learner }) => [name, address.startsWith('100.'), learner])).toEqual(
        SERVERS.map((name) => [name, true, false]),
      )
      expect(site.world.hosts.tailnet.names()).toEqual(SERVERS)
      expect((await site.changed((text) => text).plan()).plan?.steps.map(({ step }) => step.kind)).toEqual([
        'point-engine',
        'await-cluster',
      ])
    },
  )
})

test.each(sampleCrashPoints(upgrade.journal))(
  'a K3s upgrade resumes after a crash before the journal records %s',
  async (...place) => {
    await using site = await sweepEnvironment({ distribution: 'k3s', version: OLD })
    await site.finish()
    site.want(NEW)
    await expect(site.run({ onEntry: traceCrashPoints(place).onEntry })).rejects.toThrow(Crash)
    await site.finish()
    expect(await site.state()).toEqual(COMPLETE_CLUSTER)
    const nodes = await site.world.kube
      .clusterAt('10.4.0.11:6443')
      ?.kubectl(
        ['get', 'nodes', '-o', 'jsonpath={.items[*].status.nodeInfo.kubeletVersion}{.items[*].spec.unschedulable}'],
        '',
      )
    expect(nodes?.stdout).toBe(`v${NEW} v${NEW}`)
  },
)
