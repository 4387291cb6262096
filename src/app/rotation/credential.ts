import { credentialsOf } from '../../blueprint/credentials.ts'
import { advanceCredential, type CredentialEvent, type CredentialRotation } from '../../core/rotation/credential.ts'
import type { Cause } from '../../core/rotation/base.ts'
import type { RepoRef } from '../../ports/forge.ts'
import { type App, forgeOf } from '../app.ts'
import { listAll } from '../state/update-document.ts'
import { deriveCluster } from '../repository/derive-cluster.ts'
import { type ClusterDocument, type CredentialRotationDocument, type FactsDocument, keys } from '../state/documents.ts'
import { recordCredentialRotated } from './record-credentials.ts'
import { type PullRequestSlot, startOrResume } from './pull-request-rotation.ts'
import { assertRotatable, rotationProblem } from './rotatable.ts'
import { applyRotationEvent } from './rotation-document.ts'

export function credentialSlot(
  repo: RepoRef,
  { cluster, component }: CredentialRotation,
): PullRequestSlot<CredentialRotation, CredentialEvent> {
  return {
    repo,
    cluster,
    key: keys.credentialRotation(repo, cluster, component),
    advance: advanceCredential,
    purpose: `has the new credential of ${component}`,
    command: `/slipway rotate credentials ${component}`,
  }
}

/**
 * Starts rotating a component's credential. A rotation in progress continues, and opens a new pull request if its own
 * was closed.
 * @throws Problem `rotation.no-credential`, `rotation.no-cluster` or `rotation.no-runner`
 */
export async function requestCredentialRotation(
  app: App,
  repo: RepoRef,
  cluster: string,
  component: string,
  cause: Cause,
): Promise<'started' | 'going-on'> {
  const facts = (await app.store.get<FactsDocument>(keys.facts(repo, cluster)))?.value
  await assertRotatable(app, repo, cluster, facts?.runner ?? '')
  const commit = (await app.store.get<ClusterDocument>(keys.cluster(repo, cluster)))?.value.wanted?.commit ?? ''
  const info = await forgeOf(app, repo).repository(repo)
  const { spec } = await deriveCluster(app, info, commit, cluster, undefined)
  if (facts === undefined || spec === undefined || credentialsOf(spec, component).length === 0)
    throw rotationProblem(
      'rotation.no-credential',
      `${cluster} has no component ${component} with a credential`,
      'Name a component in its spec that has a credential, such as valkey.',
    )
  const id = app.random.id()
  const askedAt = await app.store.now()
  const rotation: CredentialRotation = { id, cluster, component, cause, askedAt, state: 'asked' }
  return startOrResume(app, credentialSlot(repo, rotation), rotation, facts.runner)
}

export async function credentialRotations(
  app: Pick<App, 'store'>,
  repo: RepoRef,
  cluster: string,
): Promise<readonly CredentialRotationDocument[]> {
  const all = await listAll<CredentialRotationDocument>(app.store, keys.credentialRotations(repo, cluster))
  return all.map(({ value }) => value)
}

/** Ends a rotation whose new value is in use. */
export async function finishCredentialRotation(app: App, repo: RepoRef, rotation: CredentialRotation): Promise<void> {
  const at = await app.store.now()
  await recordCredentialRotated(app, repo, rotation.cluster, rotation.component, at)
  await applyRotationEvent(app, credentialSlot(repo, rotation), { kind: 'restarted', at })
}
