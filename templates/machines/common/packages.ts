import { containerdSeries, minorOf } from '../../../src/core/catalog/catalog.ts'
import { mirrored } from '../../../src/core/mirror.ts'
import type { Kubeadm, Mirrors } from '../../../src/core/spec/cluster-spec.ts'
import type { AptRepository, PinnedPackage } from '../../../src/core/model/steps/host.ts'

/** One repository per Kubernetes minor, as its publisher keeps them, and Docker's for containerd or CRI-O's own. */
export function repositories(kubernetes: Kubeadm, mirrors: Mirrors): readonly AptRepository[] {
  const core = mirrored(`https://pkgs.k8s.io/core:/stable:/v${minorOf(kubernetes.version)}/deb/`, mirrors.packages)
  return [
    runtimeRepository(kubernetes, mirrors),
    { name: 'kubernetes', keyUrl: `${core}Release.key`, line: `${core} /` },
  ]
}

/** CRI-O's minor is that of Kubernetes, and an upgrade changes both repositories. */
function runtimeRepository({ runtime, version }: Kubeadm, mirrors: Mirrors): AptRepository {
  if (runtime.kind === 'crio') {
    const upstream = `https://download.opensuse.org/repositories/isv:/cri-o:/stable:/v${minorOf(version)}/deb/`
    const crio = mirrored(upstream, mirrors.packages)
    return { name: 'cri-o', keyUrl: `${crio}Release.key`, line: `${crio} /` }
  }
  const docker = mirrored('https://download.docker.com/linux/$os', mirrors.packages)
  return { name: 'docker', keyUrl: `${docker}/gpg`, line: `${docker} $codename stable` }
}

/** Some that Kubernetes needs and some that the spec asks for, each once and in whatever version the distribution has. */
export function ofDistribution(...names: readonly string[]): readonly PinnedPackage[] {
  return [...new Set(names)].map((name) => ({ name, hold: false }))
}

/**
 * What kubeadm, the kubelet and the network need on a Debian or Ubuntu host. Versions that must not move by themselves
 * are pinned and held; the rest are the distribution's.
 */
export function packages(kubernetes: Kubeadm, extra: readonly string[] = []): readonly PinnedPackage[] {
  const { version } = kubernetes
  const pinned = [
    runtimePackage(kubernetes),
    ...['kubeadm', 'kubectl', 'kubelet'].map((name) => ({ name, version: `${version}-*`, hold: true })),
  ]
  return [
    ...ofDistribution(
      'ca-certificates',
      'chrony',
      'conntrack',
      'ethtool',
      'iptables',
      'nftables',
      'socat',
      // containerd comes with a program of its own; kubeadm's package brings crictl no longer.
      ...(kubernetes.runtime.kind === 'crio' ? ['cri-tools'] : []),
      ...kubernetes.packages.filter((wanted) => !pinned.some(({ name }) => name === wanted)),
      ...extra,
    ),
    ...pinned,
  ]
}

function runtimePackage({ runtime, version }: Kubeadm): PinnedPackage {
  const crio = runtime.kind === 'crio'
  const series = crio ? minorOf(version) : containerdSeries(version)
  return {
    name: crio ? 'cri-o' : 'containerd.io',
    version: runtime.version === undefined ? `${series}.*` : `${runtime.version}-*`,
    hold: true,
  }
}
