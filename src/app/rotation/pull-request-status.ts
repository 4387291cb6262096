import type { RepoRef } from '../../ports/forge.ts'
import { type App, forgeOf } from '../app.ts'

/** Poll interval for a pull request that a rotation waits for. Its webhook triggers an immediate check. */
export const PULL_REQUEST_POLL_MS = 60_000

/** The state of a pull request that Slipway opened, with the merge commit once it is merged. */
export async function pullRequestStatus(
  app: App,
  repo: RepoRef,
  number: number,
): Promise<{ readonly state: 'open' | 'closed' } | { readonly state: 'merged'; readonly commit: string }> {
  const pull = await forgeOf(app, repo).pullRequest(repo, number)
  if (pull?.state === 'merged') return { state: 'merged', commit: pull.mergeCommit ?? pull.head }
  return { state: pull?.state === 'open' ? 'open' : 'closed' }
}
