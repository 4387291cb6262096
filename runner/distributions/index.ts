import type { BuiltSpec, ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import type { Distribution } from '../lan/distribution.ts'
import { k3s } from './k3s/index.ts'
import { kubeadm } from './kubeadm/index.ts'
import type { Lan } from '../lan/lan.ts'
import { builtSpec } from '../../src/core/spec/built-spec.ts'

const distributions: Readonly<Record<BuiltSpec['kubernetes']['distribution'], Distribution<Lan>>> = {
  kubeadm,
  k3s,
}

/** Actions for the step kinds that belong to a single distribution. */
export const distributionActions = { ...kubeadm.actions, ...k3s.actions }

export function distributionOf(spec: ClusterSpec): Distribution<Lan> {
  return distributions[builtSpec(spec).kubernetes.distribution]
}
