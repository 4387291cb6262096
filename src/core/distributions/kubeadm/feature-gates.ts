import { minorOf } from '../../catalog/catalog.ts'
import { gatesFlag } from '../../catalog/feature-gates.ts'
import { bareVersion } from '../../catalog/kubernetes-version.ts'
import type { GateFlags } from '../../model/facts.ts'
import type { ProblemFields } from '../../base/problem.ts'
import { STATIC_PODS } from '../../catalog/static-pods.ts'
import { isMember, type MachineView, type PlanContext } from '../../planning/context.ts'
import type { PlanDraft } from '../../planning/draft.ts'
import { controlPlaneVersion } from '../../planning/needs-upgrade.ts'
import type { BuiltSpec } from '../../spec/cluster-spec.ts'
import { apiOutage, apiResponds, clusterOr, observeCluster } from '../../model/facts/observations.ts'

/** The kubelet's gates are not among these, because they are part of the host recipe. */
function desiredFlags({ kubernetes, network }: BuiltSpec): GateFlags {
  const components = [
    ...STATIC_PODS.map(([name]) => name),
    ...(network.cni.kind === 'cilium' ? [] : (['kubeProxy'] as const)),
  ]
  const flags = components.map((name) => [name, gatesFlag(kubernetes.featureGates?.[name])] as const)
  return Object.fromEntries(flags.filter(([, flag]) => flag !== ''))
}

/** The static pods whose gates differ. */
export function changedPods(observed: GateFlags | undefined, desired: GateFlags): readonly string[] {
  return STATIC_PODS.filter(([name]) => observed?.[name] !== desired[name]).map(([, pod]) => pod)
}

/** Gates are managed from the first spec that sets one until they have all been removed again. */
function isManaged({ spec, facts }: PlanContext): boolean {
  return clusterOr(facts, 'as-new')?.featureGates !== undefined || Object.keys(desiredFlags(spec)).length > 0
}

/** Joins and upgrades write the stored gates into the manifests, so a change to those concerns every control plane. */
function outdatedPods({ spec, facts }: PlanContext, view: MachineView): readonly string[] {
  const cluster = observeCluster(facts)
  if (view.machine.role !== 'control-plane' || view.skipped || cluster.state !== 'present') return []
  const desired = desiredFlags(spec)
  const stored = changedPods(cluster.value.featureGates?.stored, desired)
  const running =
    isMember(view) && view.host.state === 'present' ? changedPods(view.host.value.featureGates, desired) : []
  return STATIC_PODS.map(([, pod]) => pod).filter((pod) => stored.includes(pod) || running.includes(pod))
}

/**
 * Changes one control plane at a time. The gates are stored last, so that one which stops the API server never reaches
 * a later join or upgrade.
 */
export function planFeatureGates(context: PlanContext, draft: PlanDraft): void {
  const { spec, facts, machines } = context
  if (!isManaged(context) || apiOutage(facts) !== undefined) return
  const gates = desiredFlags(spec)
  const outdated = machines.filter((view) => outdatedPods(context, view).length > 0)
  for (const view of outdated) {
    const { machine, target, mark } = view
    const changes = STATIC_PODS.filter(([, pod]) => outdatedPods(context, view).includes(pod))
    draft.add({
      id: `set-feature-gates/${machine.name}`,
      step: { kind: 'set-feature-gates', target, mark, cluster: spec.name, gates },
      after: draft.leaves,
      machine: machine.name,
      impact: isMember(view) ? 'restart' : 'nothing',
      summary: changes.map(([name, pod]) => `${pod} restarts with ${gates[name] ?? 'no feature gates'}`).join('; '),
      uses: [`etcd:${spec.name}`],
    })
  }
  const observed = clusterOr(facts, 'as-new')?.featureGates
  const proxyChanges = observed?.stored.kubeProxy !== gates.kubeProxy
  if (observed !== undefined && observed.interrupted !== true && outdated.length === 0 && !proxyChanges) return
  const proxy = `, and kube-proxy restarts with ${gates.kubeProxy ?? 'no feature gates'}`
  draft.add({
    id: `store-feature-gates/${spec.name}`,
    step: { kind: 'store-feature-gates', cluster: spec.name, gates },
    after: draft.leaves,
    impact: !apiResponds(facts) ? 'nothing' : 'live',
    summary: `feature gates stored for joins and upgrades${proxyChanges && apiResponds(facts) ? proxy : ''}`,
  })
}

/** kubeadm upgrades with the stored gates, which are validated only for the version that they were written for. */
export function checkGatesDuringUpgrade(context: PlanContext): readonly ProblemFields[] {
  const { spec, facts, machines } = context
  const stored = clusterOr(facts, 'as-new')?.featureGates?.stored ?? {}
  const desired = desiredFlags(spec)
  const upgrades = machines.some(
    (view) =>
      view.machine.role === 'control-plane' &&
      isMember(view) &&
      minorOf(bareVersion(controlPlaneVersion(facts, view))) !== minorOf(spec.kubernetes.version),
  )
  const changes = changedPods(stored, desired).length > 0 || stored.kubeProxy !== desired.kubeProxy
  if (!upgrades || !changes) return []
  return [
    {
      code: 'plan.feature-gate',
      what: 'feature gates cannot change in the same plan as the minor version of Kubernetes',
      where: 'spec.kubernetes.featureGates',
      remedy: 'Use separate pull requests: remove obsolete gates before the upgrade, and add new ones after it.',
      retry: 'never',
    },
  ]
}
