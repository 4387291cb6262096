import { expect, test } from 'vitest'
import { armour } from '../../../../sim/ssh/package-catalogue.ts'
import { bareSite, CP_1, only } from '../bare-site.ts'

test.each(['kubeadm', 'k3s'])(
  'rejects a host without the memory cgroup before changing it, for %s',
  async (distribution) => {
    await using site = await bareSite({
      prepared: false,
      machines: [CP_1],
      kubernetes: `{ distribution: ${distribution}, version: 1.36 }`,
    })
    const { hosts } = site.world
    await hosts.runAsRoot('cp-1', 'mkdir -p /boot/firmware && echo cgroup_disable=memory > /boot/firmware/cmdline.txt')
    const before = [...hosts.mutations('cp-1')]
    const { outcome } = await site.run(site.firstPlan(), only('prepare-host'))
    expect(JSON.stringify(outcome)).toContain('"code":"host.memory-cgroup"')
    expect(hosts.mutations('cp-1')).toEqual(before)

    hosts.writeFile('cp-1', '/boot/firmware/cmdline.txt', 'cgroup_disable=memory cgroup_enable=memory\n')
    expect((await site.run(site.firstPlan(), only('prepare-host'))).outcome).toEqual({ outcome: 'succeeded' })
  },
)

test.for([{}, { os: 'debian-13' }] as const)('renews or reports an expired signing key: %j', async (os) => {
  await using site = await bareSite({ prepared: false, machines: [CP_1], ...os })
  const { hosts } = site.world
  const prepare = async () => (await site.run(site.firstPlan(), only('prepare-host'))).outcome
  const expire = async () => {
    hosts.writeFile('cp-1', '/etc/apt/keyrings/slipway-kubernetes.asc', armour('EXPIRED:isv:kubernetes'))
    await hosts.runAsRoot('cp-1', 'apt-get -qy remove --allow-change-held-packages kubectl')
  }
  expect(await prepare()).toEqual({ outcome: 'succeeded' })
  await expire()
  expect(await prepare()).toEqual({ outcome: 'succeeded' })

  // Now no renewed key can be fetched.
  await expire()
  await hosts.runAsRoot('cp-1', "printf '#!/bin/sh\\nexit 100\\n' > /usr/lib/apt/apt-helper")
  expect(JSON.stringify(await prepare())).toMatch(/"code":"host\.signing-key-expired","what":"cp-1: [^"]*pkgs\.k8s\.io/)
})
