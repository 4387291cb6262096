import type { Instant } from '../../core/model/facts.ts'
import { Problem } from '../../core/model/problem.ts'
import type { ForgeEvent, RepoRef } from '../../ports/forge.ts'
import { after, type App } from '../app.ts'
import { syncDefaultBranch } from '../jobs/sync-default-branch.ts'
import { listAll } from '../state/update-document.ts'
import { type DeliveryDocument, type InboxDocument, keys, type PullRequestDocument } from '../state/documents.ts'
import { syncPullRequest } from '../pull-requests/sync-pull-request.ts'
import { planMergeQueueCommit, replanMergeQueueCommit } from '../pull-requests/plan-merge-queue.ts'
import { runCommand } from './run-command.ts'

/** Attempts per delivery, with backoff from 30 seconds to 30 minutes: about two hours in total. */
const ATTEMPTS = 8
const FIRST_WAIT_MS = 30_000
const LONGEST_WAIT_MS = 1_800_000

/** How long a processed delivery is stored. Users can redeliver for three days on GitHub and seven on GitLab. */
const DELIVERY_RETENTION_MS = 8 * 24 * 3_600_000

/** Processes a stored webhook. Idempotent: the payload only says what to read from the forge. */
export async function processDelivery(app: App, key: string): Promise<void> {
  const stored = await app.store.get<InboxDocument>(key)
  if (!stored) return
  const { event, attempts, receivedAt } = stored.value
  const now = await app.store.now()
  let outcome: DeliveryDocument['outcome'] = 'processed'
  try {
    await handleEvent(app, event, receivedAt)
  } catch (error) {
    const final = attempts + 1 >= ATTEMPTS || (error instanceof Problem && error.retry === 'never')
    app.log[final ? 'error' : 'warn']('failed to process a delivery', {
      delivery: event.delivery,
      kind: event.kind,
      error,
    })
    if (!final) {
      const waitMs = Math.min(LONGEST_WAIT_MS, FIRST_WAIT_MS * 2 ** attempts)
      const retry: InboxDocument = { ...stored.value, attempts: attempts + 1, notBefore: after(now, waitMs) }
      await app.store.put(key, retry, stored.version)
      return
    }
    outcome = 'given-up'
  }
  const done: DeliveryDocument = { processedAt: now, outcome }
  await app.store.put(keys.delivery(event.repo.forge, event.delivery), done, undefined, {
    expiresAt: after(now, DELIVERY_RETENTION_MS),
  })
  await app.store.delete(key, stored.version)
}

/**
 * GitHub shows a re-requested check as pending until it is written again, even with the same result. For a fork or a
 * merge queue commit, the event names only the commit.
 */
async function rerunCheck(
  app: App,
  { repo, commit, delivery, ...event }: Extract<ForgeEvent, { kind: 'check-rerequested' }>,
): Promise<void> {
  const number = event.number ?? (await findPullRequestByHead(app, repo, commit))
  if (number === undefined) return replanMergeQueueCommit(app, repo, commit, delivery)
  return syncPullRequest(app, repo, number, { force: true, rerunId: delivery })
}

async function findPullRequestByHead(app: App, repo: RepoRef, commit: string): Promise<number | undefined> {
  const pulls = await listAll<PullRequestDocument>(app.store, keys.pulls(repo))
  return pulls.find(({ value }) => value.state === 'open' && value.head === commit)?.value.number
}

async function handleEvent(app: App, event: ForgeEvent, receivedAt: Instant): Promise<void> {
  switch (event.kind) {
    case 'ping':
      return
    case 'pull-changed':
      return syncPullRequest(app, event.repo, event.number)
    case 'comment-added':
      return runCommand(app, event.repo, event.number, event.commentId, receivedAt)
    case 'branch-pushed':
      return syncDefaultBranch(app, event.repo)
    case 'check-rerequested':
      return rerunCheck(app, event)
    case 'merge-queued':
      return planMergeQueueCommit(app, event.repo, event)
    default:
      return event satisfies never
  }
}
