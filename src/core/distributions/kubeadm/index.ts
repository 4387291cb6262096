import { isMember, type MachineView, type PlanContext } from '../../planning/context.ts'
import { needsUpgrade } from '../../planning/needs-upgrade.ts'
import type { Kubeadm } from '../../spec/cluster-spec.ts'
import type { Distribution } from '../distribution.ts'
import { checkContainerdDirectories } from './containerd-directories.ts'
import { checkGatesDuringUpgrade, planFeatureGates } from './feature-gates.ts'
import { checkNodeLocalDns, checkRuntime, ignoredSettingNotes } from './immutable-settings.ts'
import { kubeadmLifecycle } from './lifecycle.ts'
import { planOidc } from './oidc.ts'
import { kubeadmEndpoint } from './plan-endpoint.ts'
import { planKubeVip } from './plan-kube-vip.ts'
import { kubeadmSpec } from './spec.ts'
import { checkContainerdPackage } from './containerd-package.ts'

export const kubeadm: Distribution<Kubeadm> = {
  ...kubeadmLifecycle,
  title: 'kubeadm',
  spec: kubeadmSpec,
  environment: ({ proxyMode, runtime }) => ({
    proxyMode,
    selfSignedKubeletCertificates: true,
    replicatesDns: true,
    defaultRuntimeHandler: runtime.kind === 'crio' ? 'crun' : 'runc',
    lacksNri: runtime.kind === 'containerd' && runtime.version?.startsWith('1.') === true,
  }),
  preflight: (context) => [
    ...checkGatesDuringUpgrade(context),
    ...checkNodeLocalDns(context),
    ...checkContainerdPackage(context),
  ],
  checkImmutableSettings: (context) => [...checkRuntime(context), ...checkContainerdDirectories(context)],
  planControlPlane(context, draft) {
    planFeatureGates(context, draft)
    planOidc(context, draft)
    planKubeVip(context, draft)
  },
  endpoint: kubeadmEndpoint,
  notes: ignoredSettingNotes,
  describePreparation,
}

function describePreparation(context: PlanContext<Kubeadm>, view: MachineView): string {
  const { version, runtime } = context.spec.kubernetes
  if (needsUpgrade(context, view)) return `kubelet ${version} installed: ${runtime.kind} and kubelet restart`
  if (!isMember(view)) return `${runtime.kind} and Kubernetes ${version} installed`
  return view.host.state === 'present'
    ? `host settings changed: ${runtime.kind} and kubelet restart`
    : `unreachable at the last refresh: host settings are checked, and ${runtime.kind} and kubelet restart if they differ`
}
