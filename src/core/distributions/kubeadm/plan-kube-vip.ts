import { kubeVipDigest } from './kube-vip.ts'
import type { PlanDraft } from '../../planner/draft.ts'
import { isMember, getOwn, type PlanContext } from '../../planner/context.ts'

/**
 * Control planes that kubeadm made and that run another kube-vip than the spec implies. They come one after another and
 * after everything else: whoever keeps the cluster's address gives it away when it restarts.
 */
export function planKubeVip({ spec, blueprint, machines }: PlanContext, draft: PlanDraft): void {
  for (const view of machines) {
    const { machine, target, mark, host } = view
    if (machine.role !== 'control-plane' || !isMember(view) || host?.kubeadm !== 'this-cluster') continue
    const files = getOwn(blueprint.kubeadm, machine.name)?.files ?? []
    const wanted = kubeVipDigest(files)
    if (host.kubeVip === wanted) continue
    draft.add({
      id: `update-kube-vip/${machine.name}`,
      step: { kind: 'update-kube-vip', target, mark, cluster: spec.name, files },
      after: draft.ends,
      machine: machine.name,
      impact: 'restart',
      summary:
        wanted === undefined
          ? `kube-vip no longer keeps ${spec.endpoint.host} here`
          : `kube-vip changed: it restarts, and ${spec.endpoint.host} may not answer for some seconds`,
      uses: [`etcd:${spec.name}`],
    })
  }
}
