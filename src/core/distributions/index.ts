import type { ClusterSpec, BuiltSpec, Kubernetes } from '../spec/cluster-spec.ts'
import type { BundledAddon, ClusterEnvironment, Distribution } from './distribution.ts'
import { k3s } from './k3s/index.ts'
import { kubeadm } from './kubeadm/index.ts'

export type DistributionName = Kubernetes['distribution']

export const distributions: {
  readonly [Name in DistributionName]: Distribution<Extract<Kubernetes, { distribution: Name }>>
} = { kubeadm, k3s }

/** The distribution of a spec. Pass its methods only that spec, or a context built from it. */
export function distributionOf({ kubernetes }: Pick<BuiltSpec, 'kubernetes'>): Distribution {
  return distributions[kubernetes.distribution]
}

/** True if the spec's distribution ships the add-on and the spec does not disable it. */
export function isBundled({ kubernetes }: Pick<ClusterSpec, 'kubernetes'>, addon: BundledAddon): boolean {
  return kubernetes !== undefined && distributionOf({ kubernetes }).bundles(kubernetes, addon)
}

/** Nothing is known about an imported cluster. */
export function environmentOf({ kubernetes }: Pick<ClusterSpec, 'kubernetes'>): ClusterEnvironment {
  return kubernetes === undefined ? {} : distributionOf({ kubernetes }).environment(kubernetes)
}
