import { digest } from '../../core/canonical.ts'
import type { Instant } from '../../core/model/facts.ts'
import { windowAt } from '../../core/policy/maintenance-window.ts'
import type { Plan } from '../../core/model/plan.ts'
import { type Policy, stricter, whyMergeWaits } from '../../core/policy/policy.ts'
import type { ProblemFields } from '../../core/model/problem.ts'
import { clusterChange } from '../../core/report/plan-summary.ts'
import { addedRisk } from '../../core/policy/risk.ts'
import type { MaintenanceWindow } from '../../core/spec/cluster-spec.ts'
import { durationSeconds } from '../../core/spec/notation.ts'
import type { Review, DesiredState } from '../state/documents.ts'
import type { LoadedPolicy } from '../repository/policy.ts'

/** Whether a merged plan may run now, and if not, why. */
export type PolicyDecision = ({ readonly run: true } | { readonly run: false; readonly why: ProblemFields }) & {
  /** When time alone makes this another one: a wait ends, or a window closes. */
  readonly turnsAt?: Instant
}

/** Most risks named in one sentence; the plan comment lists them all. */
const RISKS_NAMED = 5

/** Most machines named in one sentence; more of them seldom change between two merges. */
const WORK_NAMED = 20

/**
 * Decides about a plan that was derived again from the merged commit: the same as reviewed, or nothing worse, runs
 * under the policy; anything else waits for people who may. What brought the policy itself is held to the one from before
 * as well.
 * @param window - Hours that a merge has to keep to, if any. People who ask for a plan are awake.
 */
export function evaluatePolicy(
  rules: LoadedPolicy,
  wanted: DesiredState,
  plan: Plan,
  now: Instant,
  window: MaintenanceWindow | undefined,
): PolicyDecision {
  const verdict = judgeBy(rules, wanted, plan, now, window)
  const before = rules.policy && policyBefore(wanted, rules.policy)
  if (!rules.policy || !before) return verdict
  const both = judgeBy({ policy: stricter(before, rules.policy), problems: [] }, wanted, plan, now, window)
  if (both.run || (!verdict.run && verdict.why.what === both.why.what)) return both
  const what = `${both.why.what} (by the policy from before this merge; the one that came with it counts for later ones)`
  return { ...both, why: { ...both.why, what } }
}

/** The policy from before a merge that brought the one of now. Once yet another is merged, that one alone counts. */
export function policyBefore({ newPolicy }: DesiredState, now: Policy): Policy | undefined {
  return newPolicy?.digest === digest(now) ? newPolicy.before : undefined
}

function judgeBy(
  rules: LoadedPolicy,
  wanted: DesiredState,
  plan: Plan,
  now: Instant,
  window: MaintenanceWindow | undefined,
): PolicyDecision {
  const { policy } = rules
  if (!policy) {
    return wait('policy.unreadable', 'the policy on the default branch cannot be read, so nothing is allowed', {
      ...(rules.problems[0] && { where: `${rules.problems[0].file}:${rules.problems[0].line}` }),
      remedy: 'Merge a pull that corrects the policy.',
    })
  }
  const destructive = plan.destroys.length > 0
  if (destructive && !policy.destroy.allowed) {
    return wait('policy.destroy', `${lost(plan)}, and the policy allows no destruction`, {
      remedy: 'Take the change back, or allow it in the policy, by a pull of its own.',
    })
  }
  const people = approvers(wanted, plan)
  if (destructive) return judgeDestruction(policy, people, plan, now)
  if (people.length > 0) return { run: true }
  if (wanted.look?.only === true) return wait('plan.looked', `this is left to do now: ${work(plan)}`, apply)

  const { review } = wanted
  if (review === undefined) {
    const what =
      wanted.pull === undefined
        ? 'this came to the default branch without a pull that was planned'
        : 'the pull was planned from its text alone, or its last commit was not planned before the merge'
    return wait('plan.not-reviewed', `nobody has seen this plan: ${what}`, apply)
  }
  if (review.digest !== plan.digest) {
    const risks = addedRisk(review, plan)
    if (risks.length > 0) {
      const more = risks.length > RISKS_NAMED ? ` and ${risks.length - RISKS_NAMED} more` : ''
      const moved = `${risks.slice(0, RISKS_NAMED).join('; ')}${more}`
      return wait('plan.moved', `the plan is not the one that was reviewed: ${moved}`, apply)
    }
  }
  const why = whyMergeWaits(policy, plan)
  if (why !== undefined) return wait('policy.merge', `merging alone does not run this plan: ${why}`, apply)
  return window === undefined ? { run: true } : judgeHour(window, now)
}

