// Planning while the Kubernetes API, a host or a provider is unreachable.
import type { ProblemFields } from '../base/problem.ts'
import { distributionOf } from '../distributions/index.ts'
import { API_UNREACHABLE, type Plan } from '../model/plan.ts'
import { type ApiOutage, apiOutage, describeLastSeen, hostOutage } from '../model/facts/observations.ts'
import {
  isApiUnreachable,
  isRepairOnly,
  isUnreachableMember,
  type MachineView,
  type PlanContext,
  wasMember,
} from '../planning/context.ts'
import type { PlanDraft } from '../planning/draft.ts'
import { infrastructures } from '../providers/index.ts'
import { createPlanContext } from './create-context.ts'
import { planAwaitCluster } from './nodes.ts'
import { preflight } from './preflight/index.ts'

/**
 * Plans what may bring the API back: the known nodes' instances get their size from the spec and are started, and the
 * distribution repairs what it can over SSH.
 * @returns The machines whose instances change.
 */
export function planRepairs(context: PlanContext, draft: PlanDraft): readonly MachineView[] {
  const machines = context.machines.filter((view) => wasMember(context, view) && view.presence !== 'missing')
  const members = { ...context, machines }
  for (const infrastructure of infrastructures) infrastructure.plan(members, draft)
  const changed = new Set(draft.steps.map(({ machine }) => machine))
  distributionOf(context.spec).planRepairs(members, draft)
  planAwaitCluster(members, draft)
  return machines.filter(({ machine }) => changed.has(machine.name))
}

/** The provider outages behind these problems. Empty unless they explain every problem. */
export function blockingOutages(problems: readonly ProblemFields[]): readonly string[] {
  const outages = problems.map((problem) => infrastructures.flatMap((one) => one.outageBehind(problem) ?? []))
  return outages.some(({ length }) => length === 0) ? [] : [...new Set(outages.flat())]
}

/** Rejects what the cluster as last seen rules out for good, such as a changed address or an immutable setting. */
export function checkAgainstLastSeen(context: PlanContext): readonly ProblemFields[] {
  const { spec, blueprint, facts } = context
  const lastSeen = isApiUnreachable(context) ? apiOutage(facts)?.lastSeen : undefined
  if (lastSeen === undefined) return []
  const { at: _, ...cluster } = lastSeen
  return preflight(createPlanContext(spec, blueprint, { ...facts, ...cluster })).filter(
    ({ retry }) => retry === 'never',
  )
}

/** @param causes - The outages of providers, which the user should end before considering a restore. */
export function outageProblem(
  cluster: string,
  outage: ApiOutage | undefined,
  causes: readonly string[] = [],
): ProblemFields {
  const { error, lastSeen } = outage ?? {}
  const seen = lastSeen === undefined ? '' : `; it was ${describeLastSeen(lastSeen)}`
  const first = causes.length === 0 ? '' : `Check first why ${causes.join(' and ')}. `
  return {
    code: API_UNREACHABLE,
    what: `the Kubernetes API of ${cluster} is unreachable, so what has to change is unknown${seen}${error === undefined ? '' : ` (${error})`}`,
    remedy: `${first}Run \`slipway doctor ${cluster}\` on the runner to find the cause. If a setting caused the outage, revert it on the machine itself. If most control planes are lost for good, restore a backup.`,
    retry: 'later',
  }
}

/** What a plan records of the outage, for its readers and for the policy. */
export function outageFields(
  context: PlanContext,
): Pick<Plan, 'apiUnreachable' | 'repairsOnly' | 'outages' | 'unreachableHosts'> {
  const outages = infrastructures.flatMap((infrastructure) => infrastructure.outages(context.facts))
  const unreachableHosts = context.machines
    .filter((view) => isUnreachableMember(view) && !view.machine.optional)
    .map(({ machine, host }) => {
      const lastSeenAt = hostOutage(host)?.lastSeenAt
      return { machine: machine.name, ...(lastSeenAt !== undefined && { lastSeenAt }) }
    })
  const machines = { ...(outages.length > 0 && { outages }), ...(unreachableHosts.length > 0 && { unreachableHosts }) }
  if (!isApiUnreachable(context)) return machines
  const lastSeen = apiOutage(context.facts)?.lastSeen
  return {
    ...machines,
    apiUnreachable: lastSeen === undefined ? {} : { lastSeenAt: lastSeen.at },
    ...(isRepairOnly(context) && { repairsOnly: true }),
  }
}
