import { listNames } from '../../base/name-list.ts'
import { byCodeUnit } from '../../base/order.ts'
import { getOwn } from '../../base/records.ts'
import { kubeVipDigest } from './kube-vip.ts'
import type { PlanDraft } from '../../planning/draft.ts'
import { isMember, type PlanContext } from '../../planning/context.ts'
import type { EndpointMove } from '../../planning/endpoint-move.ts'
import { observeHost } from '../../model/facts/observations.ts'
import { isInThisCluster } from '../../model/membership.ts'
import { ifPresent } from '../../base/observed.ts'

const moveStepId = (machine: string): string => `update-kube-vip/${machine}/move`

/**
 * Updates control planes whose kube-vip manifest differs from the spec. They go one at a time and after all other
 * steps, because the leader releases the virtual IP when it restarts. This also ends the old address of a move.
 */
export function planKubeVip({ spec, blueprint, machines }: PlanContext, draft: PlanDraft): void {
  for (const view of machines) {
    const { machine, target, mark } = view
    if (machine.role !== 'control-plane' || !isMember(view)) continue
    const host = ifPresent(view.host)
    const during = draft.steps.find(({ id }) => id === moveStepId(machine.name))?.step
    const isMoved = during?.kind === 'update-kube-vip'
    if (!isMoved && !isInThisCluster(host)) continue
    const files = getOwn(blueprint.kubeadm, machine.name)?.files ?? []
    const desired = kubeVipDigest(files)
    if ((isMoved ? kubeVipDigest(during.files) : host?.kubeVip) === desired) continue
    const announced = host?.virtualIps ?? [spec.endpoint.host]
    const released = announced.filter((address) => address !== spec.endpoint.host)
    const change = released.length === 0 ? 'changed' : `stops announcing ${listNames(released)}`
    draft.add({
      id: `update-kube-vip/${machine.name}`,
      step: { kind: 'update-kube-vip', target, mark, cluster: spec.name, files },
      after: draft.leaves,
      machine: machine.name,
      impact: 'restart',
      summary:
        desired === undefined
          ? `kube-vip removed: it no longer announces ${listNames(announced)}`
          : `kube-vip ${change}: it restarts, and ${spec.endpoint.host} may be unreachable for a few seconds`,
      uses: [`etcd:${spec.name}`],
    })
  }
}

/** Makes kube-vip announce the new address together with the old ones, so that one leader holds them all. */
export function planKubeVipDuringMove(
  { spec, facts, blueprint }: PlanContext,
  draft: PlanDraft,
  { to, nodes, virtualIps }: EndpointMove,
): void {
  const addresses = [...new Set([...virtualIps, to.host])].sort(byCodeUnit)
  const files = blueprint.kubeVipFiles?.(addresses)
  if (files === undefined) return
  for (const { name, role, target, mark } of nodes) {
    const current = ifPresent(observeHost(facts, name))?.kubeVip
    if (role !== 'control-plane' || current === kubeVipDigest(files)) continue
    const claimsAddress = !virtualIps.includes(to.host) && draft.ids('update-kube-vip').length === 0
    draft.add({
      id: moveStepId(name),
      step: {
        kind: 'update-kube-vip',
        target,
        mark,
        cluster: spec.name,
        files,
        ...(claimsAddress && { claimsAddress }),
      },
      after: draft.leaves,
      machine: name,
      impact: current === undefined ? 'live' : 'restart',
      summary: `kube-vip ${current === undefined ? 'starts' : 'restarts'} and announces ${listNames(addresses)}`,
      uses: [`etcd:${spec.name}`],
    })
  }
}
