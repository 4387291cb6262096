import { bareVersion, compareVersions, readVersion, type KubernetesVersion } from '../../catalog/kubernetes-version.ts'
import { invalidGates } from '../../catalog/feature-gates.ts'
import type { ProblemFields } from '../../model/problem.ts'
import { controlPlaneVersion } from '../needs-upgrade.ts'
import { isMember, type MachineView, type PlanContext } from '../context.ts'

/** Minors that a kubelet may be older than the API servers. @see https://kubernetes.io/releases/version-skew-policy/ */
const KUBELET_SKEW = 3

/** Ways from the versions that run to the one that is wanted which Kubernetes does not have. */
export function checkUpgradePath({ spec, facts, machines }: PlanContext): readonly ProblemFields[] {
  const wanted = readVersion(spec.kubernetes.version)
  if (facts.kubernetes === undefined || wanted === undefined) return []
  const members = machines.filter((view) => isMember(view))
  const planes = members.filter(({ machine }) => machine.role === 'control-plane')
  const running = planes.flatMap((view) => known(view, controlPlaneVersion(facts, view)))
  const kubelets = members.flatMap((view) => known(view, view.node?.kubeletVersion ?? ''))
  const refuse = (code: string, what: string, remedy: string): ProblemFields => ({
    code,
    what,
    where: 'spec.kubernetes.version',
    remedy,
    retry: 'never',
  })

  const newer = [...running, ...kubelets].find(({ version }) => compareVersions(version, wanted) > 0)
  if (newer !== undefined) {
    const part = running.includes(newer) ? 'runs' : 'has a kubelet of'
    return [
      refuse(
        'plan.downgrade',
        `"${newer.name}" ${part} Kubernetes ${newer.text} and the spec asks for the older ${spec.kubernetes.version}`,
        `Kubernetes does not go back, and no kubelet may be newer than the API: write ${newer.text}.`,
      ),
    ]
  }
  const far = running.find(({ version }) => wanted.minor - version.minor > 1)
  if (far !== undefined)
    return [
      refuse(
        'plan.upgrade-skips-a-minor',
        `control plane "${far.name}" runs Kubernetes ${far.text} and the spec asks for ${spec.kubernetes.version}; control planes go one minor at a time`,
        `Ask for 1.${far.version.minor + 1} first, and for ${spec.kubernetes.version} when that is done.`,
      ),
    ]
  const old = kubelets.find(({ version }) => wanted.minor - version.minor > KUBELET_SKEW)
  if (old !== undefined)
    return [
      refuse(
        'plan.kubelet-too-old',
        `the kubelet of "${old.name}" is ${old.text}: an API server of ${spec.kubernetes.version} works with 1.${wanted.minor - KUBELET_SKEW} and newer`,
        `Keep the version until "${old.name}" is upgraded, or take that machine out first.`,
      ),
    ]
  // kubeadm gives each node the settings that the cluster was made with, whatever the spec says by now.
  const gates = facts.kubernetes.made?.featureGates ?? {}
  if (![...running, ...kubelets].some(({ version }) => version.minor < wanted.minor)) return []
  return invalidGates(`1.${wanted.minor}`, gates).map(({ what }) =>
    refuse(
      'plan.feature-gate',
      `${spec.name} was made with \`featureGates\` that upgraded kubelets would not start with: ${what}`,
      'Mend `featureGates` in `kubectl -n kube-system edit configmap kubelet-config`: the upgrade writes it to each node.',
    ),
  )
}

function known(
  { machine }: MachineView,
  text: string,
): readonly { readonly name: string; readonly text: string; readonly version: KubernetesVersion }[] {
  const version = readVersion(text)
  return version === undefined ? [] : [{ name: machine.name, text: bareVersion(text), version }]
}
