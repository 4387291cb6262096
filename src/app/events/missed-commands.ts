import { readCommands } from '../../core/policy/comment-command.ts'
import type { RepoRef } from '../../ports/forge.ts'
import { after, type App, forgeOf } from '../app.ts'
import { updateDocument } from '../state/update-document.ts'
import { type CommentsReadDocument, keys } from '../state/documents.ts'
import { HANDLING_MS } from './receive-webhook.ts'
import { runCommand } from './run-command.ts'

/** Matches the retry period of a webhook delivery. No user expects an older command to run. */
const MAX_COMMAND_AGE_MS = 2 * 3_600_000

/** Allowed clock skew between the forge and the app. A comment that is read twice runs once. */
const OVERLAP_MS = 300_000

/**
 * Runs comment commands whose webhook never arrived. Neither forge redelivers automatically, and GitLab disables a
 * webhook that keeps failing.
 */
export async function runMissedCommands(app: App, repo: RepoRef): Promise<void> {
  const now = await app.store.now()
  const key = keys.commentsRead(repo)
  const cursor = (await app.store.get<CommentsReadDocument>(key))?.value
  // Newer comments may still be delivered by webhook.
  const until = after(now, -HANDLING_MS)
  if (cursor !== undefined) {
    const since = [after(cursor.until, -OVERLAP_MS), after(now, -MAX_COMMAND_AGE_MS)].sort().at(-1)!
    const comments = (await forgeOf(app, repo).commentsSince(repo, since))
      .filter(({ writtenAt, authorIsBot }) => writtenAt <= until && !authorIsBot)
      .filter(({ body }) => readCommands(body).length > 0)
      .sort((a, b) => (a.writtenAt < b.writtenAt ? -1 : 1))
    let failed = false
    for (const { number, id, writtenAt } of comments)
      // A failed command must not block later ones.
      await runCommand(app, repo, number, id, writtenAt).catch((error: unknown) => {
        failed = true
        app.log.warn('failed to run a missed command', { repo: repo.id, number, error })
      })
    // Keep the cursor, so that the next sweep retries.
    if (failed) return
  }
  await updateDocument<CommentsReadDocument>(app.store, key, () => ({ until }))
}
