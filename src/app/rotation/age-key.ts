import { advanceIdentity, type IdentityEvent, type IdentityRotation } from '../../core/rotation/age-key.ts'
import { awaitedPullRequest, type Cause, hasEnded } from '../../core/rotation/base.ts'
import { assertFlux } from '../../core/rotation/existing-engine.ts'
import type { RepoRef } from '../../ports/forge.ts'
import { type App, forgeOf } from '../app.ts'
import { requestTerm } from '../forge-terms.ts'
import { type FactsDocument, type IdentityRotationDocument, keys } from '../state/documents.ts'
import { existingEngineOf, type ExistingTarget } from './existing-engine.ts'
import { type PullRequestSlot, startOrResume } from './pull-request-rotation.ts'
import { assertNotDetached, assertRotatable, rotationProblem } from './rotatable.ts'

export function identitySlot(repo: RepoRef, cluster: string): PullRequestSlot<IdentityRotation, IdentityEvent> {
  return {
    repo,
    cluster,
    key: keys.identityRotation(repo, cluster),
    advance: advanceIdentity,
    purpose: `re-encrypts the secrets of ${cluster} with its new age key`,
    command: `/slipway rotate age-key ${cluster}`,
  }
}

/**
 * Starts rotating a cluster's age key. A rotation in progress continues, and opens a new pull request if its own was
 * closed. If the runner has lost the rotation's keys, it can never finish and is restarted.
 * @param remove - The recipient of a key that the user gave their own Flux, and wants removed.
 * @throws Problem `rotation.no-identity`, `rotation.no-cluster` or `rotation.no-runner`
 */
export async function requestIdentityRotation(
  app: App,
  repo: RepoRef,
  cluster: string,
  cause: Cause,
  remove?: string,
): Promise<'started' | 'going-on'> {
  await assertNotDetached(app, repo, cluster)
  const target = await existingEngineOf(app, repo, cluster)
  if (target !== undefined) return requestForExisting(app, repo, cluster, target, { cause, remove })
  if (remove !== undefined)
    throw rotationProblem(
      'rotation.unknown-recipient',
      `${cluster} has no engine of your own, so there is no key of yours to remove from it`,
      'Rotate without naming a key. To remove a recipient, edit .sops.yaml and run `slipway secrets updatekeys`.',
    )
  const facts = (await app.store.get<FactsDocument>(keys.facts(repo, cluster)))?.value
  if (facts?.facts.gitops?.recipient === undefined)
    throw rotationProblem(
      'rotation.no-identity',
      `no runner has reported an age key for ${cluster}`,
      'Set spec.gitops.secrets.sops and merge; the run creates the key.',
    )
  await assertRotatable(app, repo, cluster, facts.runner)
  const id = app.random.id()
  const askedAt = await app.store.now()
  const rotation: IdentityRotation = { id, cluster, cause, askedAt, state: 'asked' }
  return startOrResume(app, identitySlot(repo, cluster), rotation, facts.runner, hasLostKeys)
}

/** A request that names another key to remove, or none, replaces a rotation whose pull request is not open. */
async function requestForExisting(
  app: App,
  repo: RepoRef,
  cluster: string,
  { engine, runner }: ExistingTarget,
  { cause, remove }: { readonly cause: Cause; readonly remove: string | undefined },
): Promise<'started' | 'going-on'> {
  assertFlux(cluster, engine)
  await assertRotatable(app, repo, cluster, runner)
  const active = (await identityRotationOf(app, repo, cluster))?.rotation
  const differs = active !== undefined && !hasEnded(active) && active.existing?.remove !== remove
  const number = differs ? awaitedPullRequest(active) : undefined
  if (number !== undefined && (await forgeOf(app, repo).pullRequest(repo, number))?.state === 'open')
    throw rotationProblem(
      'rotation.in-progress',
      `${requestTerm(repo)} ${number} belongs to a rotation that removes ${active?.existing?.remove ?? 'none of your keys'}`,
      'Merge or close it, then request this rotation again.',
    )
  const id = app.random.id()
  const existing = remove === undefined ? {} : { remove }
  const rotation: IdentityRotation = { id, cluster, cause, askedAt: await app.store.now(), existing, state: 'asked' }
  const isReplaced = (current: IdentityRotation): boolean =>
    hasLostKeys(current) || (differs && current.id === active.id)
  return startOrResume(app, identitySlot(repo, cluster), rotation, runner, isReplaced)
}

const hasLostKeys = ({ trouble }: IdentityRotation): boolean => trouble?.problem.code === 'rotation.other-identity'

export async function identityRotationOf(
  app: Pick<App, 'store'>,
  repo: RepoRef,
  cluster: string,
): Promise<IdentityRotationDocument | undefined> {
  return (await app.store.get<IdentityRotationDocument>(keys.identityRotation(repo, cluster)))?.value
}
