import { parse } from 'yaml'
import type { BuiltSpec, K3s } from '../../../src/core/spec/cluster-spec.ts'
import { machinesOf } from '../../../templates/machines/index.ts'
import { homeSpec, host, vm } from '../core/plan-spec.ts'

const K3S: K3s = {
  distribution: 'k3s',
  version: '1.36.4+k3s1',
  datastore: 'etcd',
  disable: [],
  secretsEncryption: true,
  embeddedRegistry: false,
  kubelet: { featureGates: {} },
  packages: [],
}
export const base = homeSpec()

export const spec = (kubernetes: Partial<K3s> = {}, change: Partial<BuiltSpec> = {}): BuiltSpec =>
  homeSpec({ kubernetes: { ...K3S, ...kubernetes }, ...change })
export const file = (of: BuiltSpec, machine: string, path: string): string | undefined =>
  machinesOf(of).recipes[machine]?.files.find((one) => one.path === path)?.content
export const config = (of: BuiltSpec, machine: string): Record<string, unknown> =>
  parse(file(of, machine, '/etc/rancher/k3s/config.yaml') ?? '') as Record<string, unknown>

const taints = [{ key: 'node-role.kubernetes.io/control-plane', effect: 'NoSchedule' as const }]
const planes = ['cp-1', 'cp-2', 'cp-3'].map((name, i) =>
  vm(name, { role: 'control-plane', vmid: 401 + i, address: `10.4.0.${11 + i}`, taints }),
)
export const everything = spec(
  {
    disable: ['traefik', 'servicelb'],
    embeddedRegistry: true,
    kubelet: { maxPods: 200, featureGates: { SomeGate: true, AnotherGate: false } },
  },
  {
    machines: [...planes, vm('w-1', { vmid: 411, address: '10.4.0.21' })],
    endpoint: { host: '10.4.0.10', port: 6443, keptBy: 'kube-vip', certSANs: ['api.home.example'] },
    mirrors: { ...base.mirrors, containerImages: { 'docker.io': 'http://10.4.0.5:5000' } },
  },
)
export const tailnet = spec(
  { datastore: 'sqlite', tailnet: { cidr: '100.64.0.0/10', interface: 'tailscale0' } },
  {
    machines: [
      host('desk', { role: 'control-plane', address: '100.101.1.1' }),
      host('laptop', { address: '100.101.1.2' }),
    ],
    endpoint: { host: '100.101.1.1', port: 6443, keptBy: 'control-plane', certSANs: [] },
  },
)
