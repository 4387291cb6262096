import { FORGES } from '../../core/forges.ts'
import { mayApply, type Policy } from '../../core/policy/policy.ts'
import { inlineCode, plainText } from '../../core/report/escape.ts'
import { type Command, readCommands } from '../../core/policy/comment-command.ts'
import type { Job } from '../../core/model/job.ts'
import { pullRequestPrefix } from '../../core/report/pull-request-prefix.ts'
import { formatTime, offlineSince } from '../../core/report/offline-runner.ts'
import { readPolicy } from '../repository/policy.ts'
import type { Instant } from '../../core/model/facts.ts'
import type { Permission, RepoRef } from '../../ports/forge.ts'
import { after, type App, forgeOf } from '../app.ts'
import { requestTerm } from '../forge-terms.ts'
import { updateDocument } from '../state/update-document.ts'
import {
  type Approval,
  type ClusterDocument,
  type CommandDocument,
  type JobDocument,
  keys,
  RETENTION_MS,
  type StoredPlan,
  type PullRequestDocument,
} from '../state/documents.ts'
import { approveDeletions } from '../pull-requests/approve-deletions.ts'
import { syncPullRequest } from '../sync/sync-pull-request.ts'
import { destroysCluster, policyBefore } from '../jobs/evaluate-policy.ts'
import { schedulePublish } from '../publish/publish.ts'
import { revokeKeys, rotateComponent, rotateKeys, rotateSecrets } from '../rotation/commands.ts'
import { AWAITING_FACTS } from '../jobs/plan-job.ts'
import { reconcileCluster } from '../jobs/reconcile-cluster.ts'
import { scheduleRepair } from '../tasks/cluster-tasks.ts'

const ABANDONED = "That command failed and is not retried. The app's log has the error. Comment again to retry."

/**
 * Runs a comment's commands once, if its author currently has permission. Edited comments and comments by bots never
 * run, because their text may be another user's. An authorized author is told that an edited comment was ignored.
 * @param receivedAt - When the comment was received. It does not restart a job that was cancelled later.
 */
export async function runCommand(
  app: App,
  repo: RepoRef,
  number: number,
  commentId: string,
  receivedAt: Instant,
): Promise<void> {
  const forge = forgeOf(app, repo)
  const key = keys.command(repo, number, commentId)
  const known = (await app.store.get<CommandDocument>(key))?.value
  if (known && known.begun === undefined) return
  const comment = await forge.comment(repo, number, commentId)
  if (!comment || comment.authorIsBot) return
  const commands = readCommands(comment.body)
  if (commands.length === 0) return
  const user = await forge.permission(repo, comment.author)
  if (!mayCommand(user)) {
    // Do not reply, so that unauthorized users cannot make the app post comments.
    app.log.info('ignored a command from a user without write permission', {
      repo: repo.id,
      number,
      level: user.level,
    })
    return
  }

  // The command may be the first event for its pull request.
  const pullKey = keys.pull(repo, number)
  if ((await app.store.get(pullKey)) === undefined) await syncPullRequest(app, repo, number)
  if ((await app.store.get(pullKey)) === undefined) {
    app.log.info('ignored a command on an untracked pull request', { repo: repo.id, number })
    return
  }

  const replies = [...(known?.begun ?? [])]
  const saveProgress = async (begun?: readonly string[]): Promise<Instant> => {
    const at = await app.store.now()
    const document: CommandDocument = { at, ...(begun && { begun }) }
    await updateDocument<CommandDocument>(app.store, key, () => document, { expiresAt: after(at, RETENTION_MS) })
    return at
  }
  const { policy } = await readPolicy(app, await forge.repository(repo))
  const context: CommandContext = { author: comment.author, level: user.level, receivedAt, pull: number, policy }
  const remaining = commands.slice(replies.length)
  if (comment.edited && remaining.length > 0) replies.push(FORGES[repo.forge].editedReply)
  for (const command of comment.edited ? [] : remaining) {
    const needsPolicy = ['apply', 'cancel', 'destroy', 'rotate', 'revoke'].includes(command.kind)
    if (needsPolicy && !(policy && mayApply(policy, comment.author, user.level))) {
      replies.push(`The policy does not allow ${inlineCode(comment.author)} to run that command.`)
    } else replies.push((await executeCommand(app, repo, command, context)).join('\n\n'))
    // Record progress, so that a retry skips this command.
    await saveProgress(replies)
  }
  const now = await app.store.now()
  const text = replies.filter((answer) => answer !== '').join('\n\n')
  await updateDocument<PullRequestDocument>(
    app.store,
    pullKey,
    (pull) => {
      if (pull === undefined) return undefined
      const { answer: _, ...rest } = pull
      return text === '' ? rest : { ...rest, answer: { text, at: now, to: comment.author } }
    },
    { expiresAt: after(now, RETENTION_MS) },
  )
  await saveProgress()
  await schedulePublish(app, { repo, kind: 'run', number })
}

