import type { Forge, RepoInfo } from '../../ports/forge.ts'
import { after, type App, forgeOf, isDue } from '../app.ts'
import { updateDocument, listAll } from '../state/update-document.ts'
import { syncDefaultBranch } from '../jobs/sync-default-branch.ts'
import {
  type BranchDocument,
  type ClusterDocument,
  type InboxDocument,
  type JobDocument,
  keys,
  type AppTokenDocument,
  type PullRequestDocument,
  type TimestampDocument,
} from '../state/documents.ts'
import { syncBundles } from '../repository/sync-bundles.ts'
import { syncPullRequest } from '../pull-requests/sync-pull-request.ts'
import { runMissedCommands } from './missed-commands.ts'
import { syncMissedMerges } from './missed-merges.ts'
import { planMergeQueueCommit } from '../pull-requests/plan-merge-queue.ts'
import { processDelivery } from './process-delivery.ts'
import { publishAll, schedulePublish } from '../publish/publish.ts'
import { startScheduledRotations } from '../rotation/schedule.ts'
import { reconcileRotations } from '../rotation/deploy-key.ts'
import { reconcileCredentialRotations } from '../rotation/credential.ts'
import { reconcileIdentityRotations } from '../rotation/age-key.ts'
import { reconcileCluster } from '../jobs/reconcile-cluster.ts'

/** How often the forges are polled for lost webhooks, so that a change is noticed within five minutes. */
export const FORGE_SWEEP_MS = 240_000

/** A job that ended longer ago is not published again. */
const REPUBLISH_MS = 3_600_000

/**
 * Completes work that a crash interrupted and finds changes whose webhook was lost. Every part reconciles from the
 * current state, so repeated or concurrent sweeps are harmless.
 * @param options.forges - Poll the forges now, even if that is not due.
 * @param options.replan - Plan queued and waiting jobs again. Set at startup, because the release may have changed.
 */
export async function sweep(
  app: App,
  options: { readonly forges?: boolean; readonly replan?: boolean } = {},
): Promise<void> {
  const now = await app.store.now()
  for (const { key, value } of await listAll<InboxDocument>(app.store, 'inbox/')) {
    if (isDue(value.notBefore, now)) await guarded(app, 'delivery', () => processDelivery(app, key))
  }
  for (const { value } of await listAll<ClusterDocument>(app.store, 'cluster/')) {
    await guarded(app, 'cluster', async () => {
      await reconcileCluster(app, value.repo, value.cluster, { unlessDecided: options.replan !== true })
      await republishJob(app, value, now)
    })
  }
  await guarded(app, 'rotations', () => reconcileRotations(app))
  await guarded(app, 'identity rotations', () => reconcileIdentityRotations(app))
  await guarded(app, 'credential rotations', () => reconcileCredentialRotations(app))
  if (await forgesAreDue(app, now, options.forges ?? false)) {
    for (const forge of app.forges.values()) {
      await guarded(app, `token for ${forge.name}`, () => recordAppToken(app, forge))
      await guarded(app, forge.name, async () => {
        for (const info of await forge.repositories())
          await guarded(app, info.fullName, () => sweepRepository(app, info))
      })
    }
  }
  await publishAll(app)
}

/**
 * Republishes jobs whose report depends on when a runner was last seen: queued ones, and running ones whose runner is
 * offline. Also recently ended ones, in case a crash prevented publishing.
 */
async function republishJob(app: App, { repo, cluster, job: id }: ClusterDocument, now: string): Promise<void> {
  const document = id === undefined ? undefined : (await app.store.get<JobDocument>(keys.job(id)))?.value
  if (!document) return
  const offline = document.job.state === 'running' && document.job.leaseUntil <= now
  if (document.job.state !== 'queued' && !offline && after(document.since, REPUBLISH_MS) < now) return
  await schedulePublish(app, { repo, kind: 'deployment', cluster })
  const { pull } = document.job.order
  if (pull !== undefined) await schedulePublish(app, { repo, kind: 'run', number: pull })
}

async function forgesAreDue(app: App, now: string, always: boolean): Promise<boolean> {
  const { changed } = await updateDocument<TimestampDocument>(app.store, 'sweep/forges', (last) =>
    always || !last || isDue(after(last.at, FORGE_SWEEP_MS), now, FORGE_SWEEP_MS) ? { at: now } : undefined,
  )
  return changed
}

/** Records when the app's own token expires, for the key table. */
async function recordAppToken(app: App, forge: Forge): Promise<void> {
  const token = await forge.appToken?.()
  if (token === undefined) return
  await updateDocument<AppTokenDocument>(app.store, keys.ownToken(forge.name), (current) =>
    JSON.stringify(current?.token) === JSON.stringify(token) ? undefined : { forge: forge.name, token },
  )
}

async function sweepRepository(app: App, info: RepoInfo): Promise<void> {
  const forge = forgeOf(app, info)
  // Anyone can open a pull request, so a failure on one must not block syncing the branch.
  const sync = (number: number): Promise<void> =>
    guarded(app, `${info.fullName}#${number}`, () => syncPullRequest(app, info, number))
  const open = await forge.openPullRequests(info)
  const known = new Map(
    (await listAll<PullRequestDocument>(app.store, keys.pulls(info))).map(({ value }) => [value.number, value]),
  )
  for (const pull of open) {
    const document = known.get(pull.number)
    if (document?.head !== pull.head || document.state !== 'open') await sync(pull.number)
  }
  const stillOpen = new Set(open.map(({ number }) => number))
  for (const document of known.values()) {
    if (document.state === 'open' && !stillOpen.has(document.number)) await sync(document.number)
  }
  // Only open pull requests can be in the merge queue.
  if (open.length > 0) await guarded(app, `merge queue of ${info.fullName}`, () => sweepMergeQueue(app, info))
  await guarded(app, `merges of ${info.fullName}`, () => syncMissedMerges(app, info))
  await guarded(app, `commands of ${info.fullName}`, () => runMissedCommands(app, info))
  const head = await forge.branchHead(info, info.defaultBranch)
  const synced = (await app.store.get<BranchDocument>(keys.branch(info)))?.value
  if (head === undefined) return
  await guarded(app, `branch of ${info.fullName}`, () =>
    head === synced?.commit ? syncBundles(app, info, head) : syncDefaultBranch(app, info),
  )
  await startScheduledRotations(app, info, head)
}

async function sweepMergeQueue(app: App, info: RepoInfo): Promise<void> {
  const branch = info.defaultBranch
  for (const commit of (await forgeOf(app, info).mergeQueue?.(info, branch)) ?? [])
    await guarded(app, `${commit} in the merge queue`, () => planMergeQueueCommit(app, info, { branch, commit }))
}

/** A failure in one repository, pull request or cluster must not block the others. */
async function guarded(app: App, what: string, work: () => Promise<void>): Promise<void> {
  // The next start does the remaining work.
  if (app.stopping.aborted) return
  try {
    await work()
  } catch (error) {
    app.log.warn('sweep failed', { what, error })
  }
}
