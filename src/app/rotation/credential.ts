import { credentialsOf } from '../../blueprint/credentials.ts'
import { advanceCredential, type CredentialEvent, type CredentialRotation } from '../../core/rotation/credential.ts'
import { Problem, type ProblemFields } from '../../core/model/problem.ts'
import type { Cause } from '../../core/rotation/deploy-key.ts'
import type { RepoRef } from '../../ports/forge.ts'
import { type App, forgeOf } from '../app.ts'
import { requestTerm } from '../forge-terms.ts'
import { updateDocument, forEachDocument, listAll } from '../state/update-document.ts'
import { deriveCluster } from '../repository/derive-cluster.ts'
import { type ClusterDocument, type CredentialRotationDocument, type FactsDocument, keys } from '../state/documents.ts'
import { recordCredentialRotated } from './record-credentials.ts'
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

const kindOf = (component: string): RotationKind<CredentialRotation, CredentialEvent> => ({
  key: (repo, cluster) => keys.credentialRotation(repo, cluster, component),
  advance: advanceCredential,
})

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
    throw new Problem({
      code: 'rotation.no-credential',
      what: `${cluster} has no component ${component} with a credential`,
      remedy: 'Name a component in its spec that has a credential, such as valkey.',
      retry: 'later',
    })
  const id = app.random.id()
  const askedAt = await app.store.now()
  const rotation: CredentialRotation = { id, cluster, component, cause, askedAt, state: 'asked' }
  const { document } = await updateDocument<CredentialRotationDocument>(
    app.store,
    keys.credentialRotation(repo, cluster, component),
    (current) => requestedRotation(current, { repo, rotation, runner: facts.runner, notBefore: askedAt }),
  )
  const [existing] = (await credentialRotations(app, repo, cluster)).filter(
    (one) => one.rotation.component === component,
  )
  if (
    existing?.rotation.state === 'offered' &&
    (await pullRequestStatus(app, repo, existing.rotation.pull)).state === 'closed'
  )
    await applyCredentialEvent(app, repo, existing.rotation, { kind: 'stale', at: askedAt })
  return document?.value.rotation.id === id ? 'started' : 'going-on'
}

export async function credentialRotations(
  app: Pick<App, 'store'>,
  repo: RepoRef,
  cluster: string,
): Promise<readonly CredentialRotationDocument[]> {
  const all = await listAll<CredentialRotationDocument>(app.store, keys.credentialRotations(repo, cluster))
  return all.map(({ value }) => value)
}

const isOffered = ({ state }: CredentialRotation): boolean => state === 'offered'

/** Checks whether a rotation's pull request was merged. Idempotent. */
export async function reconcileCredential(
  app: App,
  { repo, rotation, notBefore }: CredentialRotationDocument,
): Promise<void> {
  if (rotation.state !== 'offered' || isPaused({ notBefore }, await app.store.now())) return
  const pull = await pullRequestStatus(app, repo, rotation.pull)
  const at = await app.store.now()
  if (pull.state === 'merged')
    await applyCredentialEvent(app, repo, rotation, { kind: 'merged', commit: pull.commit, at })
  else if (pull.state === 'closed')
    await recordCredentialFailure(app, repo, rotation, {
      code: 'rotation.pull-closed',
      what: `${requestTerm(repo)} ${rotation.pull}, which has the new credential of ${rotation.component}, was closed`,
      remedy: `Reopen and merge it, or comment \`/slipway rotate credentials ${rotation.component}\` to open a new one.`,
      retry: 'later',
    })
  else await pauseRotation(app, kindOf(rotation.component), repo, rotation.cluster, PULL_REQUEST_POLL_MS, isOffered)
}

/** Immediately reconciles the rotations that wait for a pull request that was just merged or closed. */
export async function reconcileCredentialRotations(
  app: App,
  { repo, pull }: { readonly repo: RepoRef; readonly pull: number },
): Promise<void> {
  await forEachDocument<CredentialRotationDocument>(app.store, keys.credentialRotationsOf(repo), async (value) => {
    if (value.rotation.state === 'offered' && value.rotation.pull === pull)
      await reconcileCredential(app, { ...value, notBefore: '' })
  })
}

export async function applyCredentialEvent(
  app: App,
  repo: RepoRef,
  { cluster, component }: CredentialRotation,
  event: CredentialEvent,
): Promise<void> {
  if (event.kind === 'restarted') await recordCredentialRotated(app, repo, cluster, component, event.at)
  return applyRotationEvent(app, kindOf(component), repo, cluster, event)
}

export function recordCredentialFailure(
  app: App,
  repo: RepoRef,
  { cluster, component }: CredentialRotation,
  why: ProblemFields,
): Promise<void> {
  return recordRotationFailure(app, kindOf(component), repo, cluster, why)
}
