import { digest } from '../../core/base/canonical.ts'
import { count } from '../../core/base/count.ts'
import { formatSecond, type Instant } from '../../core/base/instant.ts'
import { byCodeUnit } from '../../core/base/order.ts'
import { formatInWindowZone, windowAt } from '../../core/policy/maintenance-window.ts'
import type { Plan } from '../../core/model/plan.ts'
import { DEFAULT_POLICY, type Policy, type RootChanges, stricter, whyMergeWaits } from '../../core/policy/policy.ts'
import type { ProblemFields } from '../../core/base/problem.ts'
import { clusterChange } from '../../core/report/plan-summary.ts'
import { addedRisk } from '../../core/policy/risk.ts'
import type { MaintenanceWindow } from '../../core/spec/cluster-spec.ts'
import { durationSeconds } from '../../core/spec/notation.ts'
import { zoneOffsets } from '../../ports/zone-offsets.ts'
import type { Review, DesiredState } from '../state/documents.ts'
import type { LoadedPolicy } from '../repository/policy.ts'

/** Whether a merged plan may run now, and if not, why. */
export type PolicyDecision = ({ readonly run: true } | { readonly run: false; readonly why: ProblemFields }) & {
  /** When the decision changes through time alone: a wait ends or a window closes. */
  readonly turnsAt?: Instant
}

/** Most risks named in one sentence; the plan comment lists them all. */
const MAX_LISTED_RISKS = 5

/** Maximum machines named in one sentence; more rarely change between two merges. */
const MAX_LISTED_MACHINES = 20

/**
 * Evaluates the policy for a plan derived from the merged commit. The plan may run if it equals the reviewed plan or
 * adds no risk; otherwise it needs approval. A merge that changes the policy must also satisfy the previous policy.
 * @param window - The maintenance window, if any. It does not apply to a plan that a user approved explicitly.
 */
export function evaluatePolicy(
  rules: LoadedPolicy,
  desired: DesiredState,
  plan: Plan & RootChanges,
  current: Instant,
  window: MaintenanceWindow | undefined,
): PolicyDecision {
  const decision = evaluateRules(rules, desired, plan, current, window)
  // An upgrade of Slipway must not start a job that the default policy was holding back.
  const newlyRead = rules.file.endsWith('.yml') && desired.ymlPolicy !== true
  const before = newlyRead ? DEFAULT_POLICY : rules.policy && policyBefore(desired, rules.policy)
  if (!rules.policy || !before) return decision
  const both = evaluateRules({ ...rules, policy: stricter(before, rules.policy) }, desired, plan, current, window)
  if (both.run || (!decision.run && decision.why.what === both.why.what)) return both
  const what = `${both.why.what} (under the policy from before this merge; the new policy applies to later merges)`
  return { ...both, why: { ...both.why, what } }
}

/** The previous policy, if this cluster's merge introduced the current one. A later policy change ends its effect. */
export function policyBefore({ newPolicy }: DesiredState, current: Policy): Policy | undefined {
  return newPolicy?.digest === digest(current) ? newPolicy.before : undefined
}

function evaluateRules(
  rules: LoadedPolicy,
  desired: DesiredState,
  plan: Plan & RootChanges,
  current: Instant,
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
    return wait('policy.destroy', `${describeDestruction(plan)}, but the policy forbids destructive changes`, {
      remedy: 'Revert the change, or set `spec.destroy.allowed` in the policy in a separate merge.',
    })
  }
  const counted = approvers(desired, plan)
  if (destructive) return evaluateDestruction(policy, counted, plan, current)
  if (counted.length > 0) return { run: true }
  if (desired.look?.only === true)
    return wait('plan.looked', `the refresh found pending changes: ${describeChanges(plan)}`, APPLY_REMEDY)

  const { review } = desired
  if (review === undefined) {
    const what =
      desired.pull === undefined
        ? 'the change was pushed to the default branch without a plan'
        : 'the change came from a fork, or its last commit was not planned before the merge'
    return wait('plan.not-reviewed', `this plan was not reviewed: ${what}`, APPLY_REMEDY)
  }
  if (review.digest !== plan.digest) {
    const risks = addedRisk(review, plan)
    if (risks.length > 0) {
      const more = risks.length > MAX_LISTED_RISKS ? ` and ${risks.length - MAX_LISTED_RISKS} more` : ''
      const differences = `${risks.slice(0, MAX_LISTED_RISKS).join('; ')}${more}`
      return wait('plan.moved', `the plan differs from the reviewed plan: ${differences}`, APPLY_REMEDY)
    }
  }
  const why = whyMergeWaits(policy, plan)
  if (why !== undefined) return wait('policy.merge', `this plan needs approval after the merge: ${why}`, APPLY_REMEDY)
  return window === undefined ? { run: true } : evaluateWindow(window, current)
}

