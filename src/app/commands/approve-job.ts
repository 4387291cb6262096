import type { Instant } from '../../core/base/instant.ts'
import { WORKLOADS_UNHEALTHY } from '../../core/model/job.ts'
import { precedesCancel } from '../../core/policy/approval-order.ts'
import { mayApply } from '../../core/policy/policy.ts'
import { inlineCode } from '../../core/report/escape.ts'
import { pullRequestPrefix } from '../../core/report/pull-request-prefix.ts'
import type { App } from '../app.ts'
import { destructionKeys, replyKeys, wasListedAt, wasListedInReply } from '../approvals/listed-changes.ts'
import { dropLapsedApprovals, isSameUser } from '../approvals/standing-approvals.ts'
import { requestTerm } from '../forge-terms.ts'
import { destroysCluster, policyBefore } from '../jobs/evaluate-policy.ts'
import { AWAITING_FACTS } from '../jobs/plan-job.ts'
import { reconcileCluster } from '../jobs/reconcile-cluster.ts'
import {
  type Approval,
  type ClusterDocument,
  type JobDocument,
  keys,
  type PullRequestDocument,
  type StoredPlan,
} from '../state/documents.ts'
import { updateDocument } from '../state/update-document.ts'
import { approverOf, type CommandContext } from './command-context.ts'
import { describeOutcome, describeRunning } from './describe-job.ts'
import { requestRefresh } from './refresh-cluster.ts'

/**
 * Approves exactly the waiting plan, or resumes a stopped job without approving more than its plan. Never approves an
 * unmerged change or another pull request's plan.
 */
export async function approveJob(
  app: App,
  cluster: ClusterDocument,
  stored: JobDocument | undefined,
  context: CommandContext,
  command: 'apply' | 'destroy',
  ignoreUnhealthy = false,
): Promise<string> {
  const { author: login, level, pull, policy, receivedAt } = context
  if (wasCancelledSince(cluster, context, await app.store.now()))
    return 'the run was cancelled after your comment, so it was not started. Comment again to start it.'
  if (stored?.job.state === 'queued') return 'the run was already queued.'
  if (stored?.job.state === 'running') return describeRunning(stored.job, await app.store.now())
  if (ignoreUnhealthy && !mayIgnoreUnhealthy(cluster, stored))
    return 'the run has not stopped for unhealthy workloads, so there is nothing to ignore, and nothing was started.'
  const isWaiting = stored?.job.state === 'waiting'
  const destroysAll = stored?.plan !== undefined && destroysCluster(stored.plan)
  if (command === 'destroy' && stored?.plan?.steps.some(({ kind }) => kind === 'forget-import') === true)
    return 'the cluster is imported, so there is nothing to destroy. Applying its plan only makes Slipway forget it.'
  if (command === 'destroy' && !destroysAll)
    return 'the cluster is not marked for destruction. Merge `lifecycle: destroy` into its cluster file first.'
  if (stored?.job.state === 'succeeded' && stored.asked === cluster.wanted?.asked)
    return describeUpToDate(app, cluster, pull)
  const from = stored?.plan && stored.job.order.pull
  if (from !== undefined && from !== pull)
    return `the plan belongs to ${pullRequestPrefix(cluster.repo.forge)}${from}, so nothing was started. Review it and comment \`/slipway ${destroysAll ? `destroy ${cluster.cluster}` : 'apply'}\` there.`
  if (
    isWaiting &&
    stored.plan !== undefined &&
    receivedAt < stored.since &&
    !(await wasUnpublished(app, stored, receivedAt))
  )
    return 'the plan changed after your comment, so nothing was started. Review it and comment again.'
  if (command === 'apply' && isWaiting && destroysAll)
    return `this plan destroys the cluster. To approve it, comment \`/slipway destroy ${cluster.cluster}\`.`
  const before = cluster.wanted && policy && policyBefore(cluster.wanted, policy)
  if (before && !mayApply(before, login, level))
    return `this merge changed the policy, and the previous policy does not allow ${inlineCode(login)} to run that command.`
  if (stored?.plan && stored.plan.destroys.length > 0) {
    if (!(await hasSeen(app, stored, stored.plan, context)))
      return 'what the plan destroys was not listed here before your comment, so nothing was approved. Review the list and comment again.'
    await dropLapsedApprovals(app, cluster, policy)
  }
  const at = await app.store.now()
  await updateDocument<ClusterDocument>(app.store, keys.cluster(cluster.repo, cluster.cluster), (current) => {
    if (!current?.wanted || current.job !== cluster.job || wasCancelledSince(current, context, at)) return undefined
    const { wanted: desired } = current
    const approval =
      stored?.plan &&
      approve(desired.approval, stored.plan, {
        ...approverOf(context, at),
        ...(command === 'destroy' && { word: command }),
      })
    const asked = isWaiting ? desired.asked : desired.asked + 1
    return {
      ...current,
      wanted: {
        ...desired,
        asked,
        ymlPolicy: true,
        ...(approval && { approval }),
        ...(ignoreUnhealthy && { ignoresUnhealthy: asked }),
      },
    }
  })
  await reconcileCluster(app, cluster.repo, cluster.cluster)
  const reconciled = await newestJob(app, cluster)
  // The blocking problem may have been fixed since the facts were gathered.
  if (
    reconciled?.job.state === 'waiting' &&
    reconciled.plan === undefined &&
    reconciled.job.why.code !== AWAITING_FACTS.code
  ) {
    const current = (await app.store.get<ClusterDocument>(keys.cluster(cluster.repo, cluster.cluster)))?.value
    if (current !== undefined) await requestRefresh(app, current, false)
  }
  const job = await newestJob(app, cluster)
  return job ? describeOutcome(job) : 'there is no run yet.'
}