/** Records a comment as handled without running its remaining commands, and tells an authorized author so. */
export async function abandonCommand(app: App, repo: RepoRef, number: number, commentId: string): Promise<void> {
  const at = await app.store.now()
  const expiry = { expiresAt: after(at, RETENTION_MS) }
  const key = keys.command(repo, number, commentId)
  const { changed } = await updateDocument<CommandDocument>(
    app.store,
    key,
    (known) => (known && known.begun === undefined ? undefined : { at }),
    expiry,
  )
  const forge = forgeOf(app, repo)
  const comment = changed ? await forge.comment(repo, number, commentId) : undefined
  if (!comment || comment.authorIsBot || readCommands(comment.body).length === 0) return
  if (!mayCommand(await forge.permission(repo, comment.author))) return
  const answer = { text: ABANDONED, at, to: comment.author }
  await updateDocument<PullRequestDocument>(
    app.store,
    keys.pull(repo, number),
    (pull) => pull && { ...pull, answer },
    expiry,
  )
  await schedulePublish(app, { repo, kind: 'run', number })
}

function mayCommand({ bot, level }: Permission): boolean {
  return !bot && (level === 'write' || level === 'admin')
}

async function executeCommand(
  app: App,
  repo: RepoRef,
  command: Command,
  context: CommandContext,
): Promise<readonly string[]> {
  const { author, pull: number } = context
  if (command.kind === 'unknown') {
    return [
      'Unknown command. `/slipway` accepts `plan`, `apply`, `status`, `cancel` and `rotate keys|secrets|credentials` with optional cluster names, and `destroy` and `revoke keys` with one cluster name.',
    ]
  }
  if (command.kind === 'revoke') return [await revokeKeys(app, repo, number, command, author)]
  if (command.kind === 'plan' && (await forgeOf(app, repo).pullRequest(repo, number))?.state !== 'merged') {
    await syncPullRequest(app, repo, number, { force: true })
    return []
  }
  if (command.kind === 'apply' || command.kind === 'cancel') {
    const reply = await approveDeletions(app, repo, number, {
      ...context,
      kind: command.kind,
      clusters: command.clusters,
    })
    if (reply !== undefined) return [reply]
  }
  const pull = (await app.store.get<PullRequestDocument>(keys.pull(repo, number)))?.value
  const touched = Object.keys(pull?.clusters ?? {})
  const named = command.kind === 'destroy' ? [command.cluster] : command.clusters
  const names = named.length > 0 ? named : touched
  if (names.length === 0) return [`This ${requestTerm(repo)} changes no cluster. Add a cluster name to the command.`]
  const replies: string[] = []
  if (command.kind === 'rotate') {
    if (command.what === 'credentials') {
      const { component } = command
      for (const name of names) replies.push(await rotateComponent(app, repo, number, name, component, author))
      return replies
    }
    const rotate = command.what === 'keys' ? rotateKeys : rotateSecrets
    for (const name of names) replies.push(await rotate(app, repo, number, name, author))
    return replies
  }
  for (const name of names) {
    // The task that creates the job of a recent merge may not have run yet.
    if (command.kind !== 'cancel' || pull?.jobs[name] === undefined)
      await reconcileCluster(app, repo, name, { unlessDecided: true })
    const cluster = (await app.store.get<ClusterDocument>(keys.cluster(repo, name)))?.value
    if (!cluster?.wanted || cluster.orphaned) {
      replies.push(
        pull?.state === 'open'
          ? `${inlineCode(name)}: is not merged yet. Merge this ${requestTerm(repo)} to run its plan.`
          : `${inlineCode(name)}: there is no such cluster on the default branch.`,
      )
      continue
    }
    await scheduleRepair(app, repo, name)
    replies.push(`\`${name}\`: ${await executeForCluster(app, cluster, command.kind, context)}`)
  }
  return replies
}

