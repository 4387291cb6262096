import { expect, test } from 'vitest'
import { simulatedSite, CP_1, MIRROR_NOTES, only } from '../simulated-site.ts'

const made = only('await-host', 'prepare-host', 'init-control-plane', 'init-k3s')
const CHANGES = {
  'network.pods': ['pods: 10.244.0.0/16', 'pods: 10.42.0.0/16'],
  'network.services': ['services: 10.96.0.0/12', 'services: 10.160.0.0/16'],
  'network.dnsDomain': ['network: {', 'network: { dnsDomain: home.lan,'],
  'kubernetes.runtime': ['distribution: kubeadm', 'distribution: kubeadm, runtime: crio'],
  'kubernetes.secretsEncryption': ['distribution: k3s', 'distribution: k3s, secretsEncryption: false'],
  'network.cni.kind': ['kind: flannel', 'kind: cilium'],
} as const
/** The settings per distribution. With kubeadm, Flannel is a component, and changing it is rejected as such. */
const ONLY = {
  'kubernetes.runtime': 'kubeadm',
  'kubernetes.secretsEncryption': 'k3s',
  'network.cni.kind': 'k3s',
}

test.each(['kubeadm', 'k3s'])(
  'a %s cluster reports its immutable settings, and plans cannot change them',
  async (name) => {
    const kubernetes = `{ distribution: ${name}, version: 1.36.3${name === 'k3s' ? '+k3s1' : ''} }`
    await using site = await simulatedSite({ machines: [CP_1], cni: '{ kind: flannel }', kubernetes })
    expect((await site.run(site.firstPlan(), made)).outcome).toEqual({ outcome: 'succeeded' })
    expect((await site.changed((text) => text).plan()).problems).toEqual([])
    for (const [field, [before, after]] of Object.entries(CHANGES)) {
      if (field in ONLY && ONLY[field as keyof typeof ONLY] !== name) continue
      const { problems } = await site.changed((text) => text.replace(before, after)).plan()
      expect(problems).toMatchObject([{ code: 'plan.fixed-at-creation', where: `spec.${field}` }])
    }
  },
)

test('a K3s cluster keeps the start of its Service range, which determines the DNS address', async () => {
  const kubernetes = '{ distribution: k3s, version: 1.36.3+k3s1 }'
  await using site = await simulatedSite({ machines: [CP_1], cni: '{ kind: flannel }', kubernetes })
  expect((await site.run(site.firstPlan(), made)).outcome).toEqual({ outcome: 'succeeded' })
  const { problems } = await site.changed((text) => text.replace('10.96.0.0/12', '10.64.0.0/10')).plan()
  expect(problems).toMatchObject([{ code: 'plan.fixed-at-creation', where: 'spec.network.services' }])
})

test('the plan names changes that would have no effect', async () => {
  await using site = await simulatedSite({ machines: [CP_1], cni: '{ kind: flannel }' })
  expect((await site.run(site.firstPlan(), made)).outcome).toEqual({ outcome: 'succeeded' })
  expect((await site.changed((text) => text).plan()).plan?.notes).toEqual(MIRROR_NOTES)
  const changed = site.changed((text) =>
    text
      .replace(
        'distribution: kubeadm',
        'distribution: kubeadm, proxyMode: nftables, kubelet: { maxPods: 200, featureGates: { MemoryQoS: true } }',
      )
      .replace('  network: {', '  endpoint: { address: 10.4.0.11, certSANs: [k8s.example.org] }\n  network: {'),
  )
  expect((await changed.plan()).plan?.notes).toEqual([
    expect.stringMatching(/^`endpoint.certSANs` stays without k8s.example.org: /),
    expect.stringMatching(/^`kubernetes.kubelet.maxPods` stays 110: /),
    expect.stringMatching(/^`kubernetes.proxyMode` stays iptables: /),
    expect.stringMatching(/^`kubernetes.kubelet.featureGates` stays empty: /),
    ...MIRROR_NOTES,
  ])
  // Without kubeadm's ConfigMap, only the settings that the cluster is using can be observed.
  const note = { apiVersion: 'v1', kind: 'ConfigMap', namespace: 'kube-system', name: 'kubeadm-config' }
  await (await site.lan.kube()).delete(note)
  expect((await site.changed((text) => text).plan()).problems).toEqual([])
  const other = await site.changed((text) => text.replace('10.96.0.0/12', '10.160.0.0/16')).plan()
  expect(other.problems.map(({ what }) => what)).toEqual([expect.stringContaining('`network.services` containing 10.')])
})
