import type { StepKind } from '../../src/core/model/step.ts'

/**
 * The test that performs each step kind on simulated machines over real sockets. That test asserts it with `kindsCoveredBy`. A
 * new kind does not compile without a row.
 */
export const TEST_OF_STEP: { readonly [K in StepKind]: string } = {
  'fetch-image': 'test/e2e/first-cluster.test.ts',
  'create-vm': 'test/e2e/first-cluster.test.ts',
  'start-vm': 'test/e2e/first-cluster.test.ts',
  'await-host': 'test/e2e/first-cluster.test.ts',
  'prepare-host': 'test/e2e/first-cluster.test.ts',
  'attach-disks': 'test/integration/e2e/machines.test.ts',
  'tag-vm': 'test/unit/runner/providers/proxmox/network-and-tags.test.ts',
  'set-vm-access': 'test/unit/runner/providers/proxmox/access.test.ts',
  'mount-disks': 'test/integration/e2e/machines.test.ts',
  'update-packages': 'test/integration/runner/host/update-packages.test.ts',
  'reboot-host': 'test/integration/cli/node.test.ts',
  'install-gpu-driver': 'test/integration/runner/host/gpu-driver.test.ts',
  'find-gpu-driver': 'test/integration/runner/host/gpu-driver.test.ts',
  'await-mig': 'test/integration/runner/host/gpu-driver.test.ts',
  'init-control-plane': 'test/e2e/first-cluster.test.ts',
  'join-node': 'test/e2e/first-cluster.test.ts',
  'init-k3s': 'test/integration/e2e/k3s.test.ts',
  'join-k3s': 'test/integration/e2e/k3s.test.ts',
  'start-k3s': 'test/unit/runner/distributions/k3s/bring-up.test.ts',
  'switch-k3s-endpoint': 'test/integration/runner/distributions/k3s/endpoint.test.ts',
  'join-tailnet': 'test/unit/runner/distributions/k3s/tailnet.test.ts',
  'label-node': 'test/e2e/first-cluster.test.ts',
  'apply-component': 'test/e2e/first-cluster.test.ts',
  'remove-component': 'test/unit/runner/cluster/gitops/inventory.test.ts',
  'register-deploy-key': 'test/e2e/first-cluster.test.ts',
  'install-engine': 'test/e2e/first-cluster.test.ts',
  'point-engine': 'test/e2e/first-cluster.test.ts',
  'await-cluster': 'test/e2e/first-cluster.test.ts',
  'resize-vm': 'test/integration/e2e/machines.test.ts',
  'drain-node': 'test/integration/e2e/machines.test.ts',
  'remove-node': 'test/integration/e2e/machines.test.ts',
  'admit-control-plane': 'test/integration/runner/distributions/kubeadm/replace-control-plane.test.ts',
  'demote-control-plane': 'test/integration/runner/distributions/kubeadm/replace-control-plane.test.ts',
  'destroy-vm': 'test/integration/e2e/machines.test.ts',
  'upgrade-node': 'test/integration/e2e/upgrade.test.ts',
  'uncordon-node': 'test/integration/e2e/upgrade.test.ts',
  'renew-certificates': 'test/integration/runner/distributions/kubeadm/renew-certificates.test.ts',
  'update-kube-vip': 'test/unit/runner/distributions/kubeadm/kube-vip.test.ts',
  'set-feature-gates': 'test/integration/runner/distributions/kubeadm/feature-gates.test.ts',
  'store-feature-gates': 'test/integration/runner/distributions/kubeadm/feature-gates.test.ts',
  'set-oidc': 'test/integration/runner/distributions/kubeadm/access.test.ts',
  'store-oidc': 'test/integration/runner/distributions/kubeadm/access.test.ts',
  'begin-endpoint-move': 'test/integration/runner/distributions/kubeadm/endpoint.test.ts',
  'await-endpoint': 'test/integration/runner/distributions/kubeadm/endpoint.test.ts',
  'finish-endpoint-move': 'test/integration/runner/distributions/kubeadm/endpoint.test.ts',
  'certify-endpoint': 'test/integration/runner/distributions/kubeadm/endpoint.test.ts',
  'switch-endpoint': 'test/integration/runner/distributions/kubeadm/endpoint.test.ts',
  'store-endpoint': 'test/integration/runner/distributions/kubeadm/endpoint.test.ts',
  'reset-host': 'test/unit/runner/host/reset-host.test.ts',
  'remove-deploy-key': 'test/integration/e2e/destroy.test.ts',
  'set-volume-retention': 'test/unit/runner/volumes/retention.test.ts',
  'move-volume': 'test/unit/runner/volumes/move.test.ts',
  'record-import': 'test/unit/runner/imported/apply.test.ts',
  'forget-import': 'test/unit/runner/imported/apply.test.ts',
  'snapshot-etcd': 'test/unit/runner/backup/snapshot-etcd.test.ts',
}

/** The step kinds that a test file covers. */
export function kindsCoveredBy(test: string): readonly string[] {
  return Object.entries(TEST_OF_STEP)
    .filter(([, file]) => file === test)
    .map(([kind]) => kind)
}
