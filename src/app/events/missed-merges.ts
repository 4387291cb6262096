import type { RepoRef } from '../../ports/forge.ts'
import { type App, forgeOf } from '../app.ts'
import { syncPullRequestTask } from '../sync/sync-pull-request.ts'
import { keys, type PullRequestDocument } from '../state/documents.ts'
import { scheduleTask } from '../tasks/task.ts'
import { advanceCursor, readCursor } from './cursor.ts'

/** Finds pull requests that were opened and merged while webhooks were lost, so they never appeared as open. */
export async function findMissedMerges(app: App, repo: RepoRef): Promise<void> {
  const until = await app.store.now()
  const since = await readCursor(app, keys.mergesRead(repo))
  for (const number of since === undefined ? [] : await forgeOf(app, repo).mergedSince(repo, since)) {
    if ((await app.store.get<PullRequestDocument>(keys.pull(repo, number)))?.value.state !== 'merged')
      await scheduleTask(app, syncPullRequestTask, { repo, number })
  }
  await advanceCursor(app, keys.mergesRead(repo), until)
}
