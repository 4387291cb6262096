import * as z from 'zod'
import { readCommands } from '../../core/policy/comment-command.ts'
import type { RepoRef } from '../../ports/forge.ts'
import { after, type App, forgeOf } from '../app.ts'
import { syncPullRequest } from '../sync/sync-pull-request.ts'
import { StoredRepo } from '../state/document-parts.ts'
import { type CommandDocument, keys } from '../state/documents.ts'
import { scheduleTask, type TaskDefinition } from '../tasks/task.ts'
import { advanceCursor, readCursor } from './cursor.ts'
import { HANDLING_MS } from './receive-webhook.ts'
import { abandonCommand, runCommand } from './run-command.ts'

/** Matches the retry period of a task. No user expects an older command to run. */
const MAX_COMMAND_AGE_MS = 2 * 3_600_000

/** Commands that are found together start this far apart, in the order in which they were written. */
const SPACING_MS = 1_000

const CommandKey = z.object({ repo: StoredRepo, number: z.int(), id: z.string(), writtenAt: z.string() })

export const missedCommandTask: TaskDefinition<z.infer<typeof CommandKey>> = {
  name: 'run-missed-command',
  key: CommandKey,
  async run(app, { repo, number, id, writtenAt }) {
    // The push or merge that the command refers to was probably missed too.
    await syncPullRequest(app, repo, number)
    await runCommand(app, repo, number, id, writtenAt)
  },
  giveUp: (app, { repo, number, id }) => abandonCommand(app, repo, number, id),
}

/**
 * Finds comment commands whose webhook never arrived. Neither forge redelivers automatically, and GitLab disables a
 * webhook that keeps failing.
 */
export async function findMissedCommands(app: App, repo: RepoRef): Promise<void> {
  const now = await app.store.now()
  const polling = app.settings.polling === true
  // Newer comments may still be delivered by webhook.
  const until = polling ? now : after(now, -HANDLING_MS)
  const cursor = await readCursor(app, keys.commentsRead(repo))
  if (cursor !== undefined) {
    const since = [cursor, after(now, -MAX_COMMAND_AGE_MS)].sort().at(-1)!
    const comments = (await forgeOf(app, repo).commentsSince(repo, since))
      .filter(({ writtenAt, authorIsBot }) => (polling || writtenAt <= until) && !authorIsBot)
      .filter(({ body }) => readCommands(body).length > 0)
      .sort((a, b) => (a.writtenAt < b.writtenAt ? -1 : 1))
    let notBefore = now
    for (const { number, id, writtenAt } of comments) {
      const known = (await app.store.get<CommandDocument>(keys.command(repo, number, id)))?.value
      if (known && known.begun === undefined) continue
      await scheduleTask(app, missedCommandTask, { repo, number, id, writtenAt }, notBefore)
      notBefore = after(notBefore, SPACING_MS)
    }
  }
  await advanceCursor(app, keys.commentsRead(repo), until)
}
