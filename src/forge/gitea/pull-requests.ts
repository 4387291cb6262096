import * as z from 'zod'
import type { ForgeReader, PullRequest, RepoRef } from '../../ports/forge.ts'
import { type GiteaApi, Time } from './api.ts'
import { type GiteaClient, User } from './client.ts'
import { findCommit } from './merge-base.ts'

/** Forgejo's `flow` for a pull request that was pushed to `refs/for/BRANCH`. */
const AGIT_FLOW = 1

/** `label` is the branch. `ref` changes to `refs/pull/N/head` when the branch is deleted. */
const Side = z.object({ label: z.string(), sha: z.string(), repo_id: z.int() })
export const Pull = z.object({
  number: z.int(),
  title: z.string(),
  user: User.nullish(),
  state: z.string(),
  draft: z.boolean().nullish(),
  merged: z.boolean(),
  merge_commit_sha: z.string().nullish(),
  merge_base: z.string().nullish(),
  flow: z.int().nullish(),
  base: Side,
  head: Side,
  html_url: z.string(),
})
const Issue = z.object({ number: z.int(), pull_request: z.object({ merged_at: Time.nullish() }).nullish() })
const Ref = z.object({ ref: z.string(), object: z.object({ sha: z.string() }) })
/** The route matches by prefix, and may return one match without a list. */
const Refs = z.union([z.array(Ref), Ref.transform((ref) => [ref])])

export function giteaPullRequests(
  client: GiteaClient,
): Pick<ForgeReader, 'pullRequest' | 'openPullRequests' | 'mergedSince'> {
  return {
    async pullRequest(repo, number) {
      const found = await client.in(repo).find('reading a pull request', Pull, `/pulls/${number}`)
      if (found === undefined) return undefined
      const pull = pullOf(repo, found)
      if (pull.state === 'open' && !pull.fork) return pull
      // `head.sha` is the tip of the branch: it moves on after the merge, and a fork's may not be in this repository yet.
      const name = `refs/pull/${number}/head`
      const refs = await client.in(repo).find('reading the head of a pull request', Refs, `/git/${name}`)
      const head = refs?.find(({ ref }) => ref === name)?.object.sha ?? pull.head
      return withBaseBeforeMerge(client.in(repo), { ...pull, head })
    },
    async openPullRequests(repo) {
      const listed = await client.in(repo).list('open pull requests', Pull, '/pulls?state=open&sort=oldest')
      return listed.map((pull) => pullOf(repo, pull))
    },
    async mergedSince(repo, since) {
      // `/pulls` has no `since`, so it would read every closed pull request.
      const path = `/issues?type=pulls&state=closed&since=${encodeURIComponent(since)}`
      return (await client.in(repo).list('merged pull requests', Issue, path))
        .filter(({ pull_request: pull }) => Date.parse(pull?.merged_at ?? '') >= Date.parse(since))
        .map(({ number }) => number)
        .sort((a, b) => a - b)
    },
  }
}

/**
 * Gitea updates `merge_base` in the background. If the base branch contains the head by then, it stores the head, and
 * the pull request seems to change nothing. The merge commit's first parent is the true base; a fast-forward has none.
 */
async function withBaseBeforeMerge(api: GiteaApi, pull: PullRequest): Promise<PullRequest> {
  const { baseCommit, ...rest } = pull
  if (baseCommit !== pull.head || pull.mergeCommit === undefined) return pull
  const [base, ...merged] = (await findCommit(api, pull.mergeCommit))?.parents ?? []
  return base && merged.some(({ sha }) => sha === pull.head) ? { ...rest, baseCommit: base.sha } : rest
}

export function pullOf(repo: RepoRef, pull: z.infer<typeof Pull>): PullRequest {
  // Anyone with read access can open a pull request through AGit. It has the base repository's ID, but no branch.
  const isAgit = pull.head.label === '' || pull.flow === AGIT_FLOW
  return {
    repo: { forge: 'gitea', id: repo.id },
    number: pull.number,
    title: pull.title,
    author: pull.user?.login ?? 'Ghost',
    state: pull.merged ? 'merged' : pull.state === 'open' ? 'open' : 'closed',
    draft: pull.draft === true,
    baseBranch: pull.base.label,
    // `base.sha` is the current tip of the branch, which contains the head after the merge.
    ...(pull.merge_base && { baseCommit: pull.merge_base }),
    headBranch: pull.head.label,
    head: pull.head.sha,
    ...(pull.merged && pull.merge_commit_sha && { mergeCommit: pull.merge_commit_sha }),
    fork: isAgit || pull.head.repo_id !== pull.base.repo_id,
    webUrl: pull.html_url,
  }
}
