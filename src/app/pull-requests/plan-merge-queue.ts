import type { Check, RepoInfo, RepoRef } from '../../ports/forge.ts'
import { after, type App, forgeOf } from '../app.ts'
import { keys, RETENTION_MS, type MergeQueueDocument } from '../state/documents.ts'
import { checkOf, planHead, withBundles } from './plan-pull-request.ts'
import { schedulePublish } from '../publish/publish.ts'

/**
 * Checks a commit that a merge queue made, as a pull is checked: pulls that are right by themselves may not be so together.
 * The queue waits for it, and takes out what fails.
 */
export async function planMergeQueueCommit(
  app: App,
  repo: RepoRef,
  { branch, commit }: { readonly branch: string; readonly commit: string },
): Promise<void> {
  const key = keys.queued(repo, commit)
  if ((await app.store.get(key)) === undefined) {
    const info = await forgeOf(app, repo).repository(repo)
    if (branch !== info.defaultBranch) return
    const document: MergeQueueDocument = { check: await queuedCheck(app, info, commit) }
    await app.store.put(key, document, undefined, { expiresAt: after(await app.store.now(), RETENTION_MS) })
  }
  return schedulePublish(app, { repo, kind: 'queued', commit })
}

/** Checks such a commit once more, if it is one. @param asked - See {@link Check}. */
export async function replanMergeQueueCommit(app: App, repo: RepoRef, commit: string, asked: string): Promise<void> {
  const stored = await app.store.get<MergeQueueDocument>(keys.queued(repo, commit))
  if (stored === undefined) return
  const info = await forgeOf(app, repo).repository(repo)
  const document: MergeQueueDocument = { check: { ...(await queuedCheck(app, info, commit)), asked } }
  await app.store.put(stored.key, document, stored.version, { expiresAt: after(await app.store.now(), RETENTION_MS) })
  return schedulePublish(app, { repo, kind: 'queued', commit })
}

async function queuedCheck(app: App, info: RepoInfo, commit: string): Promise<Check> {
  const { defaultBranch } = info
  const head = { head: commit, baseBranch: defaultBranch, fork: false }
  const planned = await planHead(app, info, head)
  // Nothing can be committed here, and a pull from a fork never brings its bundle: that is no reason to stop the queue.
  const check = checkOf(head, withBundles(planned))
  const seen = `This is \`${defaultBranch}\` as the merge queue would leave it, with the pulls that are ahead.`
  if (check.state !== 'success') {
    const remedy = `Where a pull has no such problem by itself, merge \`${defaultBranch}\` into its branch once those are merged, and correct it there.`
    return { ...check, summary: `${seen} ${remedy}\n\n${check.summary}` }
  }
  const stale = planned.clusters.flatMap((entry) =>
    entry.kind === 'planned' && entry.missing.length > 0 ? [entry.cluster] : [],
  )
  const later = [
    'A plan that does more than the one that was reviewed waits for a person after the merge.',
    ...(stale.length === 0 ? [] : [`The bundle of ${stale.join(', ')} has to be rendered again then.`]),
  ]
  return { ...check, summary: [seen, ...later].join(' ') }
}
