import { isFailure, type RolloutState, rolloutState, type RolloutStatus } from '../../core/health/rollout-record.ts'
import type { Fault, RolloutResult } from '../../core/model/rollout.ts'
import { shorten } from '../../core/report/escape.ts'
import { fit } from '../../core/report/fit.ts'
import { asMerged } from '../../core/report/plan.ts'
import { pullRequestPrefix } from '../../core/report/pull-request-prefix.ts'
import {
  alreadyFailingNote,
  refusalNote,
  rolloutComment,
  rolloutHeadline,
  rolloutTitle,
  supersededComment,
} from '../../core/report/rollout.ts'
import type { Check, DeploymentState, RepoRef } from '../../ports/forge.ts'
import { type App, forgeOf } from '../app.ts'
import { type FactsDocument, keys, type PullRequestDocument } from '../state/documents.ts'
import { isEngineFailing } from '../status/engine-failure.ts'
import { failedRollouts, rolloutsOfCommit, rolloutStatus } from '../status/rollouts.ts'

/** Forges truncate deployment descriptions at this many characters. */
const TITLE_CHARACTERS = 140

/** A rollout that was not observed is neither green nor red. */
const STATES: Readonly<Record<RolloutState, { readonly check: Check['state']; readonly deployment: DeploymentState }>> =
  {
    watching: { check: 'pending', deployment: 'in-progress' },
    healthy: { check: 'success', deployment: 'success' },
    failed: { check: 'failure', deployment: 'failure' },
    blocked: { check: 'failure', deployment: 'failure' },
    'not-applied': { check: 'neutral', deployment: 'inactive' },
    unknown: { check: 'neutral', deployment: 'inactive' },
  }

/** One thing that is written to the forge. It is written again when `value` changes. */
interface Output {
  readonly part: string
  readonly value: unknown
  readonly write: () => Promise<unknown>
}

/**
 * A rollout's comments about failures, its commit status and its deployment.
 * @param attempted - The parts that may be on the forge already.
 * @param remedies - What the user must do about outputs that the forge has refused.
 */
export function rolloutOutputs(
  app: App,
  repo: RepoRef,
  rollout: RolloutStatus,
  attempted: readonly string[],
  remedies: readonly string[],
): readonly Output[] {
  const forge = forgeOf(app, repo)
  const prefix = pullRequestPrefix(repo.forge)
  const { cluster, commit, pull } = rollout
  const notes = remedies.map(refusalNote).join('')
  const markdown = fit([() => rolloutComment(rollout, prefix) + notes], forge.commentLimit)
  const commented = commentedResults(rollout, attempted)
  const comments = commented.flatMap((result): readonly Output[] => {
    const text =
      result === commented.at(-1)
        ? markdown
        : fit([() => supersededComment(rollout, result, prefix)], forge.commentLimit)
    const topic = `rollout-${result.state}-${cluster}` as const
    if (pull === undefined) return []
    return [{ part: result.state, value: text, write: () => forge.upsertComment(repo, pull, topic, text) }]
  })

  const states = STATES[rolloutState(rollout)]
  const title = shorten(rolloutTitle(rollout, prefix), TITLE_CHARACTERS)
  const check: Check = {
    name: `slipway/rollout/${cluster}`,
    commit,
    state: states.check,
    title,
    summary: states.check === 'pending' ? title : markdown,
    annotations: [],
  }
  // The cluster's job has `slipway/<cluster>`, and may be for the same commit.
  const deployment = { environment: `slipway/${cluster}/apps`, commit, state: states.deployment, description: title }
  const branch = async (): Promise<string> => (await forge.repository(repo)).defaultBranch
  return [
    ...comments,
    {
      part: 'check',
      value: check,
      write: async () => forge.upsertCheck(repo, undefined, { ...check, branch: await branch() }),
    },
    {
      part: 'deployment',
      value: deployment,
      write: async () => forge.deployment(repo, { ...deployment, branch: await branch() }),
    },
  ]
}

