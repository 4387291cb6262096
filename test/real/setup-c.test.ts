import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import {
  type ComponentCluster,
  missingForComponents,
  openComponentCluster,
  verifyCluster,
} from './component-cluster.ts'
import { allTraffic, traffic } from './traffic.ts'
import { skipWithout } from './prerequisites.ts'

const CALICO = '3.32.1'
const CHARTS = 'https://docs.tigera.io/calico/charts'
const PARTS = ['apiserver', 'cni', 'kube-controllers', 'node', 'pod2daemon-flexvol', 'typha']
const OPTIONS = {
  archives: {
    'tigera-operator.tar': 'quay.io/tigera/operator:v1.42.3',
    ...Object.fromEntries(PARTS.map((name) => [`calico-${name}.tar`, `quay.io/calico/${name}:v${CALICO}`])),
    'k8s-dns-node-cache.tar': 'registry.k8s.io/dns/k8s-dns-node-cache:1.25.0',
  },
  charts: { [`crd.projectcalico.org.v1-v${CALICO}`]: CHARTS, [`tigera-operator-v${CALICO}`]: CHARTS },
} as const
const missing = missingForComponents(OPTIONS)
const NODES = ['cp-1', 'w-1']

describe('Calico', skipWithout(missing), () => {
  let cluster: ComponentCluster

  beforeAll(async () => {
    cluster = await openComponentCluster(OPTIONS)
  })
  afterEach(async ({ task }) => {
    if (task.result?.state === 'fail') await cluster.explainFailure()
  })
  afterAll(() => cluster?.[Symbol.asyncDispose]())

  const spec = (): string =>
    cluster.spec(1, '').replace(/cni: .*/, `cni: { kind: calico, version: ${CALICO}, encapsulation: VXLAN, mtu: 1440 }`)
  const expectTraffic = async (): Promise<void> =>
    expect(await traffic((script) => cluster.site.machine('cp-1').run(script))).toEqual(allTraffic(...NODES))

  test('one pull request creates the cluster, and pods reach each other', async () => {
    await cluster.apply(spec())
    await expectTraffic()
    expect(await cluster.kubectl('exec', 'daemonset/web', '--', 'cat', '/sys/class/net/eth0/mtu')).toBe('1440')
    expect(await cluster.site.stepsLeft(spec())).toEqual([])
  })

  test("another adds node-local DNS, which answers the running pods' queries", async () => {
    // node-cache uses an interface of this name if there is one. It would create a dummy one, which not every kernel has.
    for (const name of NODES) await cluster.site.machine(name).run('ip link add nodelocaldns type bridge')
    await cluster.apply(spec().replace('distribution: kubeadm', '$&, nodeLocalDns: true'))
    await expectTraffic()
    for (const name of NODES) {
      const metrics = await (await fetch(`http://${cluster.site.machine(name).address}:9253/metrics`)).text()
      expect(metrics).toMatch(/^coredns_dns_requests_total\{.*zone="cluster\.local\.".*\} [1-9]/m)
    }
    await verifyCluster(cluster)
  })
})
