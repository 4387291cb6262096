import { COMPONENT_ARTIFACTS, COMPONENT_DIFFERENCES } from '../components/catalog.ts'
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
import type { Artifact } from './artifact.ts'

/** The component versions that each kubeadm release pins in `constants.go`, and a containerd of the same period. */
const COMPANIONS: Readonly<
  Record<
    KubernetesVersion,
    { readonly etcd: string; readonly coredns: string; readonly pause: string; readonly containerd: string }
  >
> = {
  '1.36.3': { etcd: '3.6.8', coredns: '1.14.2', pause: '3.10.2', containerd: '2.3.7' },
  '1.35.4': { etcd: '3.6.6', coredns: '1.13.1', pause: '3.10.1', containerd: '2.2.9' },
}

/** The artifacts of one Kubernetes release. */
export interface Release {
  readonly kubernetes: Artifact
  readonly etcd: Artifact
  readonly coredns: Artifact
  readonly pause: Artifact
  readonly containerd: Artifact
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

/** Artifacts that a node needs with any release. */
export const NODE_ARTIFACTS: readonly Artifact[] = [
  debianPrograms,
  cniPlugins,
  criTools,
  flannel,
  flannelCni,
  registryProgram,
]

/**
 * The default set: one Kubernetes release, the node artifacts and Flux. It builds in about 20 minutes on a busy host.
 */
export const DEFAULT_ARTIFACTS: readonly Artifact[] = [
  ...Object.values(release('1.36.3')),
  ...NODE_ARTIFACTS,
  ...(['source-controller', 'kustomize-controller', 'helm-controller', 'notification-controller'] as const).map(
    gitopsProgram,
  ),
]

export const ALL_ARTIFACTS: readonly Artifact[] = [
  ...DEFAULT_ARTIFACTS,
  ...Object.values(release('1.35.4')),
  ...GITOPS_PROGRAMS.map(gitopsProgram),
  localPath,
  ...COMPONENT_ARTIFACTS,
]

/** How these builds differ from upstream's. Printed by `status` and by tests. */
export const UPSTREAM_DIFFERENCES = [
  "Flannel's CNI plugin is a small replacement, because the Go module proxy does not serve the real one",
  'Flannel is built with older libraries for one unused cloud backend',
  'Argo CD is built with a gitops-engine that is a month newer, the only published version',
  "containerd.io contains Debian's runc 1.1.5; images use Debian's iptables, nft and busybox 1.35; all but controllers run as root",
  ...COMPONENT_DIFFERENCES,
] as const
