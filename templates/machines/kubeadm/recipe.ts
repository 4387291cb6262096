import { pauseImage } from '../../../src/core/catalog/catalog.ts'
import { egressConnections } from '../../../src/core/settings/egress.ts'
import type { BuiltSpec, Kubeadm, Machine } from '../../../src/core/spec/cluster-spec.ts'
import type { HostRecipe } from '../../../src/core/model/steps/host.ts'
import { cloudInitFiles, hostNameFiles } from '../common/cloud-init.ts'
import { CONTAINERD_SOCKET, containerdFiles } from './containerd.ts'
import { CRIO_SOCKET, crioFiles } from './crio.ts'
import { flannelFiles } from './flannel.ts'
import { hostFirewall } from '../common/firewall.ts'
import { AUTOMATIC_UPDATES, maskedUnits, systemSettings } from '../common/system.ts'
import { guestAgentPackages } from '../common/guest-agent.ts'
import type { HostFixes } from '../host-fixes.ts'
import { IPVS_MODULES, modules, SYSCTLS } from '../common/kernel.ts'
import { kubeletFiles } from './kubelet.ts'
import { packages, repositories } from './packages.ts'
import { podDnsFiles, podResolvConf } from '../common/pod-dns.ts'
import { reservationOf } from '../common/reserved.ts'
import { swapFiles } from './swap.ts'

/** The host recipe for a kubeadm node on Debian or Ubuntu. */
export function hostRecipe(
  spec: BuiltSpec,
  kubernetes: Kubeadm,
  machine: Machine,
  fixes: HostFixes,
  peers: readonly string[] = [],
): HostRecipe {
  const { mirrors } = spec
  const { runtime, version } = kubernetes
  const crio = runtime.kind === 'crio'
  const reserved = reservationOf(kubernetes.kubelet, machine)
  const resolvConf = podResolvConf(spec, machine, fixes)
  return {
    hostname: machine.name,
    repositories: repositories(kubernetes, mirrors),
    packages: packages(kubernetes, [
      ...(pullsWithCrictl(spec) && !crio ? ['cri-tools'] : []),
      ...guestAgentPackages(machine, fixes),
    ]),
    modules: [...modules(spec), ...(kubernetes.proxyMode === 'ipvs' ? IPVS_MODULES : [])],
    sysctls: SYSCTLS,
    files: [
      ...(crio
        ? crioFiles(version, mirrors.containerImages, fixes)
        : containerdFiles(version, runtime, mirrors.containerImages, fixes)),
      ...kubeletFiles(kubernetes, machine, reserved, resolvConf, fixes),
      ...podDnsFiles(resolvConf, 'kubelet.service'),
      ...cloudInitFiles(machine),
      ...swapFiles(machine, fixes),
      ...hostNameFiles(machine, fixes),
      ...flannelFiles(spec, fixes),
    ],
    services: [
      { unit: crio ? 'crio.service' : 'containerd.service', state: 'enabled' },
      { unit: 'kubelet.service', state: 'enabled' },
      { unit: 'chrony.service', state: 'enabled' },
      // The kubelet does not start with swap enabled, and systemd activates more swap than /etc/fstab lists: partitions
      // found by type, and zram.
      ...maskedUnits(machine, [...AUTOMATIC_UPDATES, 'swap.target']),
    ],
    runtime: {
      kind: runtime.kind,
      socket: runtimeSocket(kubernetes),
      sandboxImage: pauseImage(version),
      registries: mirrors.containerImages,
      ...(runtime.storageDir === undefined ? {} : { storageDir: runtime.storageDir }),
      ...(runtime.stateDir === undefined ? {} : { stateDir: runtime.stateDir }),
    },
    firewall: hostFirewall(spec, machine, peers),
    ...(reserved === undefined ? {} : { reserved }),
    ...systemSettings(machine),
    timeSync: true,
  }
}

/** True if the runner pulls images through the CRI. containerd's own `ctr` knows neither its logins nor its proxy. */
export function pullsWithCrictl({ kubernetes, egress }: BuiltSpec): boolean {
  if (kubernetes.distribution === 'kubeadm' && kubernetes.runtime.kind === 'crio') return true
  return egress !== undefined && egressConnections(egress).length > 0
}

/** Where the kubelet and kubeadm find the container runtime. */
export function runtimeSocket({ runtime }: Kubeadm): string {
  return runtime.kind === 'crio' ? CRIO_SOCKET : CONTAINERD_SOCKET
}
