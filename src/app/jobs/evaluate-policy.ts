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
  /** When the decision changes through time alone: a wait ends or a window closes. */
  readonly turnsAt?: Instant
}

/** Most risks named in one sentence; the plan comment lists them all. */
const RISKS_NAMED = 5

/** Maximum machines named in one sentence; more rarely change between two merges. */
const WORK_NAMED = 20

/**
 * Evaluates the policy for a plan derived from the merged commit. The plan may run if it equals the reviewed plan or
 * adds no risk; otherwise it needs approval. A merge that changes the policy must also satisfy the previous policy.
 * @param window - The maintenance window, if any. It does not apply to a plan that a user approved explicitly.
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
  const what = `${both.why.what} (under the policy from before this merge; the new policy applies to later merges)`
  return { ...both, why: { ...both.why, what } }
}

/** The previous policy, if this cluster's merge introduced the current one. A later policy change ends its effect. */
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
    return wait('policy.unreadable', 'the policy on the default branch is invalid, so no plan may run', {
      ...(rules.problems[0] && { where: `${rules.problems[0].file}:${rules.problems[0].line}` }),
      remedy: 'Merge a fix for the policy file.',
    })
  }
  const destructive = plan.destroys.length > 0
  if (destructive && !policy.destroy.allowed) {
    return wait('policy.destroy', `${lost(plan)}, but the policy forbids destructive changes`, {
      remedy: 'Revert the change, or set `spec.destroy.allowed` in the policy in a separate merge.',
    })
  }
  const people = approvers(wanted, plan)
  if (destructive) return judgeDestruction(policy, people, plan, now)
  if (people.length > 0) return { run: true }
  if (wanted.look?.only === true) return wait('plan.looked', `the refresh found pending changes: ${work(plan)}`, apply)

  const { review } = wanted
  if (review === undefined) {
    const what =
      wanted.pull === undefined
        ? 'the change was pushed to the default branch without a plan'
        : 'the change came from a fork, or its last commit was not planned before the merge'
    return wait('plan.not-reviewed', `this plan was not reviewed: ${what}`, apply)
  }
  if (review.digest !== plan.digest) {
    const risks = addedRisk(review, plan)
    if (risks.length > 0) {
      const more = risks.length > RISKS_NAMED ? ` and ${risks.length - RISKS_NAMED} more` : ''
      const moved = `${risks.slice(0, RISKS_NAMED).join('; ')}${more}`
      return wait('plan.moved', `the plan differs from the reviewed plan: ${moved}`, apply)
    }
  }
  const why = whyMergeWaits(policy, plan)
  if (why !== undefined) return wait('policy.merge', `this plan needs approval after the merge: ${why}`, apply)
  return window === undefined ? { run: true } : judgeHour(window, now)
}

function judgeHour(window: MaintenanceWindow, now: Instant): PolicyDecision {
  const state = windowAt(window, Date.parse(now))
  if (state.open) return { run: true, turnsAt: new Date(state.until).toISOString() }
  const from = new Date(state.from).toISOString()
  const start = `${from.slice(0, 10)} ${from.slice(11, 16)} UTC`
  const what = `nodes are restarted or drained only in the maintenance window, which opens at ${start}`
  const rest = { remedy: 'The run starts automatically then. Comment "/slipway apply" to run it now.' }
  return { ...wait('plan.window', what, rest), turnsAt: from }
}

const apply = { remedy: 'Comment "/slipway apply" to run the current plan.' }

function judgeDestruction(policy: Policy, asked: readonly Approved[], plan: Plan, now: Instant): PolicyDecision {
  const { approvals, coolingOff } = policy.destroy
  const ends = destroysCluster(plan)
  const people = ends ? asked.filter(({ word }) => word === 'destroy') : asked
  const missing = approvals - people.length
  if (missing > 0) {
    const who = people.length === 0 ? '' : ` (${people.map(({ login }) => login).join(', ')})`
    return wait(
      'policy.approvals',
      `${lost(plan)}; it needs ${approvals} approval${approvals === 1 ? '' : 's'} and has ${people.length}${who}`,
      {
        remedy: `To approve, comment "/slipway ${ends ? `destroy ${plan.cluster}` : 'apply'}". See \`spec.destroy.approvals\` in the policy.`,
      },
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

/** True if the plan destroys the whole cluster. */
export function destroysCluster({ destroys }: Pick<Review, 'destroys'>): boolean {
  return destroys.some(({ kind }) => kind === 'cluster')
}

type Approved = NonNullable<DesiredState['approval']>['people'][number]

/** The users who approved this plan, or an earlier one that was at least as risky. */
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

/** Summarizes a plan's changes, for a refresh whose plan no comment shows. */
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