/** True if the list of what a plan destroys stood before the command: in the run comment, or for a direct push in a reply. */
function hasSeen(
  app: App,
  { repo, job }: JobDocument,
  plan: StoredPlan,
  { pull: number, given }: CommandContext,
): Promise<boolean> {
  return job.order.pull === undefined
    ? wasListedInReply(app, { repo, number }, replyKeys(job, plan), given.at)
    : wasListedAt(app, { repo, number, topic: 'run' }, destructionKeys(plan), given.at)
}

/** Only a stop that has named the workloads can be overridden. The job that follows it may wait for further approvals. */
function mayIgnoreUnhealthy({ wanted }: ClusterDocument, stored: JobDocument | undefined): boolean {
  const job = stored?.job
  if (job?.state === 'waiting') return wanted !== undefined && wanted.ignoresUnhealthy === wanted.asked
  return job?.state === 'stopped' && job.progress.failed.some(({ problem }) => problem.code === WORKLOADS_UNHEALTHY)
}

/** A user who approves a plan before its merge must learn that the approval does not count. */
async function describeUpToDate(app: App, { repo, cluster }: ClusterDocument, number: number): Promise<string> {
  const pull = (await app.store.get<PullRequestDocument>(keys.pull(repo, number)))?.value
  return pull?.state === 'open' && pull.changes?.includes(cluster) === true
    ? `nothing was approved, because this ${requestTerm(repo)} is not merged yet. Merge it, and comment again if its run waits for approval.`
    : 'the cluster is up to date as of the last facts. Comment `/slipway plan` to refresh them.'
}

/**
 * True if no plan had been published when the command arrived, because the app learned of the merge later. A
 * destructive plan must still be reviewed first.
 */
async function wasUnpublished(app: App, { repo, job, plan }: JobDocument, receivedAt: Instant): Promise<boolean> {
  const { pull: number } = job.order
  if (number === undefined || plan?.destroys.length !== 0) return false
  const pull = (await app.store.get<PullRequestDocument>(keys.pull(repo, number)))?.value
  return pull !== undefined && pull.comment === undefined && receivedAt <= pull.plannedAt
}

async function newestJob(app: App, { repo, cluster }: ClusterDocument): Promise<JobDocument | undefined> {
  const id = (await app.store.get<ClusterDocument>(keys.cluster(repo, cluster)))?.value.job
  return id === undefined ? undefined : (await app.store.get<JobDocument>(keys.job(id)))?.value
}

/** Adds a user's approval to a plan. Approvals of a different plan are discarded. */
function approve(
  before: Approval | undefined,
  { digest, machines, destroys, moves, repairsOnly }: StoredPlan,
  user: Approval['people'][number],
): Approval {
  const others = before?.plan.digest === digest ? before.people : []
  const own = others.find((other) => isSameUser(other, user))
  // An earlier `/slipway destroy` stands with its time, so that a cancel after it is still found.
  const approver = own?.word !== undefined && user.word === undefined ? { ...own, at: user.at } : user
  return {
    plan: { digest, machines, destroys, ...(moves && { moves }), ...(repairsOnly && { repairsOnly }) },
    people: [...others.filter((other) => other !== own), approver],
  }
}

/** True if a cancel command was given after this one. */
function wasCancelledSince(
  { lastCancel, cancelledAt }: ClusterDocument,
  context: CommandContext,
  now: Instant,
): boolean {
  if (lastCancel !== undefined) return precedesCancel(context.given, lastCancel)
  // Earlier releases recorded only the arrival. A future timestamp comes from a skewed clock.
  return cancelledAt !== undefined && context.receivedAt < cancelledAt && cancelledAt <= now
}
