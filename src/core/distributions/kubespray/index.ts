import { notSupported } from '../../planner/preflight/problems.ts'
import type { Kubernetes } from '../../spec/cluster-spec.ts'
import type { Distribution, NodeLifecycle } from '../distribution.ts'
import { kubespraySpec } from './spec.ts'

/**
 * The spec accepts Kubespray, but preflight rejects every plan for it.
 * @param lifecycle - That of kubeadm, which Kubespray runs on its nodes.
 */
export function kubespray(lifecycle: NodeLifecycle): Distribution<Extract<Kubernetes, { distribution: 'kubespray' }>> {
  return {
    ...lifecycle,
    title: 'Kubespray',
    spec: kubespraySpec,
    environment: ({ proxyMode }) => ({ proxyMode }),
    preflight: () => [notSupported('distribution "kubespray"', 'Use "kubeadm" or "k3s".')],
    checkImmutableSettings: () => [],
    notes: () => [],
    describePreparation: ({ spec }) => `Kubernetes ${spec.kubernetes.version} installed`,
    removal: { ...lifecycle.removal, isBlockedByFirewall: () => false },
  }
}
