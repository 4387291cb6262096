import { EVICTION_MIB, memoryMebibytes, milliCpu } from '../../src/core/base/quantity.ts'
import { distributionOf } from '../../src/core/distributions/index.ts'
import type { HostNeeds } from '../../src/core/model/facts/host-requirements.ts'
import type { HostRecipe } from '../../src/core/model/steps/host.ts'
import type { BuiltSpec, Machine } from '../../src/core/spec/cluster-spec.ts'
import { vitalRules } from './common/firewall.ts'

type ControlPlaneNeeds = Pick<HostNeeds, 'cores' | 'memoryMiB' | 'ports'>

const KUBELET_PORT = 10_250
const WORKER: ControlPlaneNeeds = { cores: 1, memoryMiB: 0, ports: [KUBELET_PORT] }
const CONTROL_PLANES: Readonly<Record<BuiltSpec['kubernetes']['distribution'], ControlPlaneNeeds>> = {
  // kubeadm's preflight checks NumCPU, Mem and Port.
  kubeadm: { cores: 2, memoryMiB: 1700, ports: [2379, 2380, 6443, KUBELET_PORT, 10_257, 10_259] },
  // K3s enforces no minimum size.
  k3s: { ...WORKER, ports: [6443, KUBELET_PORT, 10_257, 10_259] },
}
type KubeletNeeds = Pick<HostNeeds, 'freePercent' | 'inheritsLoopbackDns'>

const KUBELETS: Readonly<Record<BuiltSpec['kubernetes']['distribution'], KubeletNeeds>> = {
  // The kubelet's default `evictionHard`.
  kubeadm: { freePercent: { images: 15, kubelet: 10 }, inheritsLoopbackDns: true },
  // K3s lowers the thresholds, and replaces an unusable resolv.conf with public DNS servers.
  k3s: { freePercent: { images: 5, kubelet: 5 }, inheritsLoopbackDns: false },
}
const IMAGE_DIRECTORIES: Readonly<Record<HostRecipe['runtime']['kind'], string>> = {
  containerd: '/var/lib/containerd',
  crio: '/var/lib/containers/storage',
  k3s: '/var/lib/rancher/k3s/agent/containerd',
}
/** They depend on a containerd package that `containerd.io` replaces. */
const OTHER_DOCKERS = ['docker.io', 'moby-engine']
/** From this minor on, the kubelet's `failCgroupV1` defaults to true. */
const FIRST_MINOR_WITHOUT_CGROUP_V1 = 35

/** What a machine must offer to run this recipe. It is not part of the recipe, so a change here restarts nothing. */
export function hostNeeds(spec: BuiltSpec, machine: Machine, recipe: HostRecipe): HostNeeds {
  const { runtime, reserved: { cpu, memory } = {} } = recipe
  const storageDir = runtime.kind === 'containerd' ? runtime.storageDir : undefined
  return {
    ...(machine.role === 'control-plane' ? CONTROL_PLANES[spec.kubernetes.distribution] : WORKER),
    ...KUBELETS[spec.kubernetes.distribution],
    reserved: {
      milliCpu: cpu === undefined ? 0 : (milliCpu(cpu) ?? 0),
      memoryMiB: memory === undefined ? 0 : (memoryMebibytes(memory) ?? 0) + EVICTION_MIB,
    },
    cgroupV2: Number(spec.kubernetes.version.split('.')[1]) >= FIRST_MINOR_WITHOUT_CGROUP_V1,
    modules: [...recipe.modules, ...tunnelModules(spec)],
    sysctls: Object.keys(recipe.sysctls),
    imageDirectory: storageDir ?? IMAGE_DIRECTORIES[runtime.kind],
    inheritsImageDirectory: runtime.kind === 'containerd' && storageDir === undefined,
    conflictingPackages: runtime.kind === 'containerd' ? OTHER_DOCKERS : [],
    inbound: vitalRules(spec, machine),
    pods: spec.network.pods,
  }
}

/** The kernel loads these on demand, so the recipe does not list them. */
function tunnelModules(spec: BuiltSpec): readonly string[] {
  const { cni } = spec.network
  switch (cni.kind) {
    case 'flannel':
      return cni.backend === 'vxlan' && !distributionOf(spec).usesNodeVpn(spec.kubernetes) ? ['vxlan'] : []
    case 'cilium':
      return cni.routing === 'tunnel' ? ['vxlan'] : []
    case 'calico':
      if (cni.encapsulation.startsWith('VXLAN')) return ['vxlan']
      return cni.encapsulation.startsWith('IPIP') ? ['ipip'] : []
    default:
      return cni satisfies never
  }
}
