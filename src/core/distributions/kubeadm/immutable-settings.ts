import { KUBELET_PODS } from '../../kubelet.ts'
import type { ProblemFields } from '../../model/problem.ts'
import { isMember, type PlanContext } from '../../planner/context.ts'
import { checkImmutable } from '../../planner/preflight/problems.ts'
import type { Kubeadm } from '../../spec/cluster-spec.ts'

export function checkRuntime({ spec, machines }: PlanContext<Kubeadm>): readonly ProblemFields[] {
  const desired = spec.kubernetes.runtime.kind
  const other = machines.find(
    (view) => isMember(view) && view.node?.runtime !== undefined && view.node.runtime !== desired,
  )
  return checkImmutable(spec.name, 'kubernetes.runtime', other?.node?.runtime, desired)
}

/** One note for each changed setting that kubeadm reads only at cluster creation. Such a change is harmless. */
export function ignoredSettingNotes({ spec, facts }: PlanContext<Kubeadm>): readonly string[] {
  const { kubernetes, endpoint, name } = spec
  const { certSANs, proxyMode, maxPods, featureGates } = facts.kubernetes?.made ?? {}
  const missing = certSANs === undefined ? [] : endpoint.certSANs.filter((san) => !certSANs.includes(san))
  const differing: readonly (readonly [field: string, observed: string])[] = [
    ...(missing.length === 0 ? [] : [['endpoint.certSANs', `without ${missing.join(', ')}`] as const]),
    ...(maxPods === undefined || maxPods === (kubernetes.kubelet.maxPods ?? KUBELET_PODS)
      ? []
      : [['kubernetes.kubelet.maxPods', String(maxPods)] as const]),
    ...(featureGates === undefined || formatGates(featureGates) === formatGates(kubernetes.kubelet.featureGates)
      ? []
      : [['kubernetes.kubelet.featureGates', formatGates(featureGates)] as const]),
    ...(proxyMode === undefined || proxyMode === kubernetes.proxyMode
      ? []
      : [['kubernetes.proxyMode', proxyMode] as const]),
  ]
  return differing.map(
    ([field, observed]) =>
      `\`${field}\` stays ${observed}: it was set when ${name} was created, and Slipway does not change it later`,
  )
}

function formatGates(gates: Readonly<Record<string, boolean>>): string {
  const list = Object.entries(gates).map(([gate, enabled]) => `${gate}=${enabled}`)
  return list.length === 0 ? 'empty' : list.sort().join(', ')
}
