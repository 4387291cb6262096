import { isInTailnet, joinedTailnet } from '../../../src/core/distributions/k3s/tailnet.ts'
import type { Distribution } from '../../lan/distribution.ts'
import { READ_CREDENTIALS, renewK3sCredentials, storeCredentials } from './credentials.ts'
import { assertServersHealthy, awaitServers, faultsWithout, memberNames } from './etcd-quorum.ts'
import { guardK3sRestart } from './guard-restart.ts'
import { initK3s } from './init-k3s.ts'
import { joinK3s } from './join-k3s.ts'
import { joinTailnet } from './join-tailnet.ts'
import { assertNotServer, isK3sServer } from './leave-etcd.ts'
import { removeK3sNode } from './remove-k3s-node.ts'
import { asRenewal, hasValidCertificates, renewK3sCertificates } from './renew-k3s-certificates.ts'
import { k3sSecrets, restoreK3s } from './restore.ts'
import { k3sEtcd, k3sSqlite } from './snapshot.ts'
import { startStoppedServer } from './start-stopped-server.ts'
import { switchK3sEndpoint } from './switch-endpoint.ts'
import { shellScript } from '../../host/shell-script.ts'
import type { Lan } from '../../lan/lan.ts'

export const k3s = {
  actions: {
    'init-k3s': initK3s,
    'join-k3s': joinK3s,
    'join-tailnet': joinTailnet,
    'start-k3s': startStoppedServer,
    'switch-k3s-endpoint': switchK3sEndpoint,
  },
  renewCertificates: {
    check: async (step, lan, context) =>
      (await hasValidCertificates(asRenewal(step), lan, context)) ? 'done' : 'needed',
    apply: (step, lan, context) => renewK3sCertificates(asRenewal(step), lan, context),
  },
  facts: {
    readCredentialsScript: READ_CREDENTIALS,
    storeCredentials,
    refreshCredentials: renewK3sCredentials,
    // `refreshCredentials` takes a newer kubeconfig from any server.
    renewsStoredKubeconfig: () => false,
    nodeUnits: (_spec, { role }) => [role === 'control-plane' ? 'k3s' : 'k3s-agent'],
    tailnetInterface: ({ kubernetes }) =>
      kubernetes?.distribution === 'k3s' ? kubernetes.tailnet?.interface : undefined,
    isTailnetAddress(spec, machine, address) {
      const tailnet = joinedTailnet(spec, machine)
      return tailnet !== undefined && isInTailnet(address, tailnet)
    },
  },
  etcd: {
    async assertQuorumWithout(machine, lan, context) {
      await assertServersHealthy(lan, context, machine)
    },
    awaitHealthy: (lan, context, withinMs) => awaitServers(lan, context, undefined, withinMs),
    members: memberNames,
    faultsWithout,
    ensureNotMember: assertNotServer,
  },
  nodes: {
    kubectl: 'k3s kubectl --kubeconfig=/var/lib/rancher/k3s/agent/kubelet.kubeconfig',
    guardPreparation: guardK3sRestart,
    hasEtcdMember: async ({ node, role }, lan, context) =>
      role === 'control-plane' && (await isK3sServer(node, lan, context)),
    remove: removeK3sNode,
    resetHostScript: shellScript('distributions/k3s/scripts/reset-host.sh'),
    resetProgress: 'uninstalling K3s',
  },
  backup: {
    snapshotSource: ({ kubernetes }) =>
      kubernetes.distribution === 'k3s' && kubernetes.datastore === 'etcd' ? k3sEtcd : k3sSqlite,
    assertRestorable(contents, machine) {
      k3sSecrets(contents, machine)
    },
    async restore(lan, { step, ...request }) {
      if (step.kind !== 'init-k3s') throw new TypeError(`K3s cannot restore from step ${step.kind}`)
      await restoreK3s(lan, { ...request, step })
    },
    // Pods keep running after K3s stops, hence the reboot.
    wipeControlPlaneCommand: () =>
      'systemctl disable --now k3s && cd /var/lib/rancher/k3s/server && rm -rf db tls cred token /var/lib/slipway/joined && reboot',
  },
} satisfies Distribution<Lan>