/**
 * The results that have a comment, oldest first. Forges send no mail for an edit, so a rollout that was blocked and then
 * fails in other objects gets a second one. If only the blame for the same objects changes, the comment is edited.
 */
function commentedResults(rollout: RolloutStatus, attempted: readonly string[]): readonly RolloutResult[] {
  const failures = [...rollout.earlier, rollout].flatMap(({ result }) =>
    result && isFailure(result.state) ? result : [],
  )
  const [first] = failures
  if (first === undefined) return []
  const second = failures.find(({ state }) => state !== first.state)
  if (second === undefined) return [first]
  const isNew = ({ object }: Fault): boolean => !first.faults.some((known) => known.object === object)
  const isAnotherFailure = second.state === 'failed' && second.faults.some(isNew)
  return isAnotherFailure || attempted.includes(second.state) ? [first, second] : [first]
}

/**
 * The plan comment with what is known of rollouts: its own results after the merge, and before it, the clusters that
 * are already failing. `undefined` if there is nothing to say.
 */
export async function planWithRollouts(app: App, pull: PullRequestDocument): Promise<string | undefined> {
  const { state, deletions } = pull
  const comment = state === 'merged' && pull.comment !== undefined ? asMerged(pull.comment) : pull.comment
  const notes = state === 'open' ? await failureNotes(app, pull) : await headlines(app, pull)
  if (notes.length === 0) return comment
  const plan = comment === undefined ? [] : [comment]
  // Deletions that await approval stay first, and must not be truncated to make room.
  if (state === 'open' && deletions !== undefined) {
    const whole = [...plan, ...notes].join('\n\n')
    return whole.length > forgeOf(app, pull.repo).commentLimit ? comment : whole
  }
  return fit([() => [notes.join('\n\n'), ...plan].join('\n\n---\n\n')], forgeOf(app, pull.repo).commentLimit)
}

async function headlines(app: App, { repo, mergeCommit, comment }: PullRequestDocument): Promise<readonly string[]> {
  const rollouts = mergeCommit === undefined ? [] : await rolloutsOfCommit(app, repo, mergeCommit)
  // A pull request that was merged before it had a comment gets one only for a result. A failure has its own.
  const isNews = (state: RolloutState): boolean => state !== 'watching' && !isFailure(state)
  if (comment === undefined && !rollouts.some((one) => [...one.earlier, one].map(rolloutState).some(isNews))) return []
  return rollouts.map((rollout) => rolloutHeadline(rollout, pullRequestPrefix(repo.forge)))
}

/** The comment of a fork reveals nothing about the running cluster. */
async function failureNotes(app: App, pull: PullRequestDocument): Promise<readonly string[]> {
  const { repo, fork, comment } = pull
  const notes: string[] = []
  for (const cluster of fork || comment === undefined ? [] : clustersOf(pull))
    notes.push(...(await rolloutNotes(app, repo, cluster, undefined)))
  return notes
}

/** The result of a merge's own rollout, and a warning if anything else in the cluster is failing. */
export async function rolloutNotes(
  app: App,
  repo: RepoRef,
  cluster: string,
  mergeCommit: string | undefined,
): Promise<readonly string[]> {
  const prefix = pullRequestPrefix(repo.forge)
  const own = mergeCommit === undefined ? undefined : await rolloutStatus(app, repo, cluster, mergeCommit)
  const notes = own === undefined ? [] : [rolloutHeadline(own, prefix)]
  if (own !== undefined && isFailure(rolloutState(own))) return notes
  const failed = await failedRollouts(app, repo, cluster)
  const isFailing =
    failed.length > 0 || isEngineFailing((await app.store.get<FactsDocument>(keys.facts(repo, cluster)))?.value)
  return isFailing ? [...notes, alreadyFailingNote(cluster, failed, prefix)] : notes
}

/** The clusters that a pull request changes in any way. */
export function clustersOf({ clusters, reaches = [] }: PullRequestDocument): readonly string[] {
  return [...new Set([...Object.keys(clusters), ...reaches])]
}
