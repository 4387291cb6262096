import { digest } from '../../core/base/canonical.ts'
import type { Instant } from '../../core/base/instant.ts'
import type { Job } from '../../core/model/job.ts'
import { Problem } from '../../core/base/problem.ts'
import { offlineSince } from '../../core/report/offline-runner.ts'
import type { DeploymentState, RepoRef } from '../../ports/forge.ts'
import { after, type App, forgeOf, isDue } from '../app.ts'
import { type CommentRef, isRecorded, type ListingComment, publishComment } from '../approvals/listed-changes.ts'
import { assertNotWithdrawn } from '../approvals/withdrawn-deletions.ts'
import { listAll, updateDocument } from '../state/update-document.ts'
import {
  type ClusterDocument,
  type JobDocument,
  keys,
  RETENTION_MS,
  type OpenPullRequestDocument,
  type PullRequestDocument,
  type MergeQueueDocument,
  type ReplyDocument,
  type ShownDocument,
  Subject,
} from '../state/documents.ts'
import { clustersOf, planWithRollouts, rolloutOutputs } from './rollout.ts'
import { runComment } from './run-comment.ts'
import { recordJobState } from '../state/cluster-counts.ts'
import { rolloutStatus } from '../status/rollouts.ts'
import type { ClusterKey } from '../tasks/cluster-tasks.ts'
import { scheduleTask, type TaskDefinition } from '../tasks/task.ts'

/**
 * Attempts per subject, with backoff from 10 seconds to 30 minutes: about three hours in total. A plan is retried for as
 * long as its pull request is stored, because an outdated check allows or blocks a merge.
 */
const ATTEMPTS = 12
const FIRST_WAIT_MS = 10_000
const LONGEST_WAIT_MS = 1_800_000

/** A permanently rejected update is dropped. A later change may succeed, but it waits this long. */
const REJECTED_WAIT_MS = 300_000

/** Minimum interval between writes of one subject, as GitHub asks of requests that create content. */
export const PUBLISH_INTERVAL_MS = 1_000

/**
 * A run's progress is published after a tenth of the time that it has run, within these bounds: about 90 edits in its
 * first hour. GitHub allows 500 requests an hour that create content.
 */
const MIN_PROGRESS_DELAY_MS = 3_000
const MAX_PROGRESS_DELAY_MS = 60_000

function path(subject: Subject): string {
  return `${keys.repoPath(subject.repo)}/${subject.kind}/${nameOf(subject)}`
}

function nameOf(subject: Subject): string | number {
  switch (subject.kind) {
    case 'plan':
    case 'run':
      return subject.number
    case 'reply':
      return `${subject.number}/${subject.id}`
    case 'deployment':
      return subject.cluster
    case 'resolved':
      return subject.job
    case 'queued':
      return subject.commit
    case 'rollout':
      return `${subject.cluster}/${subject.commit}`
    default:
      return subject satisfies never
  }
}

const shownKey = (subject: Subject): string => `shown/${path(subject)}`

/** Publishes a subject's stored state soon. Changes in quick succession are published together. */
export async function schedulePublish(app: App, subject: Subject): Promise<void> {
  const shown = (await app.store.get<ShownDocument>(shownKey(subject)))?.value
  await scheduleTask(app, publishTask, subject, heldUntil(shown, await app.store.now()))
}

/**
 * Posts a failing check again if the head pipeline has changed, because a pipeline without it lets the merge through.
 * This costs a request, so a passing check, whose absence changes nothing, is left to the pipeline's webhook.
 */
export async function republishFailingCheck(app: App, repo: RepoRef, number: number): Promise<void> {
  const pull = (await app.store.get<PullRequestDocument>(keys.pull(repo, number)))?.value
  if (pull && pull.check.state !== 'success') await schedulePublish(app, { repo, kind: 'plan', number })
}

/** Updates the plan comments that say whether this cluster is already failing. */
export async function republishOpenPlans(app: App, { repo, cluster }: ClusterKey): Promise<void> {
  for (const { value: open } of await listAll<OpenPullRequestDocument>(app.store, keys.openPulls(repo))) {
    const pull = (await app.store.get<PullRequestDocument>(keys.pull(repo, open.number)))?.value
    if (pull && clustersOf(pull).includes(cluster))
      await schedulePublish(app, { repo, kind: 'plan', number: pull.number })
  }
}

