import { cniPlugins } from './cni-plugins.ts'
import { containerd } from './containerd.ts'
import { coredns } from './coredns.ts'
import { criTools } from './cri-tools.ts'
import { debianPrograms } from './debian-programs.ts'
import { etcd } from './etcd.ts'
import { flannel } from './flannel.ts'
import { flannelCni } from './flannel-cni.ts'
import { GITOPS_PROGRAMS, gitopsProgram } from './gitops.ts'
import { kubernetes, type KubernetesVersion } from './kubernetes.ts'
import { localPath } from './local-path.ts'
import { pause } from './pause.ts'
import { registryProgram } from './registry.ts'
import type { Supply } from './artifact.ts'

/** What kubeadm of a release names (its `constants.go`), each in the version that it names, and a containerd of its time. */
const COMPANIONS: Readonly<
  Record<
    KubernetesVersion,
    { readonly etcd: string; readonly coredns: string; readonly pause: string; readonly containerd: string }
  >
> = {
  '1.36.3': { etcd: '3.6.8', coredns: '1.14.2', pause: '3.10.2', containerd: '2.3.7' },
  '1.35.4': { etcd: '3.6.6', coredns: '1.13.1', pause: '3.10.1', containerd: '2.2.9' },
}

/** Everything of one Kubernetes release. */
export interface Release {
  readonly kubernetes: Supply
  readonly etcd: Supply
  readonly coredns: Supply
  readonly pause: Supply
  readonly containerd: Supply
}

export function release(version: KubernetesVersion): Release {
  const companions = COMPANIONS[version]
  return {
    kubernetes: kubernetes(version),
    etcd: etcd(companions.etcd),
    coredns: coredns(companions.coredns),
    pause: pause(companions.pause, version),
    containerd: containerd(companions.containerd),
  }
}

/** What a node needs whichever release it runs. */
export const NODE_SUPPLIES: readonly Supply[] = [
  debianPrograms,
  cniPlugins,
  criTools,
  flannel,
  flannelCni,
  registryProgram,
]

/** One Kubernetes, its node and Flux: what a new machine builds beside other work in about 20 minutes. */
export const LEAST_SUPPLIES: readonly Supply[] = [
  ...Object.values(release('1.36.3')),
  ...NODE_SUPPLIES,
  ...(['source-controller', 'kustomize-controller', 'helm-controller', 'notification-controller'] as const).map(
    gitopsProgram,
  ),
]

export const ALL_SUPPLIES: readonly Supply[] = [
  ...LEAST_SUPPLIES,
  ...Object.values(release('1.35.4')),
  ...GITOPS_PROGRAMS.map(gitopsProgram),
  localPath,
]

/** In what these differ from what their publishers build; for READMEs and for what tests print. */
export const DEPARTURES = [
  "Flannel's CNI plugin is a small program of the lab: the proxy refuses the module of the real one",
  'Flannel is built with older libraries of its back end for one cloud, which is not used',
  'Argo CD is built with the gitops-engine of a month later, the only published one',
  "containerd.io brings Debian's runc 1.1.5; images use Debian's iptables, nft and busybox 1.35; all but controllers run as root",
] as const
