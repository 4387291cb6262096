import type { RepoRef } from '../../ports/forge.ts'
import { after, type App, forgeOf } from '../app.ts'
import { updateDocument } from '../state/update-document.ts'
import { keys, type MergesReadDocument, type PullRequestDocument } from '../state/documents.ts'
import { syncPullRequest } from '../pull-requests/sync-pull-request.ts'

/** Allowed clock skew between the forge and the app. Known merges are skipped. */
const OVERLAP_MS = 300_000

/** Syncs pull requests that were opened and merged while webhooks were lost, so they never appeared as open. */
export async function syncMissedMerges(app: App, repo: RepoRef): Promise<void> {
  const until = await app.store.now()
  const key = keys.mergesRead(repo)
  const cursor = (await app.store.get<MergesReadDocument>(key))?.value
  // Ignore merges from before the app was installed.
  const merged =
    cursor === undefined ? [] : await forgeOf(app, repo).mergedSince(repo, after(cursor.until, -OVERLAP_MS))
  let failed = false
  for (const number of merged) {
    if ((await app.store.get<PullRequestDocument>(keys.pull(repo, number)))?.value.state === 'merged') continue
    await syncPullRequest(app, repo, number).catch((error: unknown) => {
      failed = true
      app.log.warn('failed to sync a missed merge', { repo: repo.id, number, error })
    })
  }
  // After a failure, keep the cursor so that the next sweep retries.
  if (!failed) await updateDocument<MergesReadDocument>(app.store, key, () => ({ until }))
}
