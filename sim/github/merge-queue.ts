import type { Account } from '../git/account.ts'
import type { PullRequest } from '../git/hosted-repository.ts'
import { NO_COMMIT } from '../git/repository.ts'
import { mergeMessage } from './pull-requests.ts'
import { deliverChecksRequested } from './webhooks.ts'
import type { CheckRun, GithubWorld, QueuedPullRequest } from './world.ts'

/**
 * Merges a pull request into a temporary merge queue branch and requests its checks. @see
 * https://docs.github.com/repositories/configuring-branches-and-merges-in-your-repository/configuring-pull-request-merges/managing-a-merge-queue
 */
export async function enqueue(world: GithubWorld, pull: PullRequest, by: Account, check: string): Promise<string> {
  const { hosting } = world
  const { repository, baseBranch, number, headSha } = pull
  const base = await repository.git.resolve(baseBranch)
  const tree = await hosting.mergeable(pull)
  if (pull.state !== 'open' || base === undefined || tree === undefined)
    throw new Error(`pull ${number} cannot be merged`)
  const author = hosting.signature(by)
  const message = mergeMessage(pull)
  const sha = repository.git.writeCommit({ tree, parents: [base, headSha], author, committer: author, message })
  const ref = `refs/heads/gh-readonly-queue/${baseBranch}/pr-${number}-${base}`
  const queued: QueuedPullRequest = { pull, ref, base, sha, check, by }
  world.queue.push(queued)
  await hosting.moveRef(repository, { ref, before: NO_COMMIT, after: sha }, by)
  deliverChecksRequested(world, queued)
  return sha
}

/** Advances the base branch if the queued commit's check succeeded. Any other conclusion dequeues the pull request. */
export async function advanceQueue(world: GithubWorld, run: CheckRun): Promise<void> {
  const queued = world.queue.find(({ sha, check }) => sha === run.headSha && check === run.name)
  if (queued === undefined || run.status !== 'completed') return
  const { pull, ref, base, sha, by } = queued
  world.queue.splice(world.queue.indexOf(queued), 1)
  const { repository, baseBranch } = pull
  if (run.conclusion === 'success')
    await world.hosting.moveRef(repository, { ref: `refs/heads/${baseBranch}`, before: base, after: sha }, by)
  await world.hosting.moveRef(repository, { ref, before: sha, after: NO_COMMIT }, by)
}