function evaluateWindow(window: MaintenanceWindow, current: Instant): PolicyDecision {
  const state = windowAt(window, Date.parse(current), zoneOffsets)
  if (state.open) return { run: true, turnsAt: new Date(state.until).toISOString() }
  const from = new Date(state.from).toISOString()
  const start = formatInWindowZone(window, state.from, zoneOffsets)
  const what = `nodes are restarted or drained only in the maintenance window, which opens at ${start}`
  const rest = { remedy: 'The run starts automatically then. Comment "/slipway apply" to run it now.' }
  return { ...wait('plan.window', what, rest), turnsAt: from }
}

const APPLY_REMEDY = { remedy: 'Comment "/slipway apply" to run the current plan.' }

function evaluateDestruction(
  policy: Policy,
  approvedBy: readonly Approver[],
  plan: Plan,
  current: Instant,
): PolicyDecision {
  const { approvals, coolingOff } = policy.destroy
  const destroysAll = destroysCluster(plan)
  const counted = destroysAll ? approvedBy.filter(({ word }) => word === 'destroy') : approvedBy
  const missing = approvals - counted.length
  if (missing > 0) {
    const who = counted.length === 0 ? '' : ` (${counted.map(({ login }) => login).join(', ')})`
    return wait(
      'policy.approvals',
      `${describeDestruction(plan)}; it needs ${count(approvals, 'approval')} and has ${counted.length}${who}`,
      {
        remedy: `To approve, comment "/slipway ${destroysAll ? `destroy ${plan.cluster}` : 'apply'}". See \`spec.destroy.approvals\` in the policy.`,
      },
    )
  }
  const last =
    counted
      .map(({ at }) => at)
      .sort(byCodeUnit)
      .at(-1) ?? current
  const start = new Date(Date.parse(last) + durationSeconds(coolingOff) * 1_000).toISOString()
  if (start > current) {
    const rest = { remedy: 'Comment "/slipway cancel" to stop it.' }
    return {
      ...wait('policy.cooling-off', `${describeDestruction(plan)}; it starts at ${formatSecond(start)}`, rest),
      turnsAt: start,
    }
  }
  return { run: true }
}

/** True if the plan destroys the whole cluster. */
export function destroysCluster({ destroys }: Pick<Review, 'destroys'>): boolean {
  return destroys.some(({ kind }) => kind === 'cluster')
}

type Approver = NonNullable<DesiredState['approval']>['people'][number]

/** The users who approved this plan, or an earlier one that was at least as risky. */
function approvers({ approval }: DesiredState, plan: Plan): readonly Approver[] {
  if (!approval) return []
  const same = approval.plan.digest === plan.digest || addedRisk(approval.plan, plan).length === 0
  return same ? approval.people : []
}

function describeDestruction(plan: Plan): string {
  if (plan.destroys.every(({ kind }) => kind === 'retention')) return 'the plan weakens volume retention'
  const names = plan.destroys
    .slice(0, MAX_LISTED_RISKS)
    .map(({ kind, name }) => (kind === 'retention' ? 'part of the volume retention' : `${kind} ${name}`))
  const more = plan.destroys.length > MAX_LISTED_RISKS ? ` and ${plan.destroys.length - MAX_LISTED_RISKS} more` : ''
  return `the plan destroys ${names.join(', ')}${more}`
}

/** Summarizes a plan's changes, for a refresh whose plan no comment shows. */
function describeChanges(plan: Plan): string {
  const machines = plan.machines
    .filter(({ change }) => change !== 'untouched')
    .map(({ machine, summary }) => `${machine}: ${summary}`)
  const whole = clusterChange(plan)?.summary
  const all = whole === undefined ? machines : [...machines, whole]
  const more = all.length > MAX_LISTED_MACHINES ? `; and ${all.length - MAX_LISTED_MACHINES} more` : ''
  return `${all.slice(0, MAX_LISTED_MACHINES).join('; ')}${more}`
}

function wait(code: string, what: string, rest: Pick<ProblemFields, 'where' | 'remedy'>): PolicyDecision {
  return { run: false, why: { code, what, ...rest, retry: 'later' } }
}
