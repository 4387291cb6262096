import type { Artifact } from './artifact.ts'
import { containerd } from './containerd.ts'
import { coredns } from './coredns.ts'
import { etcd } from './etcd.ts'
import { kubernetes, type KubernetesVersion } from './kubernetes.ts'
import { pause } from './pause.ts'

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