/** Publishes the progress of a run that started at the given time. */
export async function scheduleProgress(app: App, subject: Subject, startedAt: Instant): Promise<void> {
  const now = await app.store.now()
  const tenthMs = Math.round((Date.parse(now) - Date.parse(startedAt)) / 10)
  const delayMs = Math.min(MAX_PROGRESS_DELAY_MS, Math.max(MIN_PROGRESS_DELAY_MS, tenthMs))
  await scheduleTask(app, publishTask, subject, after(now, delayMs))
}

/**
 * Writes a subject's stored state to the forge. It keeps its own backoff, because every change schedules it again and
 * would use up the scheduler's attempts within seconds of an outage.
 */
export const publishTask: TaskDefinition<Subject> = {
  name: 'publish',
  key: Subject,
  async run(app, subject) {
    if (subject.kind === 'deployment') await recordJobState(app, subject.repo, subject.cluster)
    const shown = (await app.store.get<ShownDocument>(shownKey(subject)))?.value
    const now = await app.store.now()
    const held = heldUntil(shown, now)
    if (held !== undefined) return scheduleTask(app, publishTask, subject, held)
    const save = (next: ShownDocument) =>
      updateDocument(app.store, shownKey(subject), () => next, { expiresAt: after(now, RETENTION_MS) })
    const [parts, failed] = [{ ...shown?.parts }, { ...shown?.failed }]
    const before = digest([parts, failed])
    try {
      if (subject.kind === 'rollout') await writeRollout(app, subject, parts, failed)
      else await writeChangedParts(app, subject, parts, () => save({ ...shown, parts }))
      if (shown?.trouble || digest([parts, failed]) !== before)
        await save({ parts, at: await app.store.now(), ...(Object.keys(failed).length > 0 && { failed }) })
    } catch (error) {
      const trouble = await retryLater(app, subject, error, shown?.trouble)
      await save({ ...shown, parts, trouble })
    }
  },
}

type Backoff = NonNullable<ShownDocument['trouble']>

/** Logs a failed write, and schedules the next attempt unless it was the last. */
async function retryLater(app: App, subject: Subject, error: unknown, before: Backoff | undefined): Promise<Backoff> {
  const backoff = backoffAfter(subject, error, before?.attempts ?? 0, await app.store.now())
  const remedy = error instanceof Problem ? error.remedy : undefined
  app.log[backoff.attempts === 0 ? 'error' : 'warn']('failed to publish', { subject: path(subject), error, remedy })
  if (backoff.attempts > 0) await scheduleTask(app, publishTask, subject, backoff.notBefore)
  return backoff
}

/** Calls `write` unless this value is what was last published for the part. */
async function writeIfChanged(
  parts: Record<string, string>,
  part: string,
  value: unknown,
  write: () => Promise<unknown>,
): Promise<void> {
  const hash = digest(value)
  if (parts[part] === hash) return
  // A write that fails may still have had its effect.
  parts[part] = ''
  await write()
  parts[part] = hash
}

/**
 * Writes a rollout's changed outputs. A forge can refuse one of them for good, as GitLab does a status on a protected
 * branch, so a failure neither stops nor delays the others.
 */
async function writeRollout(
  app: App,
  subject: Extract<Subject, { readonly kind: 'rollout' }>,
  parts: Record<string, string>,
  failed: Record<string, Backoff & { readonly remedy?: string | undefined }>,
): Promise<void> {
  const { repo, cluster, commit } = subject
  const rollout = await rolloutStatus(app, repo, cluster, commit)
  if (rollout === undefined) return
  if (rollout.pull !== undefined) await schedulePublish(app, { repo, kind: 'plan', number: rollout.pull })
  const remedies = (): readonly string[] => [...new Set(Object.values(failed).flatMap(({ remedy }) => remedy ?? []))]
  const reported = remedies()
  for (const { part, value, write } of rolloutOutputs(app, repo, rollout, Object.keys(parts), reported)) {
    const last = failed[part]
    if (last !== undefined && !isDue(last.notBefore, await app.store.now())) {
      await scheduleTask(app, publishTask, subject, last.notBefore)
      continue
    }
    try {
      await writeIfChanged(parts, part, value, write)
      delete failed[part]
    } catch (error) {
      const remedy = error instanceof Problem && error.code === 'forge.forbidden' ? error.remedy : undefined
      failed[part] = { ...(await retryLater(app, subject, error, last)), remedy }
    }
  }
  // The other outputs report a refusal, or stop reporting it.
  if (digest(remedies()) !== digest(reported)) await scheduleTask(app, publishTask, subject)
}

