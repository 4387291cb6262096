import type { Facts } from '../../../src/core/model/facts.ts'
import type { ClusterSpec } from '../../../src/core/spec/cluster-spec.ts'

/** The machines that may be offline, and those of them that are unreachable now. */
export function optionalMachines(
  { machines }: Pick<ClusterSpec, 'machines'>,
  facts: Pick<Facts, 'machines'>,
): { readonly optional: ReadonlySet<string>; readonly away: ReadonlySet<string> } {
  const names = machines.filter(({ optional }) => optional).map(({ name }) => name)
  return {
    optional: new Set(names),
    away: new Set(names.filter((name) => facts.machines[name]?.host?.reachable === false)),
  }
}
