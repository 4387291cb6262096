import { expect, test } from 'vitest'
import { armour } from '../../../../sim/ssh/package-catalogue.ts'
import { sha256Hex } from '../../../../src/core/base/canonical.ts'
import { simulatedSite, CP_1, only } from '../simulated-site.ts'

test.each(['kubeadm', 'k3s'])(
  'rejects a host without the memory cgroup before changing it, for %s',
  async (distribution) => {
    await using site = await simulatedSite({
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
  await using site = await simulatedSite({ prepared: false, machines: [CP_1], ...os })
  const { hosts } = site.world
  const prepare = async () => (await site.run(site.firstPlan(), only('prepare-host'))).outcome
  const expire = async () => {
    hosts.writeFile('cp-1', '/etc/apt/keyrings/slipway-kubernetes.asc', armour('EXPIRED:isv:kubernetes'))
    await hosts.runAsRoot('cp-1', 'apt-get -qy remove --allow-change-held-packages kubectl')
  }
  expect(await prepare()).toEqual({ outcome: 'succeeded' })
  await expire()
  expect(await prepare()).toEqual({ outcome: 'succeeded' })

  // Now no renewed key can be fetched, and apt has no earlier lists to fall back on.
  await expire()
  hosts.host('cp-1').lists.clear()
  await hosts.runAsRoot('cp-1', "printf '#!/bin/sh\\nexit 100\\n' > /usr/lib/apt/apt-helper")
  expect(JSON.stringify(await prepare())).toMatch(/"code":"host\.signing-key-expired","what":"cp-1: [^"]*pkgs\.k8s\.io/)
})

test('installs and renews only a pinned signing key', async () => {
  const ring = '/etc/apt/keyrings/slipway-kubernetes.asc'
  await using unpinned = await simulatedSite({ prepared: false, machines: [CP_1] })
  await unpinned.run(unpinned.firstPlan(), only('prepare-host'))
  const current = (await unpinned.world.hosts.runAsRoot('cp-1', `cat ${ring}`)).stdout
  const expired = armour('EXPIRED:isv:kubernetes')
  const pinning = (key: string) =>
    simulatedSite({
      prepared: false,
      machines: [CP_1],
      kubernetes: `{ distribution: kubeadm, version: 1.36, signingKeys: { kubernetes: ['${sha256Hex(key)}'] } }`,
    })
  const prepare = async (site: Awaited<ReturnType<typeof pinning>>) =>
    JSON.stringify((await site.run(site.firstPlan(), only('prepare-host'))).outcome)
  const mismatch = new RegExp(`host.signing-key-mismatch.*${sha256Hex(current)}`)

  await using matching = await pinning(current)
  expect(await prepare(matching)).toContain('succeeded')
  matching.world.hosts.writeFile('cp-1', ring, armour('another key'))
  expect(await prepare(matching)).toContain('succeeded')
  expect((await matching.world.hosts.runAsRoot('cp-1', `cat ${ring}`)).stdout).toBe(current)

  await using other = await pinning(expired)
  const { hosts } = other.world
  expect(await prepare(other)).toMatch(mismatch)
  expect((await hosts.runAsRoot('cp-1', 'ls /etc/apt/keyrings')).stdout).not.toMatch(/kubernetes\.(?:asc|gpg|new)/)
  // With the pinned key installed but expired, the renewal offers the key that is not pinned.
  hosts.writeFile('cp-1', ring, expired)
  hosts.writeFile('cp-1', ring.replace('.asc', '.from'), 'https://pkgs.k8s.io/core:/stable:/v1.36/deb/Release.key\n')
  expect(await prepare(other)).toMatch(mismatch)
  expect((await hosts.runAsRoot('cp-1', `cat ${ring}`)).stdout).toBe(expired)
})
