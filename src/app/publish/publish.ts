import { digest } from '../../core/canonical.ts'
import type { Job } from '../../core/model/job.ts'
import { Problem } from '../../core/model/problem.ts'
import { offlineSince } from '../../core/report/offline-runner.ts'
import type { DeploymentState } from '../../ports/forge.ts'
import { after, type App, forgeOf, isDue } from '../app.ts'
import { updateDocument, listAll } from '../state/update-document.ts'
import {
  type ClusterDocument,
  type DirtyDocument,
  type JobDocument,
  keys,
  RETENTION_MS,
  type PullRequestDocument,
  type MergeQueueDocument,
  type ShownDocument,
  type Subject,
} from '../state/documents.ts'
import { runComment } from './run-comment.ts'

/** Attempts per subject, with backoff from 10 seconds to 30 minutes: about three hours in total. */
const ATTEMPTS = 12
const FIRST_WAIT_MS = 10_000
const LONGEST_WAIT_MS = 1_800_000

/** A permanently rejected update is dropped. A later change may succeed, but it waits this long. */
const REJECTED_WAIT_MS = 300_000

/** Minimum interval between edits of a comment. Forges allow about 80 content writes a minute per installation. */
export const PUBLISH_INTERVAL_MS = 3_000

/** Lease of a writer: enough for several API requests with retries. */
const WRITER_MS = 60_000

/** Bounds one writer, so that a busy run cannot keep a request's background work alive forever. The sweep continues. */
const ROUNDS = 200

const path = (subject: Subject): string => {
  const { kind } = subject
  const name = kind === 'deployment' ? subject.cluster : kind === 'queued' ? subject.commit : subject.number
  return `${keys.repoPath(subject.repo)}/${kind}/${name}`
}

/** Marks a subject as changed and publishes it soon. The mark survives a crash, and the sweep finds it. */
export async function schedulePublish(app: App, subject: Subject): Promise<void> {
  await updateDocument<DirtyDocument>(app.store, `dirty/${path(subject)}`, () => ({ subject }))
  app.defer('publish', () => publish(app, subject))
}

/** Publishes every changed subject. Called by the sweep. */
export async function publishAll(app: App): Promise<void> {
  for (const { value } of await listAll<DirtyDocument>(app.store, 'dirty/')) {
    if (app.stopping.aborted) return
    try {
      // A subject that changes constantly must not starve the others.
      await publish(app, value.subject, { rounds: 1 })
    } catch (error) {
      app.log.warn('failed to publish', { subject: path(value.subject), error })
    }
  }
}

/**
 * Publishes a subject's stored state to the forge. One writer runs at a time, a few seconds apart, and repeats if the
 * subject changed meanwhile, so the final state is always published. The sweep retries failures with backoff and
 * eventually gives up.
 */
export async function publish(
  app: App,
  subject: Subject,
  { rounds = ROUNDS }: { readonly rounds?: number } = {},
): Promise<void> {
  const dirtyKey = `dirty/${path(subject)}`
  const shownKey = `shown/${path(subject)}`
  const writer = app.random.id()
  const holdsLock = (shown: ShownDocument | undefined): boolean => shown?.writer?.id === writer

  for (let round = 0; round < rounds; round += 1) {
    if (app.stopping.aborted || (await app.store.get(dirtyKey)) === undefined) return
    const now = await app.store.now()
    const locked = await updateDocument<ShownDocument>(app.store, shownKey, (shown) =>
      (shown?.writer && !holdsLock(shown) && !isDue(shown.writer.until, now)) ||
      (shown?.trouble && !isDue(shown.trouble.notBefore, now))
        ? undefined
        : { parts: {}, ...shown, writer: { id: writer, until: after(now, WRITER_MS) } },
    )
    if (!locked.changed) return
    try {
      const shown = locked.document!.value
      const waitMs = shown.at === undefined ? 0 : Date.parse(shown.at) + PUBLISH_INTERVAL_MS - Date.parse(now)
      if (waitMs > 0) await app.clock.sleep(Math.min(waitMs, PUBLISH_INTERVAL_MS), app.stopping)
      const dirty = app.stopping.aborted ? undefined : await app.store.get<DirtyDocument>(dirtyKey)
      if (dirty) {
        const parts = await writeChangedParts(app, subject, shown.parts).catch(async (error: unknown) => {
          const backoff = backoffAfter(error, shown.trouble?.attempts ?? 0, await app.store.now())
          const saved = await updateDocument<ShownDocument>(app.store, shownKey, (current) =>
            current && holdsLock(current) ? { ...current, trouble: backoff } : undefined,
          )
          if (saved.changed && backoff.attempts === 0) await app.store.delete(dirtyKey, dirty.version)
          throw error
        })
        const at = await app.store.now()
        const saved = await updateDocument<ShownDocument>(app.store, shownKey, (current) => {
          if (!current || !holdsLock(current)) return undefined
          const { trouble: _, ...rest } = current
          return { ...rest, parts, at }
        })
        if (saved.changed) await app.store.delete(dirtyKey, dirty.version)
      }
    } finally {
      await updateDocument<ShownDocument>(
        app.store,
        shownKey,
        (current) => {
          if (!current || !holdsLock(current)) return undefined
          const { writer: _, ...rest } = current
          return rest
        },
        { expiresAt: after(now, RETENTION_MS) },
      )
    }
  }
}

