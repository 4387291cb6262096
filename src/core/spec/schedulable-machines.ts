import { distributionOf } from '../distributions/index.ts'
import type { ClusterSpec, Machine } from './cluster-spec.ts'

/** The machines that accept pods without tolerations. This includes the control planes if there are no workers. */
export function schedulableMachines({
  kubernetes,
  machines,
}: Pick<ClusterSpec, 'kubernetes' | 'machines'>): readonly Machine[] {
  const taintsControlPlanes =
    distributionOf({ kubernetes }).spec.taintsControlPlanes && machines.some(({ role }) => role === 'worker')
  return machines.filter(
    ({ role, taints }) =>
      !(taintsControlPlanes && role === 'control-plane') && taints.every(({ effect }) => effect === 'PreferNoSchedule'),
  )
}
