import { getOwn } from '../../base/records.ts'
import { kubernetesVersion } from '../../catalog/catalog.ts'
import { bareVersion } from '../../catalog/kubernetes-version.ts'
import type { StepId } from '../../model/step.ts'
import type { MachineView, PlanContext } from '../../planning/context.ts'
import type { PlanDraft } from '../../planning/draft.ts'
import { controlPlaneVersion } from '../../planning/needs-upgrade.ts'
import { addressChanged } from '../../planning/preflight-problems.ts'
import type { Distribution, UpgradeOrder } from '../distribution.ts'

/** How kubeadm creates, upgrades and removes nodes. None of it depends on the `kubernetes` section of the spec. */
export const kubeadmLifecycle = {
  resolveVersion: kubernetesVersion,
  matchesKubelet: (version) => !version.includes('+k3s'),
  bundles: () => false,
  usesNodeVpn: () => false,
  checkNodeAddress: (_, { machine }, nodeAddress) =>
    nodeAddress === machine.address ? [] : [addressChanged(machine.name, nodeAddress, machine.address)],
  planNodeNetwork() {
    // Nodes use their machines' own addresses.
  },
  planRepairs() {
    // The control plane runs as static pods, which the kubelet restarts.
  },
  initStep({ blueprint }, { machine }, fields) {
    const documents = getOwn(blueprint.kubeadm, machine.name)
    return { kind: 'init-control-plane', ...fields, config: documents?.config ?? [], files: documents?.files ?? [] }
  },
  joinStep({ blueprint }, { machine }, fields) {
    const documents = getOwn(blueprint.kubeadm, machine.name)
    const config = documents?.join ?? documents?.config ?? []
    return { kind: 'join-node', ...fields, config, files: documents?.files ?? [] }
  },
  planUpgrade,
  certificates: {
    // Kubelets rotate their own certificates.
    renewedRoles: ['control-plane'],
    renewalStep: (common) => common,
    describeRenewal: () => 'renewed, and the control plane restarts',
    // etcd members keep their established connections, so they can restart in turn while one has a valid certificate.
    recovery: (expired, total) => (expired === total ? 'together' : 'in-turn'),
    workerRecovery:
      'If a worker then stays NotReady, it was offline too long: run `kubectl delete node NAME`, and the next plan joins it again',
    caRotationGuide: 'https://kubernetes.io/docs/tasks/tls/manual-rotation-of-ca-certificates/',
  },
  removal: {
    mustStop: () => false,
    demotes: true,
    describeNodeReset: () => 'kubeadm is reset on the host',
    describeHostReset: () => "kubeadm is reset and Slipway's files are removed; packages stay",
  },
} satisfies Partial<Distribution>

/**
 * Runs `kubeadm upgrade` with the new kubeadm. `prepare-host` installs the new kubelet later.
 * @see https://kubernetes.io/docs/tasks/administer-cluster/kubeadm/kubeadm-upgrade/
 */
function planUpgrade(
  { spec, facts, blueprint }: PlanContext,
  draft: PlanDraft,
  view: MachineView,
  { after, isFirst }: UpgradeOrder,
): readonly StepId[] {
  const { machine, target, mark, node } = view
  const { version } = spec.kubernetes
  const controlPlane = machine.role === 'control-plane'
  const repository = getOwn(blueprint.recipes, machine.name)?.repositories.find(({ name }) => name === 'kubernetes')
  if (repository === undefined) throw new Error(`the recipe of ${machine.name} has no Kubernetes apt repository`)
  const from = bareVersion(controlPlane ? controlPlaneVersion(facts, view) : (node?.kubeletVersion ?? ''))
  const id = `upgrade-node/${machine.name}`
  draft.add({
    id,
    step: {
      kind: 'upgrade-node',
      target,
      mark,
      cluster: spec.name,
      role: machine.role,
      command: isFirst ? 'apply' : 'node',
      kubernetesVersion: version,
      repository,
    },
    after,
    machine: machine.name,
    impact: controlPlane ? 'restart' : 'live',
    summary:
      from === version ? `Kubernetes ${version}: interrupted upgrade resumes` : `Kubernetes ${from} → ${version}`,
    uses: controlPlane ? [`etcd:${spec.name}`] : [],
  })
  return [id]
}
