import { containerdSeries, minorOf } from '../../../src/core/catalog/catalog.ts'
import { mirrored } from '../../../src/core/settings/mirror.ts'
import type { Kubeadm, Mirrors } from '../../../src/core/spec/cluster-spec.ts'
import type { AptRepository, PinnedPackage } from '../../../src/core/model/steps/host.ts'
import { osPackages } from '../common/packages.ts'

/** The apt repositories of the container runtime and of Kubernetes, which has one per minor. */
export function repositories(kubernetes: Kubeadm, mirrors: Mirrors): readonly AptRepository[] {
  const core = (version: string): string =>
    mirrored(`https://pkgs.k8s.io/core:/stable:/v${minorOf(version)}/deb/`, mirrors.packages)
  return [
    { ...runtimeRepository(kubernetes, mirrors), ...pinnedKey(kubernetes.signingKeys?.runtime) },
    {
      name: 'kubernetes',
      // Minors that had ended kept an expired copy of the key (kubernetes/release#3818).
      keyUrl: `${core(kubernetes.signingKeys?.fromMinor ?? kubernetes.version)}Release.key`,
      line: `${core(kubernetes.version)} /`,
      ...pinnedKey(kubernetes.signingKeys?.kubernetes),
    },
  ]
}

function pinnedKey(keyDigests: readonly string[] | undefined): Pick<AptRepository, 'keyDigests'> {
  return keyDigests === undefined ? {} : { keyDigests }
}

/** CRI-O's minor follows that of Kubernetes, so an upgrade changes both repositories. */
function runtimeRepository({ runtime, version }: Kubeadm, mirrors: Mirrors): AptRepository {
  if (runtime.kind === 'crio') {
    const upstream = `https://download.opensuse.org/repositories/isv:/cri-o:/stable:/v${minorOf(version)}/deb/`
    const crio = mirrored(upstream, mirrors.packages)
    return { name: 'cri-o', keyUrl: `${crio}Release.key`, line: `${crio} /` }
  }
  const docker = mirrored('https://download.docker.com/linux/$os', mirrors.packages)
  return { name: 'docker', keyUrl: `${docker}/gpg`, line: `${docker} $codename stable` }
}

/**
 * The packages that kubeadm, the kubelet and the CNI need on Debian or Ubuntu. Kubernetes and the runtime are pinned
 * and held.
 */
export function packages(kubernetes: Kubeadm, extra: readonly string[] = []): readonly PinnedPackage[] {
  const { version } = kubernetes
  const pinned = [
    runtimePackage(kubernetes),
    ...['kubeadm', 'kubectl', 'kubelet'].map((name) => ({ name, version: `${version}-*`, hold: true })),
  ]
  return [
    ...osPackages(
      'ca-certificates',
      'chrony',
      'conntrack',
      'ethtool',
      'iptables',
      'nftables',
      'socat',
      // containerd ships its own CLI. CRI-O needs crictl, which the kubeadm package no longer pulls in.
      ...(kubernetes.runtime.kind === 'crio' ? ['cri-tools'] : []),
      ...kubernetes.packages.filter((requested) => !pinned.some(({ name }) => name === requested)),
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
