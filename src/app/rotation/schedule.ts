import { Problem } from '../../core/model/problem.ts'
import { credentialSince } from '../../core/report/key-table.ts'
import { dueAt } from '../../core/rotation/deploy-key.ts'
import type { RepoInfo, RepoRef } from '../../ports/forge.ts'
import type { App } from '../app.ts'
import { updateDocument, forEachDocument } from '../state/update-document.ts'
import { adoptDeployKey } from './deploy-key-records.ts'
import {
  type ClusterDocument,
  type FactsDocument,
  keys,
  type PolicyDocument,
  type RecipientDocument,
} from '../state/documents.ts'
import { recordCredentials } from './record-credentials.ts'
import { readPolicy } from '../repository/policy.ts'
import { requestRotation, keyInUse } from './deploy-key.ts'
import { requestCredentialRotation, credentialRotations } from './credential.ts'
import { requestIdentityRotation, identityRotationOf } from './age-key.ts'

/** Starts rotating keys that are older than the default branch's policy allows. An invalid policy starts nothing. */
export async function startScheduledRotations(app: App, info: RepoInfo, head: string): Promise<void> {
  const { policy } = await readPolicy(app, info, head)
  if (!policy) return
  const { rotation } = policy
  const repo = { forge: info.forge, id: info.id }
  await updateDocument<PolicyDocument>(app.store, keys.policy(repo), (current) =>
    JSON.stringify(current?.rotation) === JSON.stringify(rotation) ? undefined : { repo, rotation },
  )
  const now = await app.store.now()
  await forEachDocument<ClusterDocument>(app.store, keys.clusters(repo), async (value) => {
    const { cluster } = value
    if (value.orphaned || value.wanted === undefined) return
    await rotateAgeKeyIfDue(app, repo, cluster, rotation.ageIdentities)
    await rotateCredentialsIfDue(app, info, cluster, head, rotation.credentials)
    try {
      const key = await adoptDeployKey(app, repo, cluster, (await keyInUse(app, repo, cluster)).fingerprint)
      const every = rotation.deployKeys
      if (key === undefined || every === undefined || dueAt(key.registeredAt, every) > now) return
      await requestRotation(app, repo, cluster, { kind: 'calendar', every })
    } catch (error) {
      if (!(error instanceof Problem)) throw error
      // A cluster that has not been created yet has no key.
      if (error.code === 'rotation.no-key') return
      app.log.warn('cannot start the scheduled rotation of a deploy key', { cluster, problem: error.what })
    }
  })
}

/** Records when a cluster's age recipient was first observed, and starts a rotation when it is due. */
async function rotateAgeKeyIfDue(app: App, repo: RepoRef, cluster: string, every: string | undefined): Promise<void> {
  const recipient = (await app.store.get<FactsDocument>(keys.facts(repo, cluster)))?.value.facts.gitops?.recipient
  if (recipient === undefined) return
  const now = await app.store.now()
  const { document } = await updateDocument<RecipientDocument>(app.store, keys.recipient(repo, cluster), (known) =>
    known?.recipient === recipient ? undefined : { recipient, since: now },
  )
  if (every === undefined || document === undefined || dueAt(document.value.since, every) > now) return
  // A rotation in progress may wait for a pull request that users closed. Only a user can request a new one.
  const existing = await identityRotationOf(app, repo, cluster)
  if (existing !== undefined && existing.rotation.state !== 'done') return
  try {
    await requestIdentityRotation(app, repo, cluster, { kind: 'calendar', every })
  } catch (error) {
    if (!(error instanceof Problem)) throw error
    app.log.warn('cannot start the scheduled rotation of an age key', { cluster, problem: error.what })
  }
}

/** Records a cluster's credentials and starts rotating the generated ones that are due. */
async function rotateCredentialsIfDue(
  app: App,
  info: RepoInfo,
  cluster: string,
  head: string,
  every: string | undefined,
): Promise<void> {
  const known = await recordCredentials(app, info, cluster, head)
  if (every === undefined) return
  const now = await app.store.now()
  const repo = { forge: info.forge, id: info.id }
  const rotations = (await credentialRotations(app, repo, cluster)).map(({ rotation }) => rotation)
  for (const { component, givenByPerson, since } of known) {
    const last = rotations.find((rotation) => rotation.component === component)
    const existing = last !== undefined && last.state !== 'done'
    if (givenByPerson || existing || dueAt(credentialSince(since, last), every) > now) continue
    try {
      await requestCredentialRotation(app, repo, cluster, component, { kind: 'calendar', every })
    } catch (error) {
      if (!(error instanceof Problem)) throw error
      app.log.warn('cannot start the scheduled rotation of a credential', { cluster, component, problem: error.what })
    }
  }
}
