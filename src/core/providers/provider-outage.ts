import type { ProblemFields } from '../base/problem.ts'
import type { Facts } from '../model/facts.ts'
import type { Plan } from '../model/plan.ts'
import { infrastructures, providerOf } from './index.ts'
import type { ClusterSpec } from '../spec/cluster-spec.ts'

/** Why a cluster is not known to match its spec, if a provider could not be read. An optional machine may be off. */
export function providerOutageProblem(
  { machines }: Pick<ClusterSpec, 'machines'>,
  facts: Facts,
): ProblemFields | undefined {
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

/**
 * The outage that keeps a run from knowing what a required machine needs. A removed VM that is unreachable is none, because
 * the plan says that a later one destroys it.
 */
export function unobservedMachinesProblem(
  spec: Pick<ClusterSpec, 'machines'>,
  plan: Pick<Plan, 'outages'>,
  facts: Facts,
): ProblemFields | undefined {
  if (plan.outages === undefined) return undefined
  const required = spec.machines.filter(({ optional }) => !optional)
  const isUnknown = required.some((machine) => providerOf(machine).presence(facts, machine) === 'unobserved')
  return isUnknown ? providerOutageProblem(spec, facts) : undefined
}

/** True if a plan was made during an outage of a provider, and these facts show none. */
export function hasProviderReturned(plan: Pick<Plan, 'outages'>, facts: Facts): boolean {
  return plan.outages !== undefined && infrastructures.every((one) => one.outages(facts).length === 0)
}