/** The retry state after a failure: the number of attempts (0 means given up) and the time of the next one. */
function backoffAfter(error: unknown, before: number, now: string): NonNullable<ShownDocument['trouble']> {
  const attempts = before + 1
  if (error instanceof Problem && error.retry === 'never')
    return { attempts: 0, notBefore: after(now, REJECTED_WAIT_MS) }
  return {
    attempts: attempts >= ATTEMPTS ? 0 : attempts,
    notBefore: after(now, Math.min(LONGEST_WAIT_MS, FIRST_WAIT_MS * 2 ** before)),
  }
}

/** Writes the parts that changed since they were last published, and returns the new digests. */
async function writeChangedParts(
  app: App,
  subject: Subject,
  before: Readonly<Record<string, string>>,
): Promise<Readonly<Record<string, string>>> {
  const forge = forgeOf(app, subject.repo)
  const parts: Record<string, string> = { ...before }
  const once = async (part: string, value: unknown, write: () => Promise<unknown>): Promise<void> => {
    const hash = digest(value)
    if (parts[part] === hash) return
    await write()
    parts[part] = hash
  }

  if (subject.kind === 'deployment') {
    const { repo, cluster } = subject
    const job = (await app.store.get<ClusterDocument>(keys.cluster(repo, cluster)))?.value.job ?? ''
    const state = await deploymentOf(app, cluster, job)
    if (state) {
      await once('deployment', state, async () => {
        const { defaultBranch: branch } = await forge.repository(repo)
        const { pending = '' } = parts
        // The previous job may have ended and been replaced since it was last published.
        const past = pending === job ? undefined : await deploymentOf(app, cluster, pending)
        if (past && past.commit !== state.commit) await forge.deployment(repo, { ...past, branch })
        await forge.deployment(repo, { ...state, branch })
      })
      parts['pending'] = state.state === 'queued' || state.state === 'in-progress' ? job : ''
    }
    return parts
  }
  if (subject.kind === 'queued') {
    const queued = (await app.store.get<MergeQueueDocument>(keys.queued(subject.repo, subject.commit)))?.value
    if (queued) await once('check', queued.check, () => forge.upsertCheck(subject.repo, undefined, queued.check))
    return parts
  }
  const pull = (await app.store.get<PullRequestDocument>(keys.pull(subject.repo, subject.number)))?.value
  if (!pull) return parts
  if (subject.kind === 'run') {
    const markdown = await runComment(app, pull, forge.commentLimit)
    if (markdown !== undefined) {
      await once('run', markdown, () => forge.upsertComment(subject.repo, subject.number, 'run', markdown))
    }
    return parts
  }
  const { comment, check } = pull
  if (comment !== undefined) {
    await once('plan', comment, () => forge.upsertComment(subject.repo, subject.number, 'plan', comment))
  }
  // Checks belong to open pull requests. After the merge, deployments report progress.
  if (pull.state === 'open') await once('check', check, () => forge.upsertCheck(subject.repo, subject.number, check))
  return parts
}

const DEPLOYMENT: { readonly [S in Job['state']]: DeploymentState } = {
  waiting: 'queued',
  queued: 'queued',
  running: 'in-progress',
  stopped: 'failure',
  succeeded: 'success',
  cancelled: 'inactive',
  superseded: 'inactive',
}

async function deploymentOf(app: App, cluster: string, id: string) {
  const job = id === '' ? undefined : (await app.store.get<JobDocument>(keys.job(id)))?.value.job
  if (!job) return undefined
  return {
    environment: `slipway/${cluster}`,
    commit: job.order.commit,
    state: DEPLOYMENT[job.state],
    description: describe(job, Date.parse(await app.store.now())),
  }
}

/** Forges truncate deployment descriptions at 140 characters. */
function describe(job: Job, now: number): string {
  switch (job.state) {
    case 'waiting':
      return job.why.what.slice(0, 140)
    case 'stopped':
      return job.problem.what.slice(0, 140)
    case 'running':
      return offlineSince(job, now) === undefined
        ? `running on ${job.runner}`
        : `running, but runner ${job.runner} is offline`
    case 'queued':
    case 'succeeded':
    case 'superseded':
      return job.state
    case 'cancelled':
      return `cancelled by ${job.by}`.slice(0, 140)
    default:
      return job satisfies never
  }
}
