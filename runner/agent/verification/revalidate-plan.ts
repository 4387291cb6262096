import { resolveVersions } from '../../../src/blueprint/versions.ts'
import { canonical } from '../../../src/core/base/canonical.ts'
import type { Facts } from '../../../src/core/model/facts.ts'
import { ADDRESSES_RESOLVED, PLANNED_WHILE_UNREACHABLE, VERSIONS_CHANGED } from '../../../src/core/model/job.ts'
import { API_UNREACHABLE, type Plan } from '../../../src/core/model/plan.ts'
import { planCluster } from '../../../src/core/planner/plan-cluster.ts'
import { formerEndpoints } from '../../../src/core/planning/endpoint-move.ts'
import { Problem } from '../../../src/core/base/problem.ts'
import type { RunnerConfig } from '../../config.ts'
import type { AcceptedJob } from './accept-job.ts'
import { changedMachines } from './changed-machines.ts'
import { mirrorWarnings } from '../../workflows/policy/mirror-policy.ts'
import { policyProblems } from '../../workflows/policy/policy.ts'
import { secondCluster } from './second-cluster.ts'
import { stillNeeded } from './still-needed.ts'
import { checkHostNames, withHostAddresses } from '../../../src/core/planner/hosts/names.ts'
import { detachedProblem } from '../../../src/core/model/detached.ts'
import { apiOutage, apiResponds, observeCluster } from '../../../src/core/model/facts/observations.ts'
import { hasHostReturned } from '../../../src/core/model/facts/unreachable-hosts.ts'

/**
 * Returns the part of an accepted plan to run on the machines in their current state, or the reason to run nothing. The
 * app chose the facts for the accepted plan, so the policy is evaluated again on a plan from fresh facts.
 */
export function revalidatePlan(
  { plan, spec, blueprint, facts }: Pick<AcceptedJob, 'plan' | 'spec' | 'blueprint' | 'facts'>,
  observed: Facts,
  config: RunnerConfig,
): { readonly plan: Plan; readonly notes: readonly string[] } | { readonly refusal: Problem } {
  if (observed.detached !== undefined) return { refusal: detachedProblem(spec.name, observed.detached.since) }
  const resolved = withHostAddresses(spec, observed)
  const [unusable] = checkHostNames(resolved, observed)
  if (unusable !== undefined) return { refusal: new Problem(unusable) }
  if (resolved !== spec) return { refusal: addressesResolved(spec.name) }
  if (resolveVersions(spec, observed) !== spec) return { refusal: versionsChanged(spec.name) }
  const replaces = plan.steps.some(({ step }) => ['admit-control-plane', 'demote-control-plane'].includes(step.kind))
  if (replaces && apiOutage(observed) !== undefined)
    return { refusal: outageChanged(`the API of ${spec.name} is unreachable, so its control plane cannot be replaced`) }
  // A run may itself have stopped the API before it was interrupted, so it is compared with more than the repairs.
  const { lastSeen: _, ...current } = observed
  const fresh = planCluster(spec, blueprint, plan.repairsOnly === true ? observed : current, {
    reviewedMoves: plan.moves,
  })
  // The repairs were made before an interruption, and the last step waits for the API.
  if (fresh.problems.some(({ code }) => code === API_UNREACHABLE)) return { plan, notes: [] }
  const second = fresh.plan === undefined ? undefined : secondCluster(plan, fresh.plan, observed)
  const moved = changedMachines(plan, fresh, second)
  const reachableAgain = apiOutage(facts) !== undefined && observeCluster(observed).state === 'present'
  if (reachableAgain && (moved !== undefined || hasNewSteps(plan, fresh.plan)))
    return {
      refusal: outageChanged(
        `the API of ${spec.name} was unreachable when this was planned; it is back, and more steps are needed`,
      ),
    }
  if (moved !== undefined && hasHostReturned(plan, observed))
    return { refusal: outageChanged(`a node of ${spec.name} was unreachable when this was planned, and is back`) }
  if (fresh.plan?.repairsOnly === true && plan.repairsOnly !== true)
    return { refusal: outageChanged(`an outage has begun since this was planned, and blocks changes to ${spec.name}`) }
  if (moved !== undefined) return { refusal: new Problem(moved) }
  if (fresh.plan === undefined) return { plan, notes: [] }
  const [denied] = policyProblems(fresh.plan, observed, undefined, config)
  if (denied !== undefined) return { refusal: denied }
  const isMoved = spec.imported === undefined && apiResponds(observed) && formerEndpoints(spec, observed).length === 0
  return {
    plan: stillNeeded(plan, fresh.plan, isMoved),
    notes: [...(fresh.plan.notes ?? []), ...mirrorWarnings(spec, config)],
  }
}

/**
 * While the API was unreachable, the plan omitted nodes of unknown version, or prepared hosts only if not yet joined.
 */
function hasNewSteps(planned: Plan, now: Plan | undefined): boolean {
  const known = new Set(planned.steps.map(({ step }) => canonical(step)))
  return now?.steps.some(({ step }) => !known.has(canonical(step))) === true
}

function outageChanged(what: string): Problem {
  return new Problem({
    code: PLANNED_WHILE_UNREACHABLE,
    what,
    remedy: 'Slipway plans again automatically, so there is usually nothing to do.',
    retry: 'later',
  })
}

function versionsChanged(cluster: string): Problem {
  return new Problem({
    code: VERSIONS_CHANGED,
    what: `${cluster} runs other versions than this plan assumed, and the spec does not ask to change them`,
    remedy: 'Slipway plans again with the running versions, so there is usually nothing to do.',
    retry: 'later',
  })
}

function addressesResolved(cluster: string): Problem {
  return new Problem({
    code: ADDRESSES_RESOLVED,
    what: `this plan was made without the current addresses of the host names in ${cluster}`,
    remedy: 'Slipway plans again with the addresses, so there is usually nothing to do.',
    retry: 'later',
  })
}
