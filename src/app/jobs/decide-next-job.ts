import { digest } from '../../core/base/canonical.ts'
import { formatMinute, type Instant } from '../../core/base/instant.ts'
import {
  type Job,
  type JobRequest,
  noProgress,
  PLANNED_WHILE_UNREACHABLE,
  VERSIONS_CHANGED,
  ADDRESSES_RESOLVED,
} from '../../core/model/job.ts'
import type { Facts } from '../../core/model/facts.ts'
import { PLANNER } from '../../core/model/plan.ts'
import type { ProblemFields } from '../../core/base/problem.ts'
import type { ClusterDocument, DesiredState, FactsDocument, JobDocument } from '../state/documents.ts'
import { apiResponds } from '../../core/model/facts/observations.ts'
import { hasHostReturned } from '../../core/model/facts/unreachable-hosts.ts'
import { hasProviderReturned } from '../../core/providers/provider-outage.ts'

/** The inputs of {@link decideNextJob}. */
export interface ClusterState {
  readonly cluster: ClusterDocument
  /** The cluster's newest job, unless its document has expired. */
  readonly current: JobDocument | undefined
  /** Loaded only if {@link needsFacts}. */
  readonly facts: FactsDocument | undefined
  /** An eligible runner supports this release's planner. Loaded only if {@link needsRunners}. */
  readonly hasUpgradedRunner: boolean
  readonly now: Instant
}

type PartialState = Pick<ClusterState, 'cluster' | 'current' | 'now'>

interface PlanInputs {
  readonly desired: DesiredState
  /** Digest of the desired state and the facts. */
  readonly decidedFrom: string
}

export type JobAction =
  | { readonly kind: 'none' }
  /** Update the comment of a pull request whose change waits for the running job. */
  | { readonly kind: 'report-queued'; readonly pullRequest: number }
  /** The job has finished. Link it to its pull request, in case a crash prevented that. */
  | { readonly kind: 'link'; readonly current: JobDocument }
  | { readonly kind: 'end'; readonly current: JobDocument; readonly job: Job }
  /** Plan the active job again under the same ID. */
  | ({ readonly kind: 'replan'; readonly current: JobDocument } & PlanInputs)
  /** What a job could not inspect is back. Plan what it had to leave out, and create a job if anything is left. */
  | ({ readonly kind: 'follow-up'; readonly current: JobDocument } & PlanInputs)
  | ({ readonly kind: 'create'; readonly supersedes: JobDocument | undefined } & PlanInputs)

export interface JobDecision {
  /** The current job's lease has expired and must be released before the action. */
  readonly releaseLease: boolean
  readonly action: JobAction
}

const NONE: JobAction = { kind: 'none' }

/**
 * Decides what to do next about a cluster's job.
 * @param unlessDecided - Keep a decision that was made from the same desired state and facts.
 */
export function decideNextJob(state: ClusterState, unlessDecided: boolean): JobDecision {
  const running = decideRunningJob(state)
  if (running !== undefined) return { releaseLease: false, action: running }
  const { cluster, current } = state
  const releaseLease = current !== undefined && cluster.lease?.job === current.job.order.id && hasNoLease(state)
  return { releaseLease, action: decideAction(state, unlessDecided) }
}

/** Whether the decision can depend on facts. They are large, so they are not read for idle clusters. */
export function needsFacts(state: PartialState): boolean {
  const { cluster, current } = state
  const desired = cluster.wanted
  if (desired === undefined || cluster.orphaned) return false
  if (current === undefined) return desired.asked > (cluster.served ?? 0)
  if (current.job.state === 'running') return isInterrupted(state)
  return (
    isActive(current.job) ||
    current.asked < desired.asked ||
    stoppedForOutdatedFacts(current.job) ||
    finishedInPart(current) !== undefined
  )
}

/** True if an interrupted job was planned by another release, so the decision depends on the runners' versions. */
export function needsRunners(state: PartialState): boolean {
  return isInterrupted(state) && state.current?.job.order.planner !== PLANNER
}

/** Returns `undefined` if no job is running, or if the running job must be planned again. */
function decideRunningJob(state: ClusterState): JobAction | undefined {
  const { cluster, current } = state
  if (current?.job.state !== 'running') return undefined
  const { job } = current
  if (hasNoLease(state)) {
    if (job.cancelAsked) {
      return {
        kind: 'end',
        current,
        job: { order: job.order, state: 'cancelled', by: 'request', progress: job.progress },
      }
    }
    // Until an upgraded runner exists, another release's job stays as it is, so that the old runner can finish it.
    if (hasFactsFromAnotherRunner(state, job) || (needsRunners(state) && state.hasUpgradedRunner)) return undefined
  }
  const desired = cluster.wanted
  if (desired?.pull === undefined || desired.asked <= current.asked || desired.pull === job.order.pull) return NONE
  return { kind: 'report-queued', pullRequest: desired.pull }
}

