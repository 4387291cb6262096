import { distributionOf } from '../../distributions/index.ts'
import { NODE_PREFIX } from '../../catalog/kubelet.ts'
import type { ProblemFields } from '../../base/problem.ts'
import { parseSubnet, rangeOf, within } from '../../base/ipv4.ts'
import type { PlanContext } from '../../planning/context.ts'
import { checkImmutable } from '../../planning/preflight-problems.ts'
import { clusterOr } from '../../model/facts/observations.ts'

/** Rejects changes to settings that are fixed at cluster creation. Applying one would break the nodes one by one. */
export function checkImmutableSettings(context: PlanContext): readonly ProblemFields[] {
  const { spec, facts } = context
  const { name, network } = spec
  const { made: created, components = {} } = clusterOr(facts, 'last-seen') ?? {}
  const checkRange = (range: 'pods' | 'services', fits: typeof contains): readonly ProblemFields[] => {
    const [observed, desired] = [created?.[range], network[range]]
    return created?.partly === true && observed !== undefined
      ? checkImmutable(name, `network.${range}`, `containing ${observed}`, desired, fits(desired, observed))
      : checkImmutable(name, `network.${range}`, observed, desired)
  }
  // Flannel's annotations remain on nodes that were migrated to another CNI by hand.
  const cni = network.cni.kind in components ? undefined : created?.cni
  return [
    ...checkRange('pods', contains),
    ...checkRange('services', startsAt),
    ...distributionOf(spec).checkImmutableSettings(context),
    ...checkImmutable(name, 'network.cni.kind', cni, network.cni.kind),
    ...checkNodePrefix(context),
    ...checkImmutable(name, 'network.dnsDomain', created?.dnsDomain, network.dnsDomain),
  ]
}

function checkNodePrefix({ spec, facts }: PlanContext): readonly ProblemFields[] {
  const [created, desired] = [clusterOr(facts, 'last-seen')?.made, spec.kubernetes.nodePrefix]
  if (created?.pods === undefined || desired === undefined) return []
  return checkImmutable(spec.name, 'kubernetes.nodePrefix', String(created.nodePrefix ?? NODE_PREFIX), String(desired))
}

function contains(range: string, part: string): boolean {
  const [whole, inner] = [parseSubnet(range), parseSubnet(part)]
  return whole === undefined || inner === undefined || within(rangeOf(inner), rangeOf(whole))
}

/** The `kubernetes` Service has the first address of the range, and the cluster DNS address is derived from it. */
function startsAt(range: string, first: string): boolean {
  const [whole, address] = [parseSubnet(range), parseSubnet(first)]
  return whole === undefined || address === undefined || rangeOf(whole).first + 1 === rangeOf(address).first
}
