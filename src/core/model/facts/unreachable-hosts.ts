// What the readers of a plan do about the nodes that it could not inspect.
import { formatMinute } from '../../base/instant.ts'
import { listNames } from '../../base/name-list.ts'
import type { ProblemFields } from '../../base/problem.ts'
import type { Facts } from '../facts.ts'
import type { Plan, UnreachableHost } from '../plan.ts'
import { observeHost } from './observations.ts'

/** Such as `w-1 is unreachable over SSH (last seen at 2026-10-01 12:00 UTC)`. Of several times it names the latest. */
export function describeUnreachableHosts(hosts: readonly UnreachableHost[]): string {
  const latest = hosts
    .flatMap(({ lastSeenAt }) => lastSeenAt ?? [])
    .toSorted()
    .at(-1)
  const seen = latest === undefined ? '' : ` (last seen at ${formatMinute(latest)})`
  const names = listNames(hosts.map(({ machine }) => machine))
  return `${names} ${hosts.length === 1 ? 'is' : 'are'} unreachable over SSH${seen}`
}

/** Why the cluster is not known to match its spec, even if the plan has no steps. */
export function unreachableHostsProblem({
  cluster,
  unreachableHosts,
}: Pick<Plan, 'cluster' | 'unreachableHosts'>): ProblemFields | undefined {
  if (unreachableHosts === undefined) return undefined
  return {
    code: 'plan.host-unreachable',
    what: `${describeUnreachableHosts(unreachableHosts)}, so what has to change there is unknown`,
    remedy: `Run \`slipway doctor ${cluster}\` on the runner to find the cause. Remove a machine that is gone for good from the spec, and mark one that is often off as \`optional\`.`,
    retry: 'later',
  }
}

/** True if the facts cover a host that the plan had to leave out. */
export function hasHostReturned({ unreachableHosts = [] }: Pick<Plan, 'unreachableHosts'>, facts: Facts): boolean {
  return unreachableHosts.some(({ machine }) => observeHost(facts, machine).state === 'present')
}
