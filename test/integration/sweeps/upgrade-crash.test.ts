import { describe, expect, test } from 'vitest'
import { sampleCrashPoints, selectCases } from '../../support/breadth.ts'
import { Crash, traceCrashPoints } from './crash-points.ts'
import { cleanRun, sweepEnvironment, COMPLETE_CLUSTER, type SweepEnvironment } from './sweep-environment.ts'

async function running() {
  const site = await sweepEnvironment({ version: '1.35.4' })
  await site.finish()
  site.want('1.36.3')
  return site
}

async function placesOfUpgrade() {
  await using site = await running()
  return await cleanRun(site)
}

const places = await placesOfUpgrade()

/** The final state of kubelets, cordons and drains, which must not depend on the faults. */
async function upgraded(site: SweepEnvironment) {
  const nodes = await site.world.kube
    .clusterAt('10.4.0.11:6443')
    ?.kubectl(
      [
        'get',
        'nodes',
        '-o',
        'jsonpath={range .items[*]}{.metadata.name} {.status.nodeInfo.kubeletVersion} {.spec.unschedulable};{end}',
      ],
      '',
    )
  const applied = site.world.hosts.mutations('cp-1').filter((what) => what.startsWith('kubeadm upgrade apply'))
  return {
    nodes: nodes?.stdout,
    manifest: /kube-apiserver:(\S+)/.exec(
      site.world.hosts.readFile('cp-1', '/etc/kubernetes/manifests/kube-apiserver.yaml') ?? '',
    )?.[1],
    notes: ['cp-1', 'w-1'].map((name) => [
      site.world.hosts.readFile(name, '/var/lib/slipway/upgraded')?.trim(),
      site.world.hosts.readFile(name, '/var/lib/slipway/upgrading'),
    ]),
    applied: applied.length > 0,
  }
}

const UPGRADED = {
  nodes: 'cp-1 v1.36.3 ;w-1 v1.36.3 ;',
  manifest: 'v1.36.3',
  notes: [
    ['1.36.3', undefined],
    ['1.36.3', undefined],
  ],
  applied: true,
}

describe('an interrupted upgrade', () => {
  test.each(sampleCrashPoints(places.journal))(
    'resumes after a crash before the journal records %s',
    async (...place) => {
      await using site = await running()
      await expect(site.run({ onEntry: traceCrashPoints(place).onEntry })).rejects.toThrow(Crash)
      await site.finish()
      expect(await upgraded(site)).toEqual(UPGRADED)
      expect(await site.state()).toEqual(COMPLETE_CLUSTER)
    },
  )

  test.each(sampleCrashPoints(places.ssh))('recovers when the response to %s, call %i, is lost', async (...place) => {
    await using site = await running()
    const { scripts, missed } = traceCrashPoints(place)
    site.setFaults({ hosts: { connectionResetAfter: scripts } })
    await site.finish()
    expect(missed()).toBe(false)
    expect(await upgraded(site)).toEqual(UPGRADED)
    expect(await site.state()).toEqual(COMPLETE_CLUSTER)
  })

  test.each(selectCases(['cp-1', 'w-1'], 1))('recovers when %s reboots while kubeadm runs', async (name) => {
    await using site = await running()
    let lost = false
    const watch = setInterval(() => {
      if (lost || !site.world.hosts.mutations(name).some((what) => what.startsWith('kubeadm upgrade'))) return
      lost = true
      void site.world.hosts.crash(name).then(() => site.world.hosts.start(name))
    }, 5)
    await site.run().catch(() => undefined)
    clearInterval(watch)
    expect(lost).toBe(true)
    await site.world.hosts.ready(name)
    await site.finish()
    expect(await upgraded(site)).toEqual(UPGRADED)
    expect(await site.state()).toEqual(COMPLETE_CLUSTER)
  })
})
