import { count } from '../base/count.ts'
import type { Destruction, Plan } from '../model/plan.ts'
import { type Impact, IMPACTS, kindOf, moreDisruptive, type PlannedStep, stepDefinition } from '../model/step.ts'
import { importHeadline } from './imported.ts'
import { minorOf } from '../catalog/catalog.ts'
import { formatMinute } from '../base/instant.ts'
import { describeUnreachableHosts } from '../model/facts/unreachable-hosts.ts'

/** A plan without the step payloads, which reports do not need. */
export type PlanView = Omit<Plan, 'steps'> & { readonly steps: readonly Omit<PlannedStep, 'step'>[] }

/** Describes what is lost and which copies of it exist. */
export function describeLoss({ detail, volumes, copies }: Destruction): string {
  const what = volumes === undefined ? detail : `${detail}, and the pod data in ${volumes}`
  return copies === undefined ? what : `${what}; ${copies}`
}

/** What a merge does besides the plan's steps, so that a headline does not deny it. */
export interface BeyondPlan {
  readonly changes?: boolean
  readonly losses?: boolean
  /** Such as `turns on unattended updates`. */
  readonly maintenance?: string | undefined
  /** The plan was made without facts. `may-exist`: the cluster's file is committed, so it may be running. */
  readonly notInspected?: 'new' | 'may-exist' | undefined
}

type HeadlinePlan = Omit<PlanView, 'destroys'> & { readonly destroys: readonly Omit<Destruction, 'fingerprint'>[] }

/** The one-line summary of a plan, e.g. `2 machines join, 1 reboots, nothing is destroyed`. */
export function headline(plan: HeadlinePlan, beyond: BeyondPlan = {}): string {
  if (plan.detached === true) return 'detached'
  if (beyond.notInspected === 'may-exist' && initStep(plan) !== undefined)
    return 'not inspected, so what would change is unknown; the steps below apply only if it has not been built yet'
  if (beyond.notInspected !== undefined) return `${describeChanges(plan, beyond)} (no machines were inspected)`
  const hosts = plan.unreachableHosts === undefined ? [] : [describeUnreachableHosts(plan.unreachableHosts)]
  const outages = [...(plan.outages ?? []), ...hosts]
  if (plan.apiUnreachable !== undefined) return [...outages, outageHeadline(plan.apiUnreachable)].join(' and ')
  const changes = describeChanges(plan, beyond)
  return outages.length === 0 ? changes : `${outages.join(' and ')}, so this plan is incomplete: ${changes}`
}

