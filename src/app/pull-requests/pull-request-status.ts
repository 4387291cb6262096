import type { RepoRef } from '../../ports/forge.ts'
import { type App, forgeOf } from '../app.ts'

/** Between two looks at a pull that waits for its merge; its webhook asks at once. */
export const PULL_REQUEST_POLL_MS = 60_000

/** How a pull of ours stands: what waits for it goes on with the commit of its merge. */
export async function pullRequestStatus(
  app: App,
  repo: RepoRef,
  number: number,
): Promise<{ readonly state: 'open' | 'closed' } | { readonly state: 'merged'; readonly commit: string }> {
  const pull = await forgeOf(app, repo).pull(repo, number)
  if (pull?.state === 'merged') return { state: 'merged', commit: pull.mergeCommit ?? pull.head }
  return { state: pull?.state === 'open' ? 'open' : 'closed' }
}
