import { parseClusterSpec } from '../../blueprint/spec.ts'
import type { Cause } from '../../core/rotation/base.ts'
import { isFinished, type Rotation, type RotationEvent } from '../../core/rotation/deploy-key.ts'
import { assertFlux, deployKeyRefusal } from '../../core/rotation/existing-engine.ts'
import type { ExistingEngine } from '../../core/spec/cluster-spec.ts'
import type { RepoRef } from '../../ports/forge.ts'
import { sameSshKey, sshFingerprint } from '../../secrets/ssh-key.ts'
import { type App, forgeOf } from '../app.ts'
import { recordDeployKey } from '../deploy-keys/deploy-key-records.ts'
import { hasManualKeys } from '../deploy-keys/manual-deploy-keys.ts'
import { readClusterFile } from '../repository/derive-cluster.ts'
import { type ClusterDocument, type FactsDocument, keys, type RotationDocument } from '../state/documents.ts'
import { updateDocument } from '../state/update-document.ts'
import { assertRotatable, rotationProblem } from './rotatable.ts'

/** The user's own engine in an imported cluster, and the runner that reaches it. */
export interface ExistingTarget {
  readonly engine: ExistingEngine
  readonly runner: string
}

/** `undefined` if Slipway installed the cluster's engine. Reads the repository only for an imported cluster. */
export async function existingEngineOf(app: App, repo: RepoRef, cluster: string): Promise<ExistingTarget | undefined> {
  const facts = (await app.store.get<FactsDocument>(keys.facts(repo, cluster)))?.value
  if (facts?.facts.imported === undefined) return undefined
  const commit = (await app.store.get<ClusterDocument>(keys.cluster(repo, cluster)))?.value.wanted?.commit
  if (commit === undefined) return undefined
  const info = await forgeOf(app, repo).repository(repo)
  const { file, text } = await readClusterFile(app, info, commit, cluster)
  const engine = parseClusterSpec(text ?? '', file, { repository: info.git }).spec?.gitops.existing
  return engine && { engine, runner: facts.runner }
}

/** Starts rotating the deploy key of the user's Flux. The runner reports which key that is. */
export async function startExistingRotation(
  app: App,
  repo: RepoRef,
  cluster: string,
  { engine, runner }: ExistingTarget,
  cause: Cause,
): Promise<'started' | 'going-on'> {
  assertFlux(cluster, engine)
  await assertRotatable(app, repo, cluster, runner)
  if (hasManualKeys(app))
    throw rotationProblem(
      'rotation.existing-engine',
      `the app may not list deploy keys, so it cannot check that the key of ${cluster} is a read-only deploy key`,
      'Give the app the permission and unset SLIPWAY_DEPLOY_KEYS, or replace the key with `flux create secret git`.',
    )
  const id = app.random.id()
  const askedAt = await app.store.now()
  const rotation: Rotation = { id, cluster, cause, askedAt, existing: true, old: [], oldGone: false, state: 'asked' }
  const { document } = await updateDocument<RotationDocument>(app.store, keys.rotation(repo, cluster), (current) => {
    if (current === undefined || isFinished(current.rotation)) return { repo, rotation, runner, notBefore: askedAt }
    // Another runner can finish or abandon it, because the Secret has both keys.
    return current.runner === runner ? undefined : { ...current, runner, notBefore: askedAt }
  })
  return document?.value.rotation.id === id ? 'started' : 'going-on'
}

/** Registers the new key, provided that the key in use is a read-only deploy key of this repository. */
export async function registerReplacement(
  app: App,
  repo: RepoRef,
  cluster: string,
  { publicKey, inUse }: { readonly publicKey: string; readonly inUse: string },
): Promise<RotationEvent> {
  const at = await app.store.now()
  const fingerprint = await sshFingerprint(inUse)
  const listed = (await forgeOf(app, repo).deployKeys(repo)).find((key) => sameSshKey(key.publicKey, inUse))
  if (listed?.readOnly !== true)
    return { kind: 'abandoned', problem: deployKeyRefusal(cluster, fingerprint, listed).toJSON(), at }
  const { id, title, createdAt = at } = listed
  const replaces = { id, title, publicKey: inUse, fingerprint, registeredAt: createdAt }
  return { kind: 'registered', key: await recordDeployKey(app, repo, cluster, publicKey), replaces }
}