function describeChanges(plan: HeadlinePlan, beyond: BeyondPlan): string {
  if (plan.steps.length === 0 && beyond.maintenance !== undefined) return beyond.maintenance
  if (plan.steps.length === 0 && (plan.unreachableHosts ?? plan.outages) !== undefined)
    return 'no known machine changes'
  if (plan.steps.length === 0) return beyond.changes === true ? 'no machine changes' : 'nothing to change'
  const record = beyond.changes === true ? undefined : importHeadline(plan.steps)
  if (record !== undefined) return record
  const joining = plan.machines.filter(({ change }) => change === 'joins').length
  const init = initStep(plan)
  if (init?.impact === 'data-loss')
    return `the lost cluster is replaced with an empty one of ${count(joining, 'machine')}`
  const parts = init
    ? [`a new cluster of ${count(joining, 'machine')}`]
    : [joining === 0 ? '' : `${count(joining, 'machine')} ${joining === 1 ? 'joins' : 'join'}`]
  // Only the first count names its noun.
  const subject = (n: number): string => (parts.some((part) => part !== '') ? String(n) : count(n, 'machine'))
  // `volumes move` has the impact of a drain, but evicts only the pods of its volumes.
  const onlyMoves =
    plan.moves !== undefined && plan.steps.every(({ id }) => /^(?:move-volume|uncordon-node)\//.test(id))
  for (const [impact, one, many] of onlyMoves ? [] : CHANGES) {
    const changed = plan.machines.filter((m) => m.change === 'changes' && m.impact === impact).length
    if (changed > 0) parts.push(`${subject(changed)} ${changed === 1 ? one : many}`)
  }
  const replaced = plan.machines.filter(({ impact }) => impact === 'replace').length
  if (replaced > 0) parts.push(`${replaced} of them recreated`)
  const leavers = plan.machines.filter(({ change }) => change === 'leaves').map(({ machine }) => machine)
  const destroyed = plan.destroys.filter(({ kind }) => kind === 'machine' || kind === 'disk').map(({ name }) => name)
  const [leaving, lost] = [leavers.length, destroyed.length]
  const destroysCluster = plan.destroys.some(({ kind }) => kind === 'cluster')
  // Two counts of the same machines would read as twice as many.
  const areSame = lost > 0 && lost === leaving && destroyed.every((name) => leavers.includes(name))
  const andDestroyed = areSame ? ` and ${lost === 1 ? 'is' : 'are'} destroyed` : ''
  if (leaving > 0 && !(areSame && destroysCluster))
    parts.push(`${subject(leaving)} ${leaving === 1 ? 'leaves' : 'leave'}${andDestroyed}`)
  const phrases = parts.filter((part) => part !== '')
  if (phrases.length === 0 && !areSame && !onlyMoves) phrases.push('cluster-level changes only')
  const moved = plan.moves?.length ?? 0
  if (moved > 0) phrases.push(`${count(moved, 'volume')} ${moved === 1 ? 'moves' : 'move'}`)
  const volumes = plan.destroys.filter(({ kind }) => kind === 'volume').length
  if (volumes > 0) phrases.push(`${count(volumes, 'volume')} ${volumes === 1 ? 'is' : 'are'} lost`)
  if (plan.destroys.some(({ kind }) => kind === 'retention')) phrases.push('volume retention is weakened')
  if (destroysCluster)
    phrases.push(lost === 0 ? 'the cluster is destroyed' : `the cluster is destroyed with ${count(lost, 'machine')}`)
  else if (lost === 0 && (beyond.losses === true || plan.destroys.length > 0)) phrases.push('no machine is destroyed')
  else if (!areSame)
    phrases.push(lost === 0 ? 'nothing is destroyed' : `${lost} ${lost === 1 ? 'is' : 'are'} destroyed`)
  return [...upgradePhrase(plan.machines), ...(beyond.maintenance ? [beyond.maintenance] : []), ...phrases].join(', ')
}

/** The step that creates the cluster, if the plan has one. */
export function initStep({ steps }: Pick<PlanView, 'steps'>): PlanView['steps'][number] | undefined {
  return steps.find((step) => stepDefinition(kindOf(step))?.role === 'init')
}

/** It counts nothing, because what joins, leaves or is destroyed is unknown. */
function outageHeadline({ lastSeenAt }: NonNullable<Plan['apiUnreachable']>): string {
  const seen = lastSeenAt === undefined ? '' : ` (last seen at ${formatMinute(lastSeenAt)})`
  return `the Kubernetes API is unreachable${seen}, so this plan is incomplete`
}

/** Read from the machines' summaries, because stored plans keep no step payloads. */
function upgradePhrase(machines: PlanView['machines']): readonly string[] {
  for (const { summary } of machines) {
    const [, name, from, to] = /\b(Kubernetes|K3s) (\d[\w.+-]*) → (\d[\w.+-]*)/.exec(summary) ?? []
    if (from !== undefined && to !== undefined) return [`${name} ${versionChange(from, to)}`]
  }
  return []
}

/** `1.36 → 1.37`, or both whole versions for a patch release. */
export function versionChange(from: string, to: string): string {
  return minorOf(from) === minorOf(to) ? `${from} → ${to}` : `${minorOf(from)} → ${minorOf(to)}`
}

const CHANGES: readonly (readonly [Impact, one: string, many: string])[] = [
  ['nothing', 'is started', 'are started'],
  ['live', 'is updated in place', 'are updated in place'],
  ['restart', 'restarts its kubelet', 'restart their kubelets'],
  ['drain', 'is drained', 'are drained'],
  ['reboot', 'reboots', 'reboot'],
]

/** The label in the Impact column. It follows the impact names of the policy. */
export function impactLabel(change: Plan['machines'][number]['change'], impact: Impact): string {
  if (change === 'untouched') return 'unchanged'
  if (impact === 'nothing') return change === 'joins' ? 'join' : 'none'
  return impact === 'data-loss' ? 'data loss' : impact
}

/** True if the impact can affect the pods on a machine. */
export function isDisruptive(impact: Impact): boolean {
  return IMPACTS.indexOf(impact) >= IMPACTS.indexOf('restart')
}

/** Summarizes the cluster-level steps, with the most disruptive impact among them. */
export function clusterChange(plan: PlanView): { readonly summary: string; readonly impact: Impact } | undefined {
  const shared = plan.steps.filter(({ id, machine }) => machine === undefined && !AUXILIARY_STEPS.test(id))
  if (shared.length === 0) return undefined
  const listed = shared.filter(({ id }) => !ENDPOINT_MOVE_DETAILS.test(id))
  return {
    summary: (listed.length === 0 ? shared : listed).map(({ summary }) => summary).join('; '),
    impact: shared.reduce<Impact>((worst, step) => moreDisruptive(worst, step.impact), 'nothing'),
  }
}

/** Steps that have no machine but do not change the cluster either. */
const AUXILIARY_STEPS = /^(?:fetch-image|await-cluster)\//
/** The summary of `begin-endpoint-move` stands for these. */
const ENDPOINT_MOVE_DETAILS = /^(?:await-endpoint|store-endpoint|finish-endpoint-move)\//
