import { copyFileSync, globSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { MIRROR_ADDRESS } from '../../sim/lan-world/lan-world.ts'
import { newAgeKey } from '../../src/secrets/age.ts'
import { selectCases } from '../support/breadth.ts'
import { CURRENT, unpackRelease } from './release.ts'
import { REPOSITORY, upgradeSite } from './upgrade-site.ts'

/** The sample is the oldest release. The upgrade test restores a backup of the newest. */
const RELEASES = [
  ['66f5c2e', 'k3s'],
  ['b2695ca4', 'kubeadm'],
  ['e9648db2', 'kubeadm'],
  ['992d0d0c', 'kubeadm'],
] as const

test.each(selectCases(RELEASES, 1))(
  'recovers from a backup that %s took of a %s cluster',
  async (commit, distribution) => {
    const old = unpackRelease(commit)
    const site = await upgradeSite()
    onTestFinished(() => site.close())
    const recovery = await newAgeKey()
    const spec = `apiVersion: slipway.dev/v1alpha1
kind: Cluster
metadata: { name: home }
spec:
  kubernetes: { distribution: ${distribution}, version: 1.36 }
  network: { pods: 10.244.0.0/16, services: 10.96.0.0/16, cni: { kind: flannel } }
  providers:
    pve: { kind: proxmox, connection: lab, image: debian-13, storage: local-lvm, bridge: vmbr0, gateway: 10.4.0.1 }
  machines:
    - { name: cp-1, role: control-plane, provider: pve, node: pve1, id: 401, address: 10.4.0.11/24, cores: 2, memory: 4GiB, disk: 40GiB }
  gitops: { engine: flux, secrets: { sops: true } }
  backup: { etcd: { recipients: [${recovery.recipient}] } }
  mirrors:
    binaries: { 'https://github.com': 'http://${MIRROR_ADDRESS}/github.com' }
    manifests: { 'https://github.com': 'http://${MIRROR_ADDRESS}/github.com' }
`
    const stored = (pattern: string) => globSync(join(site.folder, 'state/clusters/*/home', pattern)).sort()
    const keys = () =>
      stored('{age-key,deploy-key,registered-key,host-keys/*}').map((file) => readFileSync(file, 'utf8'))
    const app = await site.startApp(old)
    site.write('token', (await site.run<{ token: string }>(old, ['token', 'create', '--repo', REPOSITORY])).token)
    await site.run(old, ['runner', 'enroll', '--name', 'closet', '--token-file', 'token'])
    const runner = site.start(old, 'runner', 'start')
    await site.merge(spec)
    await site.waitFor('a backup', () => stored('backups/*.json')[0] ?? false)
    await runner.stop()
    await app.stop()
    copyFileSync(stored('backups/*.tar.age')[0]!, join(site.folder, 'backup.tar.age'))
    const before = { keys: keys(), host: [...site.world.hosts.mutations('cp-1')] }
    rmSync(join(site.folder, 'state'), { recursive: true })

    await site.startApp(CURRENT)
    site.checkOut(spec)
    site.write('recovery.agekey', recovery.identity)
    const argv = 'recover --from backup.tar.age --identity recovery.agekey --name attic --known-hosts known_hosts --yes'
    expect(await site.run(CURRENT, argv.split(' '))).toMatchObject({
      machines: [{ name: 'cp-1', state: 'reached' }],
      revoked: ['closet'],
      staleDeployKeys: [{ title: 'slipway runner closet' }],
      problems: [],
    })
    expect({ keys: keys(), host: site.world.hosts.mutations('cp-1') }).toEqual(before)
    expect(before.keys).toHaveLength(4)
    expect(stored('k3s-token')).toHaveLength(distribution === 'k3s' ? 1 : 0)
  },
)
