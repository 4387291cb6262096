import { readCommands } from '../../core/policy/comment-command.ts'
import type { RepoRef } from '../../ports/forge.ts'
import { after, type App, forgeOf } from '../app.ts'
import { updateDocument } from '../state/update-document.ts'
import { type CommentsReadDocument, keys } from '../state/documents.ts'
import { HANDLING_MS } from './receive-webhook.ts'
import { runCommand } from './run-command.ts'

/** As long as a command is tried again when the forge does not answer; nobody expects an older one to be obeyed. */
const LATE_MS = 2 * 3_600_000

/** The clocks of forge and app may differ by this much. What is read twice is carried out once. */
const OVERLAP_MS = 300_000

/**
 * Carries out commands whose webhook never came: no forge sends a comment again by itself, and GitLab stops calling an
 * app that was away.
 */
export async function runMissedCommands(app: App, repo: RepoRef): Promise<void> {
  const now = await app.store.now()
  const key = keys.commentsRead(repo)
  const read = (await app.store.get<CommentsReadDocument>(key))?.value
  // Younger ones are on their way.
  const until = after(now, -HANDLING_MS)
  if (read !== undefined) {
    const since = [after(read.until, -OVERLAP_MS), after(now, -LATE_MS)].sort().at(-1)!
    const comments = (await forgeOf(app, repo).commentsSince(repo, since))
      .filter(({ writtenAt, authorIsBot }) => writtenAt <= until && !authorIsBot)
      .filter(({ body }) => readCommands(body).length > 0)
      .sort((a, b) => (a.writtenAt < b.writtenAt ? -1 : 1))
    let failed = false
    for (const { number, id, writtenAt } of comments)
      // One that cannot be carried out must not keep a later one waiting.
      await runCommand(app, repo, number, id, writtenAt).catch((error: unknown) => {
        failed = true
        app.log.warn('carrying out a command that no webhook told of', { repo: repo.id, number, error })
      })
    // The next sweep looks from the same moment.
    if (failed) return
  }
  await updateDocument<CommentsReadDocument>(app.store, key, () => ({ until }))
}
