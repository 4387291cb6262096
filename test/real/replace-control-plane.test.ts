import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { newAgeKey } from '../../src/secrets/age.ts'
import { type ComponentCluster, missingForComponents, openComponentCluster } from './component-cluster.ts'
import { skipWithout } from './prerequisites.ts'
import {
  applyCommands,
  currentSpec,
  keepWriting,
  ledgerApp,
  ledgerClient,
  LOCAL_PATH,
  ONE_APPROVAL,
  openAdminKey,
  watchApi,
} from './replacement-story.ts'
import { programImage } from './supplied-software.ts'

const OPTIONS = {
  images: [programImage('ghcr.io/kube-vip/kube-vip:v1.2.3', 'kube-vip')],
  controllers: [LOCAL_PATH],
  software: ['kube-vip'],
  charts: {},
  allow: { impact: 'data-loss', destroys: 1 },
}

describe('a cluster of one node on Debian 12', skipWithout(missingForComponents(OPTIONS)), () => {
  let cluster: ComponentCluster
  let keys: Record<'kept' | 'lost', Awaited<ReturnType<typeof openAdminKey>>>

  beforeAll(async () => {
    cluster = await openComponentCluster(OPTIONS)
    keys = { kept: await openAdminKey(cluster, 'kept'), lost: await openAdminKey(cluster, 'lost') }
    const more = `  components: { local-path: { default: true } }
  backup: { etcd: { recipients: [${(await newAgeKey()).recipient}] } }
`
    const authorized = JSON.stringify([keys.kept.publicKey, keys.lost.publicKey])
    const spec = cluster
      .spec(0, more)
      .replace('distribution: kubeadm,', 'distribution: kubeadm, firewall: managed,')
      .replace('      pool: slipway\n', `      pool: slipway\n      authorizedKeys: ${authorized}\n`)
    await cluster.apply(spec, { ...ONE_APPROVAL, 'clusters/home/apps/ledger.yaml': ledgerApp('cp-1') })
  })
  afterEach(async ({ task }) => {
    if (task.result?.state === 'fail') await cluster.explainFailure()
  })
  afterAll(() => cluster?.[Symbol.asyncDispose]())

  const on = (script: string): Promise<string> => cluster.site.on(currentSpec(cluster), 'cp-2', script)
  const kubectl = (command: string): Promise<string> => on(`kubectl --kubeconfig /etc/kubernetes/admin.conf ${command}`)

  test('moves to Debian 13 with its data, although the runner is killed while etcd has two members', async () => {
    const { network, proxmox } = cluster.site
    const addresses = [network.address(11), network.address(12)]
    const uid = await cluster.kubectl('get', 'namespace', 'kube-system', '-o', 'jsonpath={.metadata.uid}')
    await using ledger = await keepWriting(cluster, 'ledger', ledgerClient(...addresses))
    using api = watchApi(...addresses)

    await applyCommands(
      cluster,
      'successor',
      'slipway node replace home cp-1 --image debian-13',
      {
        step: 'demote-control-plane/cp-1',
        afterMs: 1_000,
      },
      ['default/ledger'],
    )

    console.log(`The API: longest gap ${api.longestGapSeconds()} s`)
    expect(await ledger.lostWrites()).toEqual([])
    expect(proxmox.control.vms().map(({ config }) => config['name'])).not.toContain('cp-1')
    expect(await kubectl("get namespace kube-system -o 'jsonpath={.metadata.uid}'")).toBe(uid)
    expect(await kubectl("get nodes -o 'jsonpath={..osImage}'")).toMatch(/^Debian GNU\/Linux 13[^D]*$/)
    const certificates =
      '--cacert /etc/kubernetes/pki/etcd/ca.crt --cert /etc/kubernetes/pki/etcd/peer.crt --key /etc/kubernetes/pki/etcd/peer.key'
    expect(await kubectl(`exec -n kube-system etcd-cp-2 -- etcdctl ${certificates} member list`)).toMatch(
      /^\w+, started, cp-2, .*, false$/,
    )
  })

  test('then refuses a removed SSH key, also after a reboot', async () => {
    const { site } = cluster
    const address = site.network.address(12)
    const logins = async () => ({ kept: await keys.kept.logIn(address), lost: await keys.lost.logIn(address) })
    expect(await logins()).toEqual({ kept: 'root', lost: 'root' })

    const kept = JSON.stringify([keys.kept.publicKey])
    await applyCommands(cluster, 'key', `slipway config set home providers.pve.authorizedKeys '${kept}'`)

    const refused = { kept: 'root', lost: expect.stringContaining('Permission denied') }
    expect(await logins()).toEqual(refused)
    await on('sync')
    await site.machine('cp-2').cutPower()
    site.machine('cp-2').powerOn()
    await cluster.until('the boot', () => on('cloud-init status --wait > /dev/null || true'))
    expect(await logins()).toEqual(refused)
  })
})
