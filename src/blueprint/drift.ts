import type { Difference } from '../core/model/drift.ts'
import type { Facts, HostFacts } from '../core/model/facts.ts'
import { describeManualResize } from '../core/model/manual-resize.ts'
import { getOwn } from '../core/base/records.ts'
import type { ProblemFields } from '../core/base/problem.ts'
import { clusterChange } from '../core/report/plan-summary.ts'
import type { ClusterSpec } from '../core/spec/cluster-spec.ts'
import { planWithFacts } from './versions.ts'
import { apiOutage } from '../core/model/facts/observations.ts'

export type Comparison = { readonly differences: readonly Difference[] } | { readonly problem: ProblemFields }

const NOT_OBSERVED: ProblemFields = {
  code: 'status.not-seen',
  what: 'the Kubernetes API or the provider did not respond',
  remedy: "Run `slipway doctor` on the runner's host to find the cause.",
  retry: 'later',
}

/**
 * Compares a cluster with a spec that was applied to it. Certificate renewal and OS updates become due while nothing
 * changes on the cluster, so they are not differences.
 * @returns The differences, or the problem that prevents the comparison.
 */
export function compareWithSpec(spec: ClusterSpec, facts: Facts): Comparison {
  if (facts.imported?.problem !== undefined) return { problem: { ...facts.imported.problem, retry: 'later' } }
  if (apiOutage(facts) !== undefined || Object.keys(facts.providerErrors ?? {}).length > 0)
    return { problem: NOT_OBSERVED }
  const machines = Object.entries(facts.machines).map(
    ([name, machine]) => [name, { ...machine, ...(machine.host && { host: maintained(spec, machine.host) }) }] as const,
  )
  const { plan, problems } = planWithFacts(spec, { ...facts, machines: Object.fromEntries(machines) })
  if (plan === undefined) return { problem: problems[0] ?? NOT_OBSERVED }
  const shared = clusterChange(plan)
  // Drift is what notifies the user of a node that is down.
  const unreachable = new Set(plan.unreachableHosts?.map(({ machine }) => machine))
  return {
    differences: [
      ...plan.machines
        .filter(({ machine, change }) => change !== 'untouched' || unreachable.has(machine))
        .map(({ machine, summary }) => ({ machine, summary, ...howToKeep(spec, facts, machine) })),
      ...(shared === undefined ? [] : [{ summary: shared.summary }]),
    ],
  }
}

/** The spec was applied, so the VM had the spec's size. */
function howToKeep(spec: ClusterSpec, facts: Facts, name: string): Pick<Difference, 'keep'> {
  const machine = spec.machines.find((one) => one.name === name)
  const vm = getOwn(facts.machines, name)?.vm
  const keep = machine?.kind === 'vm' && vm ? describeManualResize(spec.name, machine, vm, machine) : undefined
  return keep === undefined ? {} : { keep }
}

function maintained({ upgrades: { osPackages } }: ClusterSpec, host: HostFacts): HostFacts {
  const { certificatesUntil: _, ...rest } = host
  return { ...rest, ...(osPackages !== undefined && { updates: { which: osPackages, packages: [] } }) }
}
