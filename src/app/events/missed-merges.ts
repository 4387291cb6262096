import type { RepoRef } from '../../ports/forge.ts'
import { after, type App, forgeOf } from '../app.ts'
import { updateDocument } from '../state/update-document.ts'
import { keys, type MergesReadDocument, type PullRequestDocument } from '../state/documents.ts'
import { syncPullRequest } from '../pull-requests/sync-pull-request.ts'

/** The clocks of forge and app may differ by this much. What is known already is left alone. */
const OVERLAP_MS = 300_000

/** Follows pulls that were opened and merged while no webhook came: no look at the open ones ever showed them. */
export async function syncMissedMerges(app: App, repo: RepoRef): Promise<void> {
  const until = await app.store.now()
  const key = keys.mergesRead(repo)
  const read = (await app.store.get<MergesReadDocument>(key))?.value
  // What was merged before the app was there is no news.
  const merged = read === undefined ? [] : await forgeOf(app, repo).mergedSince(repo, after(read.until, -OVERLAP_MS))
  let failed = false
  for (const number of merged) {
    if ((await app.store.get<PullRequestDocument>(keys.pull(repo, number)))?.value.state === 'merged') continue
    await syncPullRequest(app, repo, number).catch((error: unknown) => {
      failed = true
      app.log.warn('following a merge that no webhook told of', { repo: repo.id, number, error })
    })
  }
  // The next sweep looks from the same moment.
  if (!failed) await updateDocument<MergesReadDocument>(app.store, key, () => ({ until }))
}
