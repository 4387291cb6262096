import type { Distribution } from '../../lan/distribution.ts'
import { demoteControlPlane } from './demote-control-plane.ts'
import { certifyEndpoint } from './endpoint/certify.ts'
import { storeEndpoint } from './endpoint/store.ts'
import { switchEndpoint } from './endpoint/switch.ts'
import { assertQuorum, awaitHealthy, faultsWithout, memberNames } from './etcd-quorum.ts'
import { setFeatureGates, storeFeatureGates } from './feature-gates.ts'
import { initControlPlane } from './init-control-plane.ts'
import { joinNode } from './join-node.ts'
import { virtualIp } from '../../host/virtual-ip.ts'
import { isEtcdMember, leaveEtcd } from './leave-etcd.ts'
import { setOidc, storeOidc } from './oidc.ts'
import { prefetchImages } from './prefetch-images.ts'
import { removeKubeadmNode } from './remove-node.ts'
import { renewCertificates } from './renew-certificates.ts'
import { restoreControlPlane } from './restore.ts'
import { kubeadmEtcd } from './snapshot.ts'
import { updateKubeVip } from './update-kube-vip.ts'
import { upgradeNode } from './upgrade-node.ts'
import { shellScript } from '../../host/shell-script.ts'
import type { Lan } from '../../lan/lan.ts'

export const kubeadm = {
  actions: {
    'init-control-plane': initControlPlane,
    'join-node': joinNode,
    'demote-control-plane': demoteControlPlane,
    'upgrade-node': upgradeNode,
    'update-kube-vip': updateKubeVip,
    'certify-endpoint': certifyEndpoint,
    'switch-endpoint': switchEndpoint,
    'store-endpoint': storeEndpoint,
    'set-feature-gates': setFeatureGates,
    'store-feature-gates': storeFeatureGates,
    'set-oidc': setOidc,
    'store-oidc': storeOidc,
  },
  renewCertificates,
  facts: {
    readCredentialsScript: 'cat /etc/kubernetes/admin.conf',
    storeCredentials: (stdout, { keys }) => keys.recordKubeconfig(stdout),
    // kubeadm renews admin.conf only in a step, and that step stores the new one.
    refreshCredentials: () => Promise.resolve(),
    renewsStoredKubeconfig: ({ machines }, machine) =>
      machines.find(({ role }) => role === 'control-plane') === machine,
    nodeUnits: ({ kubernetes }) => [
      kubernetes?.distribution === 'kubeadm' && kubernetes.runtime.kind === 'crio' ? 'crio' : 'containerd',
      'kubelet',
    ],
    tailnetInterface: () => undefined,
    isTailnetAddress: () => false,
  },
  etcd: {
    async assertQuorumWithout(machine, lan, context) {
      await assertQuorum(lan, context, machine)
    },
    awaitHealthy,
    members: memberNames,
    faultsWithout,
    async ensureNotMember(machine, lan, context) {
      await leaveEtcd(machine, lan, context)
    },
  },
  nodes: {
    kubectl: 'kubectl --kubeconfig /etc/kubernetes/kubelet.conf',
    // The planner surrounds a disruptive preparation with drain and uncordon steps, which do the checks.
    async guardPreparation(step, lan, context, prepare) {
      await prepare()
      await prefetchImages(step, lan, context)
    },
    hasEtcdMember: ({ node }, lan, context) => isEtcdMember(node, lan, context),
    remove: removeKubeadmNode,
    resetHostScript: shellScript('distributions/kubeadm/scripts/reset-host.sh'),
    resetProgress: 'running kubeadm reset',
  },
  backup: {
    snapshotSource: () => kubeadmEtcd,
    // kubeadm issues new node certificates from the restored CAs, so any machine will do.
    assertRestorable: () => undefined,
    async restore(lan, { step, ...request }) {
      if (step.kind !== 'init-control-plane') throw new TypeError(`kubeadm cannot restore from step ${step.kind}`)
      await restoreControlPlane(lan, { ...request, step })
    },
    // kube-vip releases the virtual IP only on a clean stop, and it must be free for the restored control plane.
    wipeControlPlaneCommand: (spec) =>
      `kubeadm reset -f && rm -f /var/lib/slipway/joined${virtualIp(spec) === '' ? '' : ` && ip address flush to ${virtualIp(spec)}/32`}`,
  },
} satisfies Distribution<Lan>
