import { advanceIdentity, type IdentityEvent, type IdentityRotation } from '../../core/rotation/age-key.ts'
import type { Cause } from '../../core/rotation/base.ts'
import type { RepoRef } from '../../ports/forge.ts'
import type { App } from '../app.ts'
import { type FactsDocument, type IdentityRotationDocument, keys } from '../state/documents.ts'
import { type PullRequestSlot, startOrResume } from './pull-request-rotation.ts'
import { assertRotatable, rotationProblem } from './rotatable.ts'

export function identitySlot(repo: RepoRef, cluster: string): PullRequestSlot<IdentityRotation, IdentityEvent> {
  return {
    repo,
    cluster,
    key: keys.identityRotation(repo, cluster),
    advance: advanceIdentity,
    purpose: `re-encrypts the secrets of ${cluster} with its new age key`,
    command: `/slipway rotate secrets ${cluster}`,
  }
}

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

const hasLostKeys = ({ trouble }: IdentityRotation): boolean => trouble?.problem.code === 'rotation.other-identity'

export async function identityRotationOf(
  app: Pick<App, 'store'>,
  repo: RepoRef,
  cluster: string,
): Promise<IdentityRotationDocument | undefined> {
  return (await app.store.get<IdentityRotationDocument>(keys.identityRotation(repo, cluster)))?.value
}
