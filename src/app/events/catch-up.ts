import * as z from 'zod'
import type { Forge, ForgeName, PullRequest, RepoInfo, RepoRef } from '../../ports/forge.ts'
import { after, type App, forgeOf, isDue } from '../app.ts'
import { syncDefaultBranchTask } from '../sync/sync-default-branch.ts'
import { recordRepository } from '../repository/record-repository.ts'
import { gitAddress } from '../sync/sync-bundles.ts'
import { StoredForgeName, StoredRepo } from '../state/document-parts.ts'
import {
  type AppTokenDocument,
  type BranchDocument,
  type InboxDocument,
  keys,
  type RepositoriesDocument,
} from '../state/documents.ts'
import { listAll, updateDocument } from '../state/update-document.ts'
import { scheduleTask, type TaskDefinition } from '../tasks/task.ts'
import { findChangedPullRequests } from './changed-pull-requests.ts'
import { listRepositories } from './forge-access.ts'
import { findMissedCommands } from './missed-commands.ts'
import { findMissedMerges } from './missed-merges.ts'
import { deliveryTask } from './process-delivery.ts'
import { detectUse, isInUse } from './repositories-in-use.ts'

/** With webhooks: a change whose webhook was lost is noticed within five minutes. */
export const CATCH_UP_MS = 240_000

/** Without webhooks. Unchanged responses are 304s, which GitHub does not count against the rate limit. */
const POLLING_MS = 20_000

/** A repository that is not in use is checked this many times less often: by default every six hours with webhooks. */
const UNUSED_FACTOR = 90

/** Pull requests that one check of such a repository reads, newest first. */
const MAX_UNUSED_PULLS = 10

function intervalMs({ settings }: App): number {
  return settings.catchUpIntervalMs ?? (settings.polling === true ? POLLING_MS : CATCH_UP_MS)
}

/** Lists a forge's repositories and keeps a catch-up task scheduled for each. Repeats itself. */
export const listRepositoriesTask: TaskDefinition<{ readonly forge: ForgeName; readonly atStart: boolean }> = {
  name: 'list-repositories',
  key: z.object({ forge: StoredForgeName, atStart: z.boolean() }),
  async run(app, { forge: name, atStart }) {
    const forge = app.forges.get(name)
    if (forge === undefined) return
    const now = await app.store.now()
    const next = after(now, intervalMs(app))
    await scheduleTask(app, listRepositoriesTask, { forge: name, atStart: false }, next)
    // A crash between storing a delivery and scheduling it leaves it without a task.
    for (const { key, value } of await listAll<InboxDocument>(app.store, keys.inboxOf(name)))
      if (value.attempts === 0 && isDue(value.notBefore, now)) await scheduleTask(app, deliveryTask, key)
    await guarded(app, `token for ${name}`, () => recordAppToken(app, forge))
    await guarded(app, `repositories on ${name}`, async () => {
      const { serves } = app.settings
      const served = (await listRepositories(app, forge)).filter((info) => serves?.(info) ?? true)
      // A task's key has only the ID, and the list has names.
      if (serves !== undefined) for (const info of served) await recordRepository(app, info)
      const ids = served.map(({ id }) => id).sort()
      const before = (await app.store.get<RepositoriesDocument>(keys.repositories(name)))?.value.ids
      const known = new Set(before)
      // The timers of a repository's clusters were dropped while it was off the list.
      if (serves !== undefined && before !== undefined)
        for (const info of served) if (!known.has(info.id)) await scheduleTask(app, syncDefaultBranchTask, info)
      await updateDocument<RepositoriesDocument>(app.store, keys.repositories(name), (current) =>
        String(current?.ids) === String(ids) && current?.rejectedSince === undefined ? undefined : { ids },
      )
      // Webhooks that were sent while the app was down are lost.
      for (const id of ids) {
        const repo = { forge: name, id }
        const due = atStart || !known.has(id) ? now : nextCatchUp(app, now, await isInUse(app, repo))
        await scheduleTask(app, catchUpTask, repo, due)
      }
    })
  },
}

/**
 * Compares one repository with the stored state and schedules a task for each change that no webhook reported. Repeats
 * itself while the app has access to the repository.
 */
export const catchUpTask: TaskDefinition<RepoRef> = {
  name: 'catch-up',
  key: StoredRepo,
  async run(app, repo) {
    const listed = (await app.store.get<RepositoriesDocument>(keys.repositories(repo.forge)))?.value.ids
    if (!app.forges.has(repo.forge) || listed?.includes(repo.id) !== true) return
    const inUse = await isInUse(app, repo)
    await scheduleTask(app, catchUpTask, repo, nextCatchUp(app, await app.store.now(), inUse))
    await guarded(app, `repository ${repo.id}`, async () => {
      const info = await forgeOf(app, repo).repository(repo)
      if (!inUse && !(await detectUse(app, info, await newestPullRequests(app, info)))) return
      await recordRepository(app, info)
      for (const find of [findChangedPullRequests, findMissedMerges, findMissedCommands, findMovedBranch])
        await guarded(app, info.fullName, () => find(app, info))
    })
  },
}

function nextCatchUp(app: App, now: string, inUse: boolean): string {
  return after(now, intervalMs(app) * (inUse ? 1 : UNUSED_FACTOR))
}

async function newestPullRequests(app: App, info: RepoInfo): Promise<readonly PullRequest[]> {
  const own = (await forgeOf(app, info).openPullRequests(info)).filter(({ fork }) => !fork)
  return own.toSorted((a, b) => b.number - a.number).slice(0, MAX_UNUSED_PULLS)
}

/** Records when the app's own token expires, for the key table. */
async function recordAppToken(app: App, forge: Forge): Promise<void> {
  const token = await forge.appToken?.()
  if (token === undefined) return
  await updateDocument<AppTokenDocument>(app.store, keys.ownToken(forge.name), (current) =>
    JSON.stringify(current?.token) === JSON.stringify(token) ? undefined : { forge: forge.name, token },
  )
}

async function findMovedBranch(app: App, info: RepoInfo): Promise<void> {
  const head = await forgeOf(app, info).branchHead(info, info.defaultBranch)
  const synced = (await app.store.get<BranchDocument>(keys.branch(info)))?.value
  if (head !== undefined && (head !== synced?.commit || gitAddress(info) !== synced.address))
    await scheduleTask(app, syncDefaultBranchTask, info)
}

/** One failed request must not hide the other changes. The next run tries again. */
async function guarded(app: App, what: string, work: () => Promise<void>): Promise<void> {
  try {
    await work()
  } catch (error) {
    app.log.warn('failed to check for missed changes', { what, error })
  }
}
