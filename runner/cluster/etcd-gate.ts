import type { ActionContext } from '../executor/action.ts'
import type { Lan } from '../lan/lan.ts'

/**
 * Ensures that a machine is not an etcd member before it is destroyed while its cluster lives on. A missing Node proves
 * nothing: it may have been deleted manually, or the machine may have joined after the plan was made.
 * @throws Problem `etcd.quorum`, `etcd.last-member`, `etcd.member-remove`, `etcd.silent`, `k3s.server-stays`.
 */
export async function assertEtcdSurvivesRemoval(machine: string, lan: Lan, context: ActionContext): Promise<void> {
  if (lan.spec.lifecycle === 'destroy' || lan.keys.kubeconfig() === undefined) return
  await lan.distribution.etcd.ensureNotMember(machine, lan, context)
}
