import type { Instant } from '../../core/model/facts.ts'
import type { ProblemFields } from '../../core/model/problem.ts'
import type { Cause } from '../../core/rotation/deploy-key.ts'
import type { RepoRef } from '../../ports/forge.ts'
import { after, type App, isDue } from '../app.ts'
import { updateDocument } from '../state/update-document.ts'
import { RETENTION_MS, type StoredRotation } from '../state/documents.ts'
import { schedulePublish } from '../publish/publish.ts'
import { PULL_REQUEST_POLL_MS } from '../pull-requests/pull-request-status.ts'

/** Between two tries of what did not go: long enough to spare the forge, short enough to go on within a minute. */
export const ROTATION_RETRY_MS = 30_000

/** Whether nobody shall try to go on with a rotation yet. */
export function isPaused({ notBefore }: Pick<StoredRotation<unknown>, 'notBefore'>, now: Instant): boolean {
  return !isDue(notBefore, now, Math.max(ROTATION_RETRY_MS, PULL_REQUEST_POLL_MS))
}

/** One kind of rotation: where it is kept, and its pure transition. */
export interface RotationKind<R, E> {
  key(repo: RepoRef, cluster: string): string
  advance(rotation: R, event: E | Trouble): R
}

interface Trouble {
  readonly kind: 'trouble'
  readonly problem: ProblemFields
  readonly at: Instant
}

interface Known {
  readonly state: string
  readonly cause: Cause
  readonly trouble?: unknown
}

/** Takes what happened into a rotation, and shows it. */
export async function applyRotationEvent<R extends Known, E extends { readonly kind: string }>(
  app: App,
  kind: RotationKind<R, E>,
  repo: RepoRef,
  cluster: string,
  event: E | Trouble,
): Promise<void> {
  const at = await app.store.now()
  const { document, changed } = await updateDocument<StoredRotation<R>>(
    app.store,
    kind.key(repo, cluster),
    (now) => {
      if (!now) return undefined
      const rotation = kind.advance(now.rotation, event)
      return rotation === now.rotation ? undefined : { ...now, rotation, notBefore: at }
    },
    // What goes on is never forgotten; what is over stays on the board for as long as jobs do.
    (next) => (next.rotation.state === 'done' ? { expiresAt: after(at, RETENTION_MS) } : undefined),
  )
  if (!changed || !document) return
  const { rotation } = document.value
  app.log.info('rotation', { cluster, state: rotation.state, event: event.kind })
  const pull = rotation.cause.kind === 'calendar' ? undefined : rotation.cause.pull
  if (pull !== undefined) await schedulePublish(app, { repo, kind: 'run', number: pull })
}

/** Says what keeps a rotation from going on, and waits a while before the next try. */
export async function recordRotationFailure<R extends Known, E extends { readonly kind: string }>(
  app: App,
  kind: RotationKind<R, E>,
  repo: RepoRef,
  cluster: string,
  why: ProblemFields,
): Promise<void> {
  await applyRotationEvent(app, kind, repo, cluster, { kind: 'trouble', problem: why, at: await app.store.now() })
  // Whoever asked for it again since then has taken the trouble away.
  await pauseRotation(app, kind, repo, cluster, ROTATION_RETRY_MS, ({ trouble }) => trouble !== undefined)
}

/**
 * The document of a rotation that somebody asks for: a new one, or the one that goes on. That goes over to the runner that
 * has the cluster's keys now, when the one that had them was replaced.
 * @returns `undefined` when nothing changes.
 */
export function requestedRotation<R extends Known>(
  now: StoredRotation<R> | undefined,
  fresh: StoredRotation<R>,
): StoredRotation<R> | undefined {
  if (now === undefined || now.rotation.state === 'done') return fresh
  return now.runner === fresh.runner ? undefined : { ...now, runner: fresh.runner, notBefore: fresh.notBefore }
}

/**
 * Lets nobody try for a while.
 * @param holds - Whether what the pause is for is still so; somebody else may have taken it further.
 */
export async function pauseRotation<R extends Known, E>(
  app: App,
  kind: RotationKind<R, E>,
  repo: RepoRef,
  cluster: string,
  ms: number,
  holds: (rotation: R) => boolean,
): Promise<void> {
  const at = await app.store.now()
  await updateDocument<StoredRotation<R>>(app.store, kind.key(repo, cluster), (now) =>
    now && now.rotation.state !== 'done' && holds(now.rotation) ? { ...now, notBefore: after(at, ms) } : undefined,
  )
}