/** The end of the backoff or of the minimum interval, unless it has passed. */
function heldUntil(shown: ShownDocument | undefined, now: Instant): Instant | undefined {
  const until = shown?.trouble?.notBefore ?? (shown?.at === undefined ? now : after(shown.at, PUBLISH_INTERVAL_MS))
  return isDue(until, now) ? undefined : until
}

/** The retry state after a failure: the number of attempts (0 means given up) and the time of the next one. */
function backoffAfter({ kind }: Subject, error: unknown, before: number, now: string): Backoff {
  const attempts = before + 1
  if (error instanceof Problem && error.retry === 'never')
    return { attempts: 0, notBefore: after(now, REJECTED_WAIT_MS) }
  return {
    attempts: attempts >= ATTEMPTS && kind !== 'plan' ? 0 : attempts,
    notBefore: after(now, Math.min(LONGEST_WAIT_MS, FIRST_WAIT_MS * 2 ** before)),
  }
}

/** Writes the parts that changed since they were last published, and updates their digests in `parts`. */
async function writeChangedParts(
  app: App,
  subject: Exclude<Subject, { readonly kind: 'rollout' }>,
  parts: Record<string, string>,
  saveParts: () => Promise<unknown>,
): Promise<void> {
  const forge = forgeOf(app, subject.repo)
  const once = (part: string, value: unknown, write: () => Promise<unknown>): Promise<void> =>
    writeIfChanged(parts, part, value, write)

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
    return
  }
  if (subject.kind === 'resolved') {
    const failed = (await app.store.get<JobDocument>(keys.job(subject.job)))?.value.job.order
    if (failed === undefined) return
    await once('deployment', failed.commit, async () => {
      const { defaultBranch: branch } = await forge.repository(subject.repo)
      const deployment = { environment: `slipway/${failed.cluster}`, commit: failed.commit, branch }
      await forge.deployment(subject.repo, { ...deployment, state: 'inactive', description: 'resolved by a later run' })
    })
    return
  }
  if (subject.kind === 'reply') {
    const { repo, number, id } = subject
    const reply = (await app.store.get<ReplyDocument>(keys.reply(repo, number, id)))?.value
    if (reply) await once('reply', reply, () => publishComment(app, { repo, number, topic: `reply-${id}` }, reply))
    return
  }
  if (subject.kind === 'queued') {
    const queued = (await app.store.get<MergeQueueDocument>(keys.queued(subject.repo, subject.commit)))?.value
    if (queued) await once('check', queued.check, () => forge.upsertCheck(subject.repo, undefined, queued.check))
    return
  }
  const pull = (await app.store.get<PullRequestDocument>(keys.pull(subject.repo, subject.number)))?.value
  if (!pull) return
  const { repo, number, kind: topic } = subject
  const comment = topic === 'run' ? await runComment(app, pull, forge.commentLimit) : await planComment(app, pull)
  if (comment !== undefined) {
    const ref: CommentRef = { repo, number, topic }
    // A user has edited the comment, or an earlier release wrote it.
    if (!(await isRecorded(app, ref, comment.changes))) parts[topic] = ''
    await once(topic, comment.markdown, () => publishComment(app, ref, comment))
  }
  // Checks belong to open pull requests. After the merge, deployments report progress.
  if (topic === 'run' || pull.state !== 'open') return
  const { check, deletions } = pull
  const passesDeletions = check.state === 'success' && deletions !== undefined
  // The approvals have just changed, and the check is computed again.
  if (passesDeletions && !deletions.approved) return
  const inPipeline = (pipeline: string | undefined): unknown => (pipeline === undefined ? check : { check, pipeline })
  let created: unknown
  await once('check', inPipeline(await forge.headPipeline?.(repo, number)), async () => {
    if (passesDeletions) {
      await assertNotWithdrawn(app, pull)
      // After a crash, the earlier failing check must not be taken to be still shown.
      await saveParts()
    }
    created = await forge.upsertCheck(repo, number, check)
  })
  // Otherwise the check's own pipeline would be taken for a new one that lacks the check.
  if (typeof created === 'string') parts['check'] = digest(inPipeline(created))
}

async function planComment(app: App, pull: PullRequestDocument): Promise<ListingComment | undefined> {
  const markdown = await planWithRollouts(app, pull)
  return markdown === undefined ? undefined : { markdown, changes: pull.deletions?.losses ?? [] }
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