/** A command's author and permission, when and where it was received, and the policy in force. */
interface CommandContext {
  readonly author: string
  readonly level: Permission['level']
  readonly receivedAt: Instant
  readonly pull: number
  readonly policy: Policy | undefined
}

async function executeForCluster(
  app: App,
  cluster: ClusterDocument,
  kind: 'apply' | 'cancel' | 'destroy' | 'plan' | 'status',
  context: CommandContext,
): Promise<string> {
  const stored = cluster.job === undefined ? undefined : await app.store.get<JobDocument>(keys.job(cluster.job))
  const state = stored?.value.job.state
  switch (kind) {
    case 'status':
      if (!stored) return 'has no job yet.'
      return stored.value.job.state === 'running' && stored.value.job.leaseUntil <= (await app.store.now())
        ? describeRunning(stored.value.job, await app.store.now())
        : describe(stored.value)
    case 'cancel':
      return cancel(app, cluster, stored?.value, context)
    case 'plan':
      return state === 'running' || state === 'queued'
        ? executeForCluster(app, cluster, 'status', context)
        : replan(app, cluster, stored?.value)
    case 'apply':
    case 'destroy':
      if (cancelledSince(cluster, context.receivedAt, await app.store.now()))
        return 'was cancelled after your comment, so it was not started. Comment again to start it.'
      if (state === 'queued') return 'is already queued.'
      if (stored?.value.job.state === 'running') return describeRunning(stored.value.job, await app.store.now())
      return apply(app, cluster, stored?.value, context, kind)
    default:
      return kind satisfies never
  }
}

/** True if a cancel command arrived after this one. Future timestamps from a skewed clock are ignored. */
function cancelledSince({ cancelledAt }: ClusterDocument, receivedAt: Instant, now: Instant): boolean {
  return cancelledAt !== undefined && receivedAt < cancelledAt && cancelledAt <= now
}

function describeRunning(job: Extract<Job, { state: 'running' }>, now: Instant): string {
  const since = offlineSince(job, Date.parse(now))
  if (since === undefined) return 'is already running.'
  const runner = inlineCode(job.runner)
  return `is assigned to runner ${runner}, which has been offline since ${formatTime(since, Date.parse(now))}. Restart that runner, or comment \`/slipway cancel\` and then \`/slipway apply\`.`
}

/**
 * Approves exactly the waiting plan, or resumes a stopped job without approving more than its plan. Never approves an
 * unmerged change or another pull request's plan.
 */
