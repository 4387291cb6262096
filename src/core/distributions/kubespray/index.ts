import { notSupported } from '../../planner/preflight/problems.ts'
import type { Kubernetes } from '../../spec/cluster-spec.ts'
import type { Distribution } from '../distribution.ts'
import { kubeadmLifecycle } from '../kubeadm/lifecycle.ts'
import { kubespraySpec } from './spec.ts'

/** The spec accepts Kubespray, but preflight rejects every plan for it. Its nodes are kubeadm nodes. */
export const kubespray: Distribution<Extract<Kubernetes, { distribution: 'kubespray' }>> = {
  ...kubeadmLifecycle,
  title: 'Kubespray',
  spec: kubespraySpec,
  environment: ({ proxyMode }) => ({ proxyMode }),
  preflight: () => [notSupported('distribution "kubespray"', 'Use "kubeadm" or "k3s".')],
  checkImmutableSettings: () => [],
  notes: () => [],
  describePreparation: ({ spec }) => `Kubernetes ${spec.kubernetes.version} installed`,
  removal: { ...kubeadmLifecycle.removal, isBlockedByFirewall: () => false },
}
