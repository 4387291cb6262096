import { advanceIdentity, type IdentityEvent, type IdentityRotation } from '../../core/rotation/age-key.ts'
import { Problem, type ProblemFields } from '../../core/model/problem.ts'
import type { Cause } from '../../core/rotation/deploy-key.ts'
import type { RepoRef } from '../../ports/forge.ts'
import type { App } from '../app.ts'
import { requestTerm } from '../forge-terms.ts'
import { updateDocument, listAll } from '../state/update-document.ts'
import { type FactsDocument, type IdentityRotationDocument, keys } from '../state/documents.ts'
import { assertRotatable } from './deploy-key.ts'
import {
  requestedRotation,
  applyRotationEvent,
  isPaused,
  pauseRotation,
  type RotationKind,
  recordRotationFailure,
} from './rotation-document.ts'
import { PULL_REQUEST_POLL_MS, pullRequestStatus } from './pull-request-status.ts'

const KIND: RotationKind<IdentityRotation, IdentityEvent> = { key: keys.identityRotation, advance: advanceIdentity }

/**
 * Starts rotating a cluster's age key. A rotation in progress continues, and opens a new pull request if its own was
 * closed. If the runner has lost the rotation's keys, it can never finish and is restarted.
 * @throws Problem `rotation.no-identity`, `rotation.no-cluster` or `rotation.no-runner`
 */
export async function requestIdentityRotation(
  app: App,
  repo: RepoRef,
  cluster: string,
  cause: Cause,
): Promise<'started' | 'going-on'> {
  const facts = (await app.store.get<FactsDocument>(keys.facts(repo, cluster)))?.value
  if (facts?.facts.gitops?.recipient === undefined)
    throw new Problem({
      code: 'rotation.no-identity',
      what: `no runner has reported an age key for ${cluster}`,
      remedy: 'Set spec.gitops.secrets.sops and merge; the run creates the key.',
      retry: 'later',
    })
  await assertRotatable(app, repo, cluster, facts.runner)
  const id = app.random.id()
  const askedAt = await app.store.now()
  const rotation: IdentityRotation = { id, cluster, cause, askedAt, state: 'asked' }
  const { document } = await updateDocument<IdentityRotationDocument>(
    app.store,
    keys.identityRotation(repo, cluster),
    (current) => {
      const requested = { repo, rotation, runner: facts.runner, notBefore: askedAt }
      return current?.rotation.trouble?.problem.code === 'rotation.other-identity'
        ? requested
        : requestedRotation(current, requested)
    },
  )
  const existing = await identityRotationOf(app, repo, cluster)
  if (existing?.rotation.state === 'offered') {
    const pull = await pullRequestStatus(app, repo, existing.rotation.pull)
    if (pull.state === 'closed') await applyIdentityEvent(app, repo, cluster, { kind: 'stale', at: askedAt })
  }
  return document?.value.rotation.id === id ? 'started' : 'going-on'
}

export async function identityRotationOf(
  app: Pick<App, 'store'>,
  repo: RepoRef,
  cluster: string,
): Promise<IdentityRotationDocument | undefined> {
  return (await app.store.get<IdentityRotationDocument>(keys.identityRotation(repo, cluster)))?.value
}

/** Checks whether a rotation's pull request was merged. Idempotent. */
export async function reconcileIdentityRotation(app: App, repo: RepoRef, cluster: string): Promise<void> {
  const document = await identityRotationOf(app, repo, cluster)
  if (document?.rotation.state !== 'offered' || isPaused(document, await app.store.now())) return
  const { pull: number } = document.rotation
  const pull = await pullRequestStatus(app, repo, number)
  const at = await app.store.now()
  // A user may have requested a new pull request during that API call.
  const { rotation: now } = (await identityRotationOf(app, repo, cluster)) ?? {}
  if (now?.state !== 'offered' || now.pull !== number) return
  if (pull.state === 'merged') {
    await applyIdentityEvent(app, repo, cluster, { kind: 'merged', commit: pull.commit, at })
  } else if (pull.state === 'closed') {
    await recordIdentityFailure(app, repo, cluster, {
      code: 'rotation.pull-closed',
      what: `${requestTerm(repo)} ${number}, which re-encrypts the secrets of ${cluster} with its new age key, was closed`,
      remedy: `Reopen and merge it, or comment \`/slipway rotate secrets ${cluster}\` to open a new one.`,
      retry: 'later',
    })
  } else await pauseRotation(app, KIND, repo, cluster, PULL_REQUEST_POLL_MS, isOffered)
}

/** Immediately reconciles the rotation, if any, that waits for a pull request that was just merged or closed. */
export async function reconcileIdentityForPullRequest(app: App, repo: RepoRef, pull: number): Promise<void> {
  for (const { value } of await listAll<IdentityRotationDocument>(app.store, keys.identityRotations(repo))) {
    if (value.rotation.state !== 'offered' || value.rotation.pull !== pull) continue
    await pauseRotation(app, KIND, repo, value.rotation.cluster, 0, isOffered)
    await reconcileIdentityRotation(app, repo, value.rotation.cluster)
  }
}

const isOffered = ({ state }: IdentityRotation): boolean => state === 'offered'

export function applyIdentityEvent(app: App, repo: RepoRef, cluster: string, event: IdentityEvent): Promise<void> {
  return applyRotationEvent(app, KIND, repo, cluster, event)
}

export function recordIdentityFailure(app: App, repo: RepoRef, cluster: string, why: ProblemFields): Promise<void> {
  return recordRotationFailure(app, KIND, repo, cluster, why)
}
