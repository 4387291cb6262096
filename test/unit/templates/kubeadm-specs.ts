import type { Kubeadm } from '../../../src/core/spec/cluster-spec.ts'
import { homeSpec, host, vm } from '../core/plan-spec.ts'

export const base = homeSpec()
export const kubeadm = base.kubernetes as Kubeadm

export const cilium = homeSpec({
  network: {
    ...base.network,
    cni: {
      kind: 'cilium',
      version: '1.20.0',
      encryption: 'wireguard',
      routing: 'tunnel',
      gatewayApi: false,
      ingress: false,
      hubble: { relay: false, ui: false },
    },
  },
  kubernetes: { ...kubeadm, kubelet: { maxPods: 200, featureGates: { SomeGate: true } }, firewall: 'managed' },
  machines: [
    ...base.machines,
    vm('cp-2', { role: 'control-plane', vmid: 402, address: '10.4.0.12' }),
    host('gpu-1', { taints: [{ key: 'nvidia.com/gpu', value: 'present', effect: 'NoSchedule' }] }),
  ],
  endpoint: { host: 'api.home.example', port: 6443, keptBy: 'external', certSANs: ['100.64.0.1'] },
})
export const single = homeSpec({ machines: base.machines.slice(0, 1) })
