import type { StepKind } from '../../src/core/step.ts'

/**
 * Where a step of each kind is really performed, on simulated machines and over real sockets. The test named here asserts
 * it with `kindsOf`. A new kind does not compile without a row.
 */
export const STORY_OF: { readonly [K in StepKind]: string } = {
  'fetch-image': 'test/stories/first-cluster.test.ts',
  'create-vm': 'test/stories/first-cluster.test.ts',
  'start-vm': 'test/stories/first-cluster.test.ts',
  'await-host': 'test/stories/first-cluster.test.ts',
  'prepare-host': 'test/stories/first-cluster.test.ts',
  'attach-disks': 'test/integration/stories/machines.test.ts',
  'mount-disks': 'test/integration/stories/machines.test.ts',
  'update-packages': 'test/integration/runner/actions/host/update-packages.test.ts',
  'init-control-plane': 'test/stories/first-cluster.test.ts',
  'join-node': 'test/stories/first-cluster.test.ts',
  'init-k3s': 'test/integration/stories/k3s.test.ts',
  'join-k3s': 'test/integration/stories/k3s.test.ts',
  'join-tailnet': 'test/runner/actions/k3s/tailnet.test.ts',
  'label-node': 'test/stories/first-cluster.test.ts',
  'apply-component': 'test/stories/first-cluster.test.ts',
  'remove-component': 'test/runner/actions/gitops/inventory.test.ts',
  'register-deploy-key': 'test/stories/first-cluster.test.ts',
  'install-engine': 'test/stories/first-cluster.test.ts',
  'point-engine': 'test/stories/first-cluster.test.ts',
  'await-cluster': 'test/stories/first-cluster.test.ts',
  'resize-vm': 'test/integration/stories/machines.test.ts',
  'drain-node': 'test/integration/stories/machines.test.ts',
  'remove-node': 'test/integration/stories/machines.test.ts',
  'destroy-vm': 'test/integration/stories/machines.test.ts',
  'upgrade-node': 'test/integration/stories/upgrade.test.ts',
  'uncordon-node': 'test/integration/stories/upgrade.test.ts',
  'renew-certificates': 'test/integration/runner/actions/kubeadm/renew-certificates.test.ts',
  'update-kube-vip': 'test/runner/actions/kubeadm/kube-vip.test.ts',
  'reset-host': 'test/runner/actions/host/reset-host.test.ts',
  'remove-deploy-key': 'test/integration/stories/destroy.test.ts',
  'snapshot-etcd': 'test/runner/actions/etcd/snapshot-etcd.test.ts',
}

/** The kinds that a test stands for. */
export function kindsOf(test: string): readonly string[] {
  return Object.entries(STORY_OF)
    .filter(([, file]) => file === test)
    .map(([kind]) => kind)
}
