import { Problem } from '../../src/core/model/problem.ts'
import type { ActionContext } from '../executor/action.ts'
import type { Lan } from '../clients/lan.ts'
import { isK3sServer } from '../distributions/k3s/leave-etcd.ts'
import { leaveEtcd } from '../distributions/kubeadm/leave-etcd.ts'

/**
 * The gate before a machine is destroyed while its cluster stays: etcd must not count on it. That it left as a node does not tell;
 * its Node may have been deleted by hand, or have come after the plan was made.
 * @throws Problem `etcd.quorum`, `etcd.last-member`, `etcd.member-remove`, `etcd.silent`, `k3s.server-stays`.
 */
export async function assertEtcdSurvivesRemoval(machine: string, lan: Lan, context: ActionContext): Promise<void> {
  if (lan.spec.lifecycle === 'destroy' || lan.keys.kubeconfig() === undefined) return
  if (lan.spec.kubernetes.distribution !== 'k3s') {
    await leaveEtcd(machine, lan, context)
    return
  }
  // K3s joins again by itself when its member is taken out, and has to be stopped for that.
  if (!(await isK3sServer(machine, lan, context))) return
  throw new Problem({
    code: 'k3s.server-stays',
    what: `${machine} is a server of the cluster, and etcd would lose a member with its VM`,
    where: machine,
    remedy: 'Comment `/slipway plan`: a new plan takes it out of etcd first.',
    retry: 'later',
  })
}
