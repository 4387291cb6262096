import type { Command } from '../../core/policy/comment-command.ts'
import { inlineCode } from '../../core/report/escape.ts'
import type { RepoRef } from '../../ports/forge.ts'
import { type App, forgeOf } from '../app.ts'
import { requestTerm } from '../forge-terms.ts'
import { reconcileCluster } from '../jobs/reconcile-cluster.ts'
import { rolloutNotes } from '../publish/rollout.ts'
import { revokeKeys, rotateComponent, rotateKeys, rotateSecrets } from '../rotation/commands.ts'
import { type ClusterDocument, type JobDocument, keys, type PullRequestDocument } from '../state/documents.ts'
import { syncPullRequest } from '../sync/sync-pull-request.ts'
import { scheduleRepair } from '../tasks/cluster-tasks.ts'
import { approveDeletions, withdrawDeletions } from './approve-deletions.ts'
import { approveJob } from './approve-job.ts'
import { cancelDestructions, cancelJob } from './cancel-job.ts'
import type { CommandContext } from './command-context.ts'
import { describeJob, describeRunning } from './describe-job.ts'
import { replan } from './refresh-cluster.ts'
import { revertPullRequest } from './revert-pull-request.ts'

/** Runs one command whose author may give it, and returns the paragraphs of the reply. */
export async function executeCommand(
  app: App,
  repo: RepoRef,
  command: Command,
  context: CommandContext,
): Promise<readonly string[]> {
  const { author, pull: number } = context
  if (command.kind === 'unknown') {
    return [
      'Unknown command. `/slipway` accepts `plan`, `apply`, `apply --ignore-unhealthy`, `status`, `cancel` and `rotate keys|age-key|credentials` with optional cluster names, `revert` without one, and `destroy`, `revoke keys` and `rotate age-key CLUSTER remove RECIPIENT` with one cluster name.',
    ]
  }
  if (command.kind === 'revert') return [await revertPullRequest(app, repo, number, author)]
  if (command.kind === 'revoke') return [await revokeKeys(app, repo, number, command, author)]
  if (command.kind === 'plan' && (await forgeOf(app, repo).pullRequest(repo, number))?.state !== 'merged') {
    // The check is posted even if it is unchanged, because the forge may no longer show it.
    await syncPullRequest(app, repo, number, { force: true, rerunId: `comment-${context.commentId}` })
    return []
  }
  const ignoreUnhealthy = command.kind === 'apply' && command.ignoreUnhealthy === true
  if (command.kind === 'apply' && !ignoreUnhealthy) {
    const reply = await approveDeletions(app, repo, command.clusters, context)
    if (reply !== undefined) return [reply]
  }
  const withdrawn =
    command.kind === 'cancel' ? await withdrawDeletions(app, repo, command.clusters, context) : undefined
  const pull = (await app.store.get<PullRequestDocument>(keys.pull(repo, number)))?.value
  const touched = Object.keys(pull?.clusters ?? {})
  const named = command.kind === 'destroy' ? [command.cluster] : command.clusters
  const names = named.length > 0 ? named : touched
  if (withdrawn !== undefined) return [withdrawn, ...(await cancelDestructions(app, repo, names, context))]
  if (names.length === 0) return [`This ${requestTerm(repo)} changes no cluster. Add a cluster name to the command.`]
  const replies: string[] = []
  if (command.kind === 'rotate') {
    if (command.what === 'credentials') {
      const { component } = command
      for (const name of names) replies.push(await rotateComponent(app, repo, number, name, component, author))
      return replies
    }
    const rotate = command.what === 'keys' ? rotateKeys : rotateSecrets
    for (const name of names) replies.push(await rotate(app, repo, number, name, author, command.remove))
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
          ? `${inlineCode(name)}: the change is not merged yet. Merge this ${requestTerm(repo)} to run its plan.`
          : `${inlineCode(name)}: there is no such cluster on the default branch.`,
      )
      continue
    }
    await scheduleRepair(app, repo, name)
    replies.push(`\`${name}\`: ${await executeForCluster(app, cluster, command.kind, context, ignoreUnhealthy)}`)
    if (command.kind === 'status') replies.push(...(await rolloutNotes(app, repo, name, pull?.mergeCommit)))
  }
  return replies
}

async function executeForCluster(
  app: App,
  cluster: ClusterDocument,
  kind: 'apply' | 'cancel' | 'destroy' | 'plan' | 'status',
  context: CommandContext,
  ignoreUnhealthy = false,
): Promise<string> {
  const stored = cluster.job === undefined ? undefined : await app.store.get<JobDocument>(keys.job(cluster.job))
  const state = stored?.value.job.state
  switch (kind) {
    case 'status':
      if (!stored) return 'there is no run yet.'
      return stored.value.job.state === 'running' && stored.value.job.leaseUntil <= (await app.store.now())
        ? describeRunning(stored.value.job, await app.store.now())
        : describeJob(stored.value)
    case 'cancel':
      return cancelJob(app, cluster, context)
    case 'plan':
      return state === 'running' || state === 'queued'
        ? executeForCluster(app, cluster, 'status', context)
        : replan(app, cluster, stored?.value)
    case 'apply':
    case 'destroy':
      return approveJob(app, cluster, stored?.value, context, kind, ignoreUnhealthy)
    default:
      return kind satisfies never
  }
}
