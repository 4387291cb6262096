import type { ActionContext } from '../executor/action.ts'
import type { Lan } from '../clients/lan.ts'
import { distributionOf } from '../distributions/registry.ts'

/**
 * The gate before a machine is destroyed while its cluster stays: etcd must not count on it. That it left as a node does not tell;
 * its Node may have been deleted by hand, or have come after the plan was made.
 * @throws Problem `etcd.quorum`, `etcd.last-member`, `etcd.member-remove`, `etcd.silent`, `k3s.server-stays`.
 */
export async function assertEtcdSurvivesRemoval(machine: string, lan: Lan, context: ActionContext): Promise<void> {
  if (lan.spec.lifecycle === 'destroy' || lan.keys.kubeconfig() === undefined) return
  await distributionOf(lan.spec).etcd.ensureNotMember(machine, lan, context)
}