function judgeHour(window: MaintenanceWindow, now: Instant): PolicyDecision {
  const state = windowAt(window, Date.parse(now))
  if (state.open) return { run: true, turnsAt: new Date(state.until).toISOString() }
  const from = new Date(state.from).toISOString()
  const start = `${from.slice(0, 10)} ${from.slice(11, 16)} UTC`
  const what = `merging alone restarts or drains machines only in their window, which opens at ${start}`
  const rest = { remedy: 'Nothing to do: it begins by itself then. Comment "/slipway apply" to run it now.' }
  return { ...wait('plan.window', what, rest), turnsAt: from }
}

const apply = { remedy: 'Comment "/slipway apply" to run the plan as it is now.' }

function judgeDestruction(policy: Policy, asked: readonly Approved[], plan: Plan, now: Instant): PolicyDecision {
  const { approvals, coolingOff } = policy.destroy
  const ends = destroysCluster(plan)
  const people = ends ? asked.filter(({ word }) => word === 'destroy') : asked
  const missing = approvals - people.length
  if (missing > 0) {
    const who = people.length === 0 ? '' : `, ${people.map(({ login }) => login).join(', ')} did`
    return wait(
      'policy.approvals',
      `${lost(plan)}; ${approvals} ${approvals === 1 ? 'person has' : 'people have'} to ask for that${who}`,
      { remedy: `${missing} more: comment "/slipway ${ends ? `destroy ${plan.cluster}` : 'apply'}".` },
    )
  }
  const last =
    people
      .map(({ at }) => at)
      .sort((a, b) => (a < b ? -1 : 1))
      .at(-1) ?? now
  const start = new Date(Date.parse(last) + durationSeconds(coolingOff) * 1_000).toISOString()
  if (start > now) {
    const rest = { remedy: 'Comment "/slipway cancel" to stop it.' }
    return { ...wait('policy.cooling-off', `${lost(plan)}; it starts at ${start}`, rest), turnsAt: start }
  }
  return { run: true }
}

/** Whether a plan is the end of its whole cluster. */
export function destroysCluster({ destroys }: Pick<Review, 'destroys'>): boolean {
  return destroys.some(({ kind }) => kind === 'cluster')
}

type Approved = NonNullable<DesiredState['approval']>['people'][number]

/** Who asked for this plan, or for one that was no better. */
function approvers({ approval }: DesiredState, plan: Plan): readonly Approved[] {
  if (!approval) return []
  const same = approval.plan.digest === plan.digest || addedRisk(approval.plan, plan).length === 0
  return same ? approval.people : []
}

function lost(plan: Plan): string {
  const names = plan.destroys.slice(0, RISKS_NAMED).map(({ kind, name }) => `${kind} ${name}`)
  const more = plan.destroys.length > RISKS_NAMED ? ` and ${plan.destroys.length - RISKS_NAMED} more` : ''
  return `the plan destroys ${names.join(', ')}${more}`
}

/** What a plan would do to machines and to the cluster as a whole; no comment shows the plan itself by then. */
function work(plan: Plan): string {
  const machines = plan.machines
    .filter(({ change }) => change !== 'untouched')
    .map(({ machine, summary }) => `${machine}: ${summary}`)
  const whole = clusterChange(plan)?.summary
  const all = whole === undefined ? machines : [...machines, whole]
  const more = all.length > WORK_NAMED ? `; and ${all.length - WORK_NAMED} more` : ''
  return `${all.slice(0, WORK_NAMED).join('; ')}${more}`
}

function wait(code: string, what: string, rest: Pick<ProblemFields, 'where' | 'remedy'>): PolicyDecision {
  return { run: false, why: { code, what, ...rest, retry: 'later' } }
}