function decideAction({ cluster, current, facts, now }: ClusterState, unlessDecided: boolean): JobAction {
  const desired = cluster.wanted
  const active = current && isActive(current.job) ? current : undefined
  if (cluster.orphaned || desired === undefined) {
    if (!active) return NONE
    const { order } = active.job
    const by = 'removal of the cluster file'
    return { kind: 'end', current: active, job: { order, state: 'cancelled', by, progress: noProgress } }
  }
  if (current && !active && current.asked >= desired.asked) {
    if (facts !== undefined && isFollowUpDue(current, facts.facts))
      return { kind: 'follow-up', current, desired, decidedFrom: inputsDigest(desired, facts.hash) }
    const hasNewFacts = facts !== undefined && facts.hash !== current.job.order.factsHash
    if (!(stoppedForOutdatedFacts(current.job) && hasNewFacts)) return { kind: 'link', current }
  }
  if (desired.asked === 0) return NONE
  // This request already had a job, whose document has expired.
  if (!current && cluster.served !== undefined && cluster.served >= desired.asked) return NONE

  const decidedFrom = inputsDigest(desired, facts?.hash)
  if (active?.asked !== desired.asked) return { kind: 'create', supersedes: active, desired, decidedFrom }

  const { order, state } = active.job
  if (state === 'queued' && order.expiresAt <= now) {
    const job: Job = { order, state: 'stopped', problem: expired(order), progress: noProgress }
    return { kind: 'end', current: active, job }
  }
  const sameInputs = order.planner === PLANNER && active.decidedFrom === decidedFrom
  if (unlessDecided && sameInputs && (active.turnsAt === undefined || active.turnsAt > now)) return NONE
  return { kind: 'replan', current: active, desired, decidedFrom }
}

/** See `JobDocument.decidedFrom`. It is stored, so its keys must not change. */
export function inputsDigest(desired: DesiredState, factsHash: string | undefined): string {
  return digest({ wanted: desired, facts: factsHash ?? null })
}

function isActive({ state }: Job): boolean {
  return state === 'queued' || state === 'waiting' || state === 'running'
}

/** The plan of a job that has succeeded, if an outage made it leave something out. */
function finishedInPart({ job, plan }: JobDocument): JobDocument['plan'] {
  return job.state === 'succeeded' && (plan?.repairsOnly ?? plan?.unreachableHosts ?? plan?.outages) !== undefined
    ? plan
    : undefined
}

function isFollowUpDue(current: JobDocument, facts: Facts): boolean {
  const plan = finishedInPart(current)
  if (plan === undefined || !apiResponds(facts)) return false
  return plan.repairsOnly === true || hasHostReturned(plan, facts) || hasProviderReturned(plan, facts)
}

function hasNoLease({ cluster: { lease }, now }: PartialState): boolean {
  return lease === undefined || lease.until <= now
}

function isInterrupted(state: PartialState): boolean {
  return state.current?.job.state === 'running' && !state.current.job.cancelAsked && hasNoLease(state)
}

/**
 * True if the job's runner died and another runner has uploaded facts since. A runner executes only plans that it can
 * derive from its own facts, so the remaining work is planned from those and queued again.
 */
function hasFactsFromAnotherRunner({ cluster, facts }: ClusterState, job: Extract<Job, { state: 'running' }>): boolean {
  if (cluster.wanted === undefined || cluster.orphaned || job.order.factsHash === undefined) return false
  return facts !== undefined && facts.hash !== job.order.factsHash && facts.runner !== job.runner
}

/** True if the runner rejected the plan because its facts were outdated. New facts then lead to a new job. */
export function stoppedForOutdatedFacts(job: Job): boolean {
  return (
    job.state === 'stopped' &&
    [PLANNED_WHILE_UNREACHABLE, VERSIONS_CHANGED, ADDRESSES_RESOLVED].includes(job.problem.code)
  )
}

function expired(order: JobRequest): ProblemFields {
  return {
    code: 'job.expired',
    what: `no runner claimed the job for ${order.cluster} before ${formatMinute(order.expiresAt)}`,
    remedy: 'Start a runner that is enrolled for this repository, then comment "/slipway apply".',
    retry: 'later',
  }
}
