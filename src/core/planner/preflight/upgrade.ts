import { bareVersion, compareVersions, readVersion, type KubernetesVersion } from '../../catalog/kubernetes-version.ts'
import { invalidGates } from '../../catalog/feature-gates.ts'
import type { ProblemFields } from '../../base/problem.ts'
import { controlPlaneVersion } from '../../planning/needs-upgrade.ts'
import { isMember, type MachineView, type PlanContext } from '../../planning/context.ts'
import { observeCluster } from '../../model/facts/observations.ts'

/**
 * How many minors a kubelet may lag behind the API servers.
 * @see https://kubernetes.io/releases/version-skew-policy/
 */
const KUBELET_SKEW = 3

/** Rejects version changes that Kubernetes does not support. */
export function checkUpgradePath({ spec, facts, machines }: PlanContext): readonly ProblemFields[] {
  const desired = readVersion(spec.kubernetes.version)
  const cluster = observeCluster(facts)
  if (cluster.state !== 'present' || desired === undefined) return []
  const members = machines.filter((view) => isMember(view))
  const controlPlanes = members.filter(({ machine }) => machine.role === 'control-plane')
  const running = controlPlanes.flatMap((view) => parseVersion(view, controlPlaneVersion(facts, view)))
  const kubelets = members.flatMap((view) => parseVersion(view, view.node?.kubeletVersion ?? ''))
  const problem = (code: string, what: string, remedy: string): ProblemFields => ({
    code,
    what,
    where: 'spec.kubernetes.version',
    remedy,
    retry: 'never',
  })

  const newer = [...running, ...kubelets].find(({ version }) => compareVersions(version, desired) > 0)
  if (newer !== undefined) {
    const part = running.includes(newer) ? 'runs Kubernetes' : 'runs kubelet'
    return [
      problem(
        'plan.downgrade',
        `"${newer.name}" ${part} ${newer.text}, but the spec sets the older ${spec.kubernetes.version}`,
        `Kubernetes cannot be downgraded, and a kubelet must not be newer than the API server. Set the version to ${newer.text}.`,
      ),
    ]
  }
  const skipping = running.find(({ version }) => desired.minor - version.minor > 1)
  if (skipping !== undefined)
    return [
      problem(
        'plan.upgrade-skips-a-minor',
        `control plane "${skipping.name}" runs Kubernetes ${skipping.text}, but the spec sets ${spec.kubernetes.version}; control planes can be upgraded only one minor at a time`,
        `Upgrade to 1.${skipping.version.minor + 1} first, then to ${spec.kubernetes.version}.`,
      ),
    ]
  const old = kubelets.find(({ version }) => desired.minor - version.minor > KUBELET_SKEW)
  if (old !== undefined)
    return [
      problem(
        'plan.kubelet-too-old',
        `the kubelet of "${old.name}" is ${old.text}, but a ${spec.kubernetes.version} API server supports only 1.${desired.minor - KUBELET_SKEW} and newer`,
        `Keep the version until "${old.name}" is upgraded, or remove that machine first.`,
      ),
    ]
  // An upgrade gives each node the kubelet settings from cluster creation, whatever the spec says now.
  const gates = cluster.value.made?.featureGates ?? {}
  if (![...running, ...kubelets].some(({ version }) => version.minor < desired.minor)) return []
  return invalidGates(`1.${desired.minor}`, gates).map(({ what }) =>
    problem(
      'plan.feature-gate',
      `${spec.name} was created with \`featureGates\` that would prevent upgraded kubelets from starting: ${what}`,
      'Fix `featureGates` with `kubectl -n kube-system edit configmap kubelet-config`. The upgrade copies it to each node.',
    ),
  )
}

function parseVersion(
  { machine }: MachineView,
  text: string,
): readonly { readonly name: string; readonly text: string; readonly version: KubernetesVersion }[] {
  const version = readVersion(text)
  return version === undefined ? [] : [{ name: machine.name, text: bareVersion(text), version }]
}
