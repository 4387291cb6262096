import type { ProblemFields } from '../../core/base/problem.ts'
import type { Facts } from '../../core/model/facts.ts'
import { infrastructures } from '../../core/providers/index.ts'
import type { ClusterSpec } from '../../core/spec/cluster-spec.ts'

/** Why a cluster is not known to match its spec, if a provider could not be read. An optional machine may be off. */
export function providerOutageProblem({ machines }: Pick<ClusterSpec, 'machines'>, facts: Facts): ProblemFields | undefined {
  const isOptional = (name: string): boolean => machines.some((machine) => machine.name === name && machine.optional)
  const unreachableVms = (facts.unreachableVms ?? []).filter(({ name }) => !isOptional(name))
  const outages = infrastructures.flatMap((infrastructure) => infrastructure.outages({ ...facts, unreachableVms }))
  if (outages.length === 0) return undefined
  return {
    code: 'status.not-seen',
    what: `${outages.join(' and ')}, so it is unknown whether the VMs match the spec`,
    remedy: 'Run `slipway doctor` to find the cause.',
    retry: 'later',
  }
}
