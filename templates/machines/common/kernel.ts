import type { BuiltSpec } from '../../../src/core/spec/cluster-spec.ts'

/**
 * `overlay` is for containerd and `br_netfilter` for bridged pod traffic. `ceph` is loaded on the host because the
 * modprobe in ceph-csi's container cannot read Ubuntu's compressed modules.
 * @see https://github.com/ceph/ceph-csi/issues/4679
 */
export function modules({ network, components }: Pick<BuiltSpec, 'network' | 'components'>): readonly string[] {
  const { cni } = network
  const wireguard =
    (cni.kind === 'cilium' && cni.encryption === 'wireguard') || (cni.kind === 'flannel' && cni.backend === 'wireguard')
  return [
    'br_netfilter',
    'overlay',
    ...(wireguard ? ['wireguard'] : []),
    ...(components.cephfs === undefined ? [] : ['ceph']),
  ]
}

/** Modules that kube-proxy needs in IPVS mode. */
export const IPVS_MODULES = ['ip_vs', 'ip_vs_rr', 'ip_vs_sh', 'ip_vs_wrr', 'nf_conntrack']

/**
 * kubeadm requires forwarding and bridge filtering. The inotify limits are raised for log collectors and GitOps
 * controllers. The panic and overcommit settings are those that the kubelet would otherwise set
 * (`protectKernelDefaults`).
 */
export const SYSCTLS: Readonly<Record<string, string>> = {
  'fs.inotify.max_user_instances': '8192',
  'fs.inotify.max_user_watches': '524288',
  'kernel.panic': '10',
  'kernel.panic_on_oops': '1',
  'net.bridge.bridge-nf-call-ip6tables': '1',
  'net.bridge.bridge-nf-call-iptables': '1',
  'net.ipv4.ip_forward': '1',
  'vm.max_map_count': '262144',
  'vm.overcommit_memory': '1',
  'vm.panic_on_oom': '0',
}
