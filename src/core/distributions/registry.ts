import type { ClusterSpec, Kubernetes } from '../spec/cluster-spec.ts'
import type { Distribution } from './distribution.ts'
import { k3s } from './k3s/index.ts'
import { kubeadm } from './kubeadm/index.ts'
import { kubespray } from './kubespray/index.ts'

export type DistributionName = Kubernetes['distribution']

export const distributions: {
  readonly [Name in DistributionName]: Distribution<Extract<Kubernetes, { distribution: Name }>>
} = { kubeadm, k3s, kubespray }

/** The distribution of a spec. Pass its methods only that spec, or a context built from it. */
export function distributionOf({ kubernetes }: Pick<ClusterSpec, 'kubernetes'>): Distribution {
  return distributions[kubernetes.distribution]
}
