import { KUBELET_PODS } from '../../catalog/kubelet.ts'
import type { ProblemFields } from '../../base/problem.ts'
import { isMember, type PlanContext } from '../../planning/context.ts'
import { checkImmutable } from '../../planning/preflight-problems.ts'
import type { FeatureGates, Kubeadm } from '../../spec/cluster-spec.ts'
import { clusterOr } from '../../model/facts/observations.ts'

export function checkRuntime({ spec, machines }: PlanContext<Kubeadm>): readonly ProblemFields[] {
  const desired = spec.kubernetes.runtime.kind
  const other = machines.find(
    (view) => isMember(view) && view.node?.runtime !== undefined && view.node.runtime !== desired,
  )
  return checkImmutable(spec.name, 'kubernetes.runtime', other?.node?.runtime, desired)
}

/** The cache is set up differently for IPVS, so the spec must name the mode that kube-proxy really uses. */
export function checkNodeLocalDns({ spec, facts }: PlanContext<Kubeadm>): readonly ProblemFields[] {
  const { nodeLocalDns, proxyMode } = spec.kubernetes
  if (nodeLocalDns !== true) return []
  return checkImmutable(spec.name, 'kubernetes.proxyMode', clusterOr(facts, 'last-seen')?.made?.proxyMode, proxyMode)
}

/** One note for each changed setting that kubeadm reads only at cluster creation. Such a change is harmless. */
export function ignoredSettingNotes({ spec, facts }: PlanContext<Kubeadm>): readonly string[] {
  const { kubernetes, endpoint, name } = spec
  const {
    certSANs,
    proxyMode,
    maxPods,
    featureGates,
    invalidConfigMaps = [],
  } = clusterOr(facts, 'last-seen')?.made ?? {}
  const missing = certSANs === undefined ? [] : endpoint.certSANs.filter((san) => !certSANs.includes(san))
  const differing: readonly (readonly [field: string, observed: string])[] = [
    ...(missing.length === 0 ? [] : [['endpoint.certSANs', `without ${missing.join(', ')}`] as const]),
    ...(maxPods === undefined || maxPods === (kubernetes.kubelet.maxPods ?? KUBELET_PODS)
      ? []
      : [['kubernetes.kubelet.maxPods', String(maxPods)] as const]),
    ...(proxyMode === undefined || proxyMode === kubernetes.proxyMode
      ? []
      : [['kubernetes.proxyMode', proxyMode] as const]),
  ]
  return [
    ...invalidConfigMaps.map(
      (map) =>
        `The ConfigMap \`${map}\` cannot be parsed, so the spec was not compared with it. Fix it with \`kubectl -n kube-system edit configmap ${map}\``,
    ),
    ...differing.map(
      ([field, observed]) =>
        `\`${field}\` stays ${observed}: it was set when ${name} was created, and Slipway does not change it later`,
    ),
    ...(featureGates === undefined ? [] : kubeletGateNotes(spec.kubernetes, featureGates)),
  ]
}

/** @param created - The gates in kubeadm's cluster-wide kubelet configuration, which a host's drop-in can only override. */
function kubeletGateNotes({ featureGates, kubelet }: Kubeadm, created: FeatureGates): readonly string[] {
  if (featureGates === undefined)
    return formatGates(created) === formatGates(kubelet.featureGates)
      ? []
      : [
          `\`kubernetes.kubelet.featureGates\` stays ${formatGates(created)}: it was set when the cluster was created. To apply the change, add \`kubernetes.featureGates: {}\``,
        ]
  const left = Object.entries(created).filter(([gate]) => !Object.hasOwn(featureGates.kubelet, gate))
  if (left.length === 0) return []
  return [
    `The kubelets keep ${formatGates(Object.fromEntries(left))} from when the cluster was created. To change a gate, set its value explicitly`,
  ]
}

function formatGates(gates: FeatureGates): string {
  const list = Object.entries(gates).map(([gate, enabled]) => `${gate}=${enabled}`)
  return list.length === 0 ? 'empty' : list.sort().join(', ')
}
