import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { type ComponentCluster, missingForComponents, openComponentCluster } from './component-cluster.ts'
import { skipWithout } from './prerequisites.ts'
import {
  applyCommands,
  currentSpec,
  isApiReady,
  keepWriting,
  ledgerApp,
  ledgerClient,
  LOCAL_PATH,
  watchApi,
} from './replacement-story.ts'
import { programImage } from './supplied-software.ts'

const OPTIONS = {
  images: [programImage('ghcr.io/kube-vip/kube-vip:v1.2.3', 'kube-vip')],
  controllers: [LOCAL_PATH],
  software: ['kube-vip'],
  charts: {},
}

describe('the only control plane of a default cluster', skipWithout(missingForComponents(OPTIONS)), () => {
  let cluster: ComponentCluster
  let vip: string

  beforeAll(async () => {
    cluster = await openComponentCluster(OPTIONS)
    await cluster.apply(cluster.spec(1, '  components: { local-path: { default: true } }\n'), {
      'clusters/home/apps/ledger.yaml': ledgerApp('w-1'),
    })
  })
  afterEach(async ({ task }) => {
    if (task.result?.state === 'fail') await cluster.explainFailure()
  })
  afterAll(() => cluster?.[Symbol.asyncDispose]())

  const on = (name: string, script: string): Promise<string> => cluster.site.on(currentSpec(cluster), name, script)
  const kubectl = (command: string): Promise<string> =>
    cluster.checkout.run(`kubectl --kubeconfig ../kubeconfig --request-timeout 5s ${command}`)

  test('becomes one of three behind kube-vip, although the runner is killed while the endpoint moves', async () => {
    const { network } = cluster.site
    await using ledger = await keepWriting(cluster, 'ledger', ledgerClient(network.address(12)))
    using api = watchApi(network.address(11))

    const { run } = await applyCommands(cluster, 'three', "slipway node add home 'cp-{2..3}'", {
      step: 'switch-endpoint/w-1',
      afterMs: 1_000,
    })

    console.log(`The API at its old address: longest gap ${api.longestGapSeconds()} s`)
    expect(await ledger.lostWrites()).toEqual([])
    expect(run).toContain('slipway kubeconfig')
    await cluster.checkout.run('slipway kubeconfig home > ../kubeconfig')
    vip = new URL(await kubectl("config view -o 'jsonpath={..server}'")).hostname
    expect(currentSpec(cluster)).toContain(vip)
    expect(vip).not.toBe(network.address(11))
    expect(await on('w-1', 'grep server: /etc/kubernetes/kubelet.conf')).toContain(`https://${vip}:6443`)
    expect(await kubectl('get configmaps,daemonsets -A -o yaml')).not.toContain(`${network.address(11)}:6443`)
  })

  test('can then lose its power, and the cluster still runs new pods', async () => {
    const { site } = cluster
    using api = watchApi(vip)
    await site.machine('cp-1').cutPower()
    await cluster.until('the API', async () => expect(await isApiReady(vip)).toBe(true))
    // These need the kubelet, kube-proxy and Flannel of the worker to reach the API without the old address.
    await cluster.until('the deletion of pods', () =>
      kubectl("delete pods -A --field-selector spec.nodeName=w-1 -l 'app in (ledger,flannel)' --wait=false"),
    )
    await cluster.until('new pods', async () => {
      const pods = await kubectl("get pods -A --field-selector spec.nodeName=w-1 -l 'app in (ledger,flannel)' -o json")
      expect(pods).not.toContain('deletionTimestamp')
      await kubectl(
        "wait pods -A --field-selector spec.nodeName=w-1 -l 'app in (ledger,flannel)' --for=condition=Ready --timeout=2s",
      )
      await ledgerClient(site.network.address(12)).append('', 0)
    })
    console.log(`The API after a power cut: longest gap ${api.longestGapSeconds()} s`)
  })
})
