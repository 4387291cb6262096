import { getOwn } from '../../base/records.ts'
import { kubeVipDigest } from './kube-vip.ts'
import type { PlanDraft } from '../../planning/draft.ts'
import { isMember, type PlanContext } from '../../planning/context.ts'
import { isInThisCluster } from '../../model/membership.ts'
import { ifPresent } from '../../base/observed.ts'

/**
 * Updates control planes whose kube-vip manifest differs from the spec. They go one at a time and after all other
 * steps, because the leader releases the virtual IP when it restarts.
 */
export function planKubeVip({ spec, blueprint, machines }: PlanContext, draft: PlanDraft): void {
  for (const view of machines) {
    const { machine, target, mark } = view
    const host = ifPresent(view.host)
    if (machine.role !== 'control-plane' || !isMember(view) || !isInThisCluster(host)) continue
    const files = getOwn(blueprint.kubeadm, machine.name)?.files ?? []
    const desired = kubeVipDigest(files)
    if (host.kubeVip === desired) continue
    draft.add({
      id: `update-kube-vip/${machine.name}`,
      step: { kind: 'update-kube-vip', target, mark, cluster: spec.name, files },
      after: draft.leaves,
      machine: machine.name,
      impact: 'restart',
      summary:
        desired === undefined
          ? `kube-vip removed: it no longer announces ${spec.endpoint.host}`
          : `kube-vip changed: it restarts, and ${spec.endpoint.host} may be unreachable for a few seconds`,
      uses: [`etcd:${spec.name}`],
    })
  }
}