async function apply(
  app: App,
  cluster: ClusterDocument,
  stored: JobDocument | undefined,
  { author: login, level, pull, policy, receivedAt }: CommandContext,
  command: 'apply' | 'destroy',
): Promise<string> {
  const isWaiting = stored?.job.state === 'waiting'
  const destroysAll = stored?.plan !== undefined && destroysCluster(stored.plan)
  if (command === 'destroy' && !destroysAll)
    return 'is not marked for destruction. Merge `lifecycle: destroy` into its cluster file first.'
  if (stored?.job.state === 'succeeded' && stored.asked === cluster.wanted?.asked)
    return 'is up to date as of the last facts. Comment `/slipway plan` to refresh them.'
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
  const at = await app.store.now()
  await updateDocument<ClusterDocument>(app.store, keys.cluster(cluster.repo, cluster.cluster), (current) => {
    if (!current?.wanted || current.job !== cluster.job || current.cancelledAt !== cluster.cancelledAt) return undefined
    const { wanted: desired } = current
    const approval =
      stored?.plan &&
      approve(desired.approval, stored.plan, { login, at, ...(command === 'destroy' && { word: command }) })
    const asked = isWaiting ? desired.asked : desired.asked + 1
    return { ...current, wanted: { ...desired, asked, ymlPolicy: true, ...(approval && { approval }) } }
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
  return job ? describe(job) : 'has no job yet.'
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

/**
 * Requests fresh facts and a new plan, when the last job has ended or planning failed. Earlier approvals were based on
 * the old facts, so they are dropped.
 */
async function replan(app: App, cluster: ClusterDocument, stored: JobDocument | undefined): Promise<string> {
  if (stored?.job.state === 'waiting' && stored.plan !== undefined && cluster.wanted?.look?.only !== true)
    return describe(stored)
  await requestRefresh(app, cluster, true)
  const pull = cluster.wanted?.pull
  return `is being refreshed. Pending changes will be shown ${pull === undefined ? 'by `/slipway status`' : `in the run comment on ${pullRequestPrefix(cluster.repo.forge)}${pull}`}.`
}

/**
 * Holds the job until newer facts arrive.
 * @param only - Any changes that are found wait for approval.
 */
async function requestRefresh(app: App, { repo, cluster, job }: ClusterDocument, only: boolean): Promise<void> {
  const since = await app.store.now()
  await updateDocument<ClusterDocument>(app.store, keys.cluster(repo, cluster), (current) => {
    if (!current?.wanted || current.job !== job) return undefined
    if (!only)
      return { ...current, wanted: { ...current.wanted, look: { since, only: current.wanted.look?.only ?? false } } }
    const { approval: _, ...desired } = current.wanted
    return { ...current, wanted: { ...desired, asked: desired.asked + 1, look: { since, only } } }
  })
  await reconcileCluster(app, repo, cluster)
}

/** Adds a user's approval to a plan. Approvals of a different plan are discarded. */
function approve(
  before: Approval | undefined,
  { digest, machines, destroys }: StoredPlan,
  user: Approval['people'][number],
): Approval {
  const others = before?.plan.digest === digest ? before.people : []
  const own = others.find(({ login }) => login.toLowerCase() === user.login.toLowerCase())
  return {
    plan: { digest, machines, destroys },
    people: [...others.filter((other) => other !== own), own?.word === undefined ? user : { ...user, word: own.word }],
  }
}

async function cancel(
  app: App,
  cluster: ClusterDocument,
  stored: JobDocument | undefined,
  { author: by, receivedAt }: CommandContext,
): Promise<string> {
  const at = await app.store.now()
  await updateDocument<ClusterDocument>(app.store, keys.cluster(cluster.repo, cluster.cluster), (current) =>
    !current || cancelledSince(current, receivedAt, at) ? undefined : { ...current, cancelledAt: receivedAt },
  )
  const id = cluster.job
  if (id === undefined || !stored || !['waiting', 'queued', 'running'].includes(stored.job.state)) {
    return 'has no waiting or running job.'
  }
  // A restart needs all approvals again.
  await updateDocument<ClusterDocument>(app.store, keys.cluster(cluster.repo, cluster.cluster), (current) => {
    if (current?.wanted?.approval === undefined) return undefined
    const { approval: _, ...desired } = current.wanted
    return { ...current, wanted: desired }
  })
  const now = await app.store.now()
  const { document } = await updateDocument<JobDocument>(
    app.store,
    keys.job(id),
    (current) => {
      if (!current) return undefined
      const { job } = current
      if (job.state === 'running')
        return job.cancelAsked ? undefined : { ...current, job: { ...job, cancelAsked: true } }
      if (job.state !== 'queued' && job.state !== 'waiting') return undefined
      const progress = { lastSeq: 0, total: 0, done: [], running: [], failed: [] }
      return { ...current, since: now, job: { order: job.order, state: 'cancelled', by, progress } }
    },
    { expiresAt: after(now, RETENTION_MS) },
  )
  await schedulePublish(app, { repo: cluster.repo, kind: 'deployment', cluster: cluster.cluster })
  const stopping = document?.value.job
  if (stopping?.state === 'running' && stopping.leaseUntil <= now) {
    // No runner will acknowledge the cancellation.
    await reconcileCluster(app, cluster.repo, cluster.cluster)
    return `is cancelled; runner ${inlineCode(stopping.runner)} was offline. Completed steps are not rolled back.`
  }
  return stopping?.state === 'running'
    ? 'is being cancelled, including the steps in progress. Their state is checked when the job resumes.'
    : 'is cancelled.'
}

/** A job's state in one sentence. */
function describe({ job }: JobDocument): string {
  switch (job.state) {
    case 'waiting':
      return `is waiting: ${plainText(job.why.what)}.`
    case 'queued':
      return 'is queued.'
    case 'running':
      return job.progress.total === 0
        ? `has started on ${inlineCode(job.runner)}.`
        : `is running on ${inlineCode(job.runner)}, ${job.progress.done.length} of ${job.progress.total} steps done.`
    case 'stopped':
      return `stopped: ${plainText(job.problem.what)}.`
    case 'succeeded':
      return 'is up to date with the default branch.'
    case 'cancelled':
      return `was cancelled by ${plainText(job.by)}.`
    case 'superseded':
      return 'was superseded by a newer merge.'
    default:
      return job satisfies never
  }
}
