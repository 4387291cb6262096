import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { useRustUserland } from '../../lab/host-variants.ts'
import { newAgeKey } from '../../src/secrets/age.ts'
import { runLogged } from './checkout.ts'
import {
  type ComponentCluster,
  missingForComponents,
  openComponentCluster,
  verifyCluster,
} from './component-cluster.ts'
import { skipWithout } from './prerequisites.ts'
import { applyCommands, keepWriting, ledgerApp, ledgerClient, LOCAL_PATH, ONE_APPROVAL } from './replacement-story.ts'

const OPTIONS = {
  hosts: ['cp-1', 'w-1', 'w-2'],
  debian: '13',
  controllers: [LOCAL_PATH],
  charts: {},
  allow: { impact: 'data-loss', destroys: 1 },
} as const

describe('hosts with sudo-rs and the Rust coreutils', skipWithout(missingForComponents(OPTIONS)), () => {
  let cluster: ComponentCluster

  beforeAll(async () => {
    cluster = await openComponentCluster(OPTIONS)
    await Promise.all(OPTIONS.hosts.map((name) => useRustUserland(cluster.machine(name))))
  })
  afterEach(async ({ task }) => {
    if (task.result?.state === 'fail') await cluster.explainFailure()
  })
  afterAll(() => cluster?.[Symbol.asyncDispose]())

  const run = (commands: string): Promise<string> => runLogged(cluster.checkout, commands)

  test('become a cluster with the managed firewall', async () => {
    const { identity, recipient } = await newAgeKey()
    cluster.checkout.put('../recovery.agekey', identity)
    const settings = `  components: { local-path: { default: true } }\n  backup: { etcd: { recipients: [${recipient}] } }\n`
    const spec = cluster.spec(2, settings).replace('distribution: kubeadm', '$&, firewall: managed')

    await cluster.apply(spec, { ...ONE_APPROVAL, 'clusters/home/apps/ledger.yaml': ledgerApp('w-1') })

    const userland = await cluster.site.on(spec, 'w-1', 'sudo --version 2>&1; realpath "$(command -v sha256sum)"')
    expect(userland).toMatch(/^sudo-rs .*\n\/usr\/bin\/coreutils$/)
    expect(await cluster.site.stepsLeft(spec)).toEqual([])
    await verifyCluster(cluster)
  })

  test('a worker leaves, and its volume moves to another', async () => {
    await using ledger = await keepWriting(cluster, 'ledger', ledgerClient(cluster.machine('cp-1').address))
    await applyCommands(cluster, 'remove', 'slipway node remove home w-1', undefined, ['default/ledger'])
    expect(await ledger.lostWrites()).toEqual([])
    expect(await cluster.machine('w-1').run('ls /etc/kubernetes /var/lib')).not.toContain('kubelet.conf')
  })

  test('a worker reboots, and the control plane is restored from a backup', async () => {
    await cluster.site.runner.stop()
    await run(`slipway node reboot home w-2 --yes
      slipway backup now home`)
    await cluster.kubectl('create', 'configmap', 'later')

    await run(`newest=$(ls "$(slipway backup list home | sed --quiet 's/^home, in //p')"/*.tar.age | tail --lines 1)
      slipway backup restore home --from "$newest" --identity ../recovery.agekey --over home --yes
      slipway apply home --yes`)

    await cluster.until('the restored state', async () =>
      expect(await cluster.kubectl('get', 'configmaps', '-o=name')).toBe('configmap/kube-root-ca.crt'),
    )
    await cluster.until('the app', () => ledgerClient(cluster.machine('w-2').address).append('', 0))
  })
})
