import { Problem, type ProblemFields } from '../../core/model/problem.ts'
import {
  advanceRotation,
  type Cause,
  isFinished,
  nextAction,
  type RecordedKey,
  type Rotation,
  type RotationEvent,
} from '../../core/rotation/deploy-key.ts'
import type { RepoRef } from '../../ports/forge.ts'
import { type App, forgeOf } from '../app.ts'
import { updateDocument, forEachDocument, listAll } from '../state/update-document.ts'
import { adoptDeployKey, forgetDeployKey, recordDeployKey, recordedKeys } from './deploy-key-records.ts'
import {
  type ClusterDocument,
  type FactsDocument,
  keys,
  type RotationDocument,
  type RunnerDocument,
} from '../state/documents.ts'
import { applyRotationEvent, isPaused, type RotationKind, recordRotationFailure } from './rotation-document.ts'

/** States that the app itself moves a rotation through in one go; each needs one turn. */
const TURNS = 6

export type RotationRequest = 'started' | 'going-on' | 'hurried'

/**
 * Starts the replacement of a cluster's deploy key; one that goes on is left to go on, or hurried when the old key is in
 * wrong hands. One that cannot end any more, or would leave the key that is in wrong hands, is begun anew: every key on
 * record is an old one then.
 * @throws Problem `rotation.no-cluster`, `rotation.no-key` or `rotation.no-runner`.
 */
export async function requestRotation(
  app: App,
  repo: RepoRef,
  cluster: string,
  cause: Cause,
): Promise<RotationRequest> {
  const inUse = await keyInUse(app, repo, cluster)
  await checkRotatable(app, repo, cluster, inUse.runner)
  const going = await rotationOf(app, repo, cluster)
  if (going && !isFinished(going.rotation) && !isPast(going, inUse, cause)) {
    if (cause.kind !== 'compromise' || going.rotation.cause.kind === 'compromise') return 'going-on'
    await applyDeployKeyEvent(app, repo, cluster, { kind: 'compromised', cause })
    await reconcileRotation(app, repo, cluster)
    return 'hurried'
  }
  if (!(await adoptDeployKey(app, repo, cluster, inUse.fingerprint)))
    throw problem(
      'rotation.key-unknown',
      `the forge lists no deploy key ${inUse.fingerprint} that Slipway registered for ${cluster}`,
      'Comment `/slipway apply` so that it is registered, then rotate it.',
    )
  const old = await recordedKeys(app, repo, cluster)
  const id = app.random.id()
  const askedAt = await app.store.now()
  const { changed } = await updateDocument<RotationDocument>(app.store, keys.rotation(repo, cluster), (now) =>
    now && !isFinished(now.rotation) && now.rotation.id !== going?.rotation.id
      ? undefined
      : {
          repo,
          rotation: { id, cluster, cause, askedAt, old, oldGone: false, state: 'asked' },
          runner: inUse.runner,
          notBefore: askedAt,
        },
  )
  if (!changed) return 'going-on'
  app.log.info('rotation asked', { cluster, cause: cause.kind })
  await reconcileRotation(app, repo, cluster)
  return 'started'
}

/**
 * Whether a rotation cannot bring about what is asked now: its keys are with another runner, or gone from the one that it
 * counts on, or the key that the cluster uses is none of its old ones and would stay.
 */
function isPast({ rotation, runner }: RotationDocument, inUse: KeyInUse, cause: Cause): boolean {
  const isOld = rotation.old.some(({ fingerprint }) => fingerprint === inUse.fingerprint)
  const isFresh = freshOf(rotation) === inUse.fingerprint
  const lost = rotation.trouble?.problem.code === 'rotation.other-key'
  return runner !== inUse.runner || lost || (!isOld && (!isFresh || cause.kind === 'compromise'))
}

/** The key that a cluster uses, and the runner that keeps it. */
interface KeyInUse {
  readonly fingerprint: string
  readonly runner: string
}

/**
 * That a cluster is there and the runner with its keys may work.
 * @throws Problem `rotation.no-cluster` or `rotation.no-runner`
 */
export async function checkRotatable(app: App, repo: RepoRef, cluster: string, runner: string): Promise<void> {
  const document = (await app.store.get<ClusterDocument>(keys.cluster(repo, cluster)))?.value
  if (!document?.wanted || document.orphaned)
    throw problem('rotation.no-cluster', `there is no cluster ${cluster} on the default branch`, 'Name one that is.')
  const known = (await app.store.get<RunnerDocument>(keys.runner(runner)))?.value
  if (!known || known.revoked !== undefined)
    throw problem(
      'rotation.no-runner',
      `the keys of ${cluster} are with runner "${runner}", which is revoked`,
      'Enrol the runner again, with its state folder as it was.',
    )
}

/**
 * The key that a cluster uses and the runner that keeps it: what the last rotation gave it, unless a runner has looked
 * since.
 * @throws Problem `rotation.no-key`
 */
export async function keyInUse(app: Pick<App, 'store'>, repo: RepoRef, cluster: string): Promise<KeyInUse> {
  const facts = (await app.store.get<FactsDocument>(keys.facts(repo, cluster)))?.value
  const seen = facts?.facts.gitops?.deployKey
  if (!facts || seen?.registered !== true)
    throw problem(
      'rotation.no-key',
      `${cluster} has no registered deploy key yet, as far as a runner has seen`,
      'Merge the cluster and let its plan run; the key is made by that.',
    )
  const last = await rotationOf(app, repo, cluster)
  return last?.rotation.state === 'done' && last.rotation.at >= facts.receivedAt
    ? { fingerprint: last.rotation.fresh.fingerprint, runner: last.runner }
    : { fingerprint: seen.fingerprint, runner: facts.runner }
}

/** How far the newest rotation of a cluster's key is. */
export async function rotationOf(
  app: Pick<App, 'store'>,
  repo: RepoRef,
  cluster: string,
): Promise<RotationDocument | undefined> {
  return (await app.store.get<RotationDocument>(keys.rotation(repo, cluster)))?.value
}

/**
 * Does what is the app's part of a rotation now, if anything is. Repeating it changes nothing; what does not go is told
 * in the rotation and tried again later, with every key as it was.
 */
export async function reconcileRotation(app: App, repo: RepoRef, cluster: string): Promise<void> {
  for (let turn = 0; turn < TURNS; turn += 1) {
    const document = await rotationOf(app, repo, cluster)
    if (!document) return
    const move = nextAction(document.rotation)
    if (move.by !== 'app' || isPaused(document, await app.store.now())) break
    try {
      const event = move.act === 'register' ? await register(app, document) : await removeOld(app, document)
      await applyDeployKeyEvent(app, repo, cluster, event)
    } catch (error) {
      if (!(error instanceof Problem)) throw error
      await recordDeployKeyFailure(app, repo, cluster, error.toJSON())
      break
    }
  }
}

/** Goes on with every rotation of which a crash or a refusal has left the app's part undone. */
export async function reconcileRotations(app: App): Promise<void> {
  await forEachDocument<RotationDocument>(app.store, 'rotation/', async (value) => {
    if (!isFinished(value.rotation)) await reconcileRotation(app, value.repo, value.rotation.cluster)
  })
}

const KIND: RotationKind<Rotation, RotationEvent> = { key: keys.rotation, advance: advanceRotation }

/** Takes what happened into the rotation, and shows it. */
export function applyDeployKeyEvent(app: App, repo: RepoRef, cluster: string, event: RotationEvent): Promise<void> {
  return applyRotationEvent(app, KIND, repo, cluster, event)
}

/** Says what keeps a rotation from going on, and waits a while before the next try. */
export function recordDeployKeyFailure(app: App, repo: RepoRef, cluster: string, why: ProblemFields): Promise<void> {
  return recordRotationFailure(app, KIND, repo, cluster, why)
}

async function register(app: App, { repo, rotation }: RotationDocument): Promise<RotationEvent> {
  if (rotation.state !== 'minted') throw new TypeError('only what is made can be registered')
  return { kind: 'registered', key: await recordDeployKey(app, repo, rotation.cluster, rotation.publicKey) }
}

async function removeOld(app: App, { repo, rotation }: RotationDocument): Promise<RotationEvent> {
  const { cluster } = rotation
  for (const key of rotation.old) {
    if (key.fingerprint === freshOf(rotation)) continue
    const other = await clusterSharingKey(app, repo, cluster, key)
    if (other !== undefined)
      throw problem(
        'rotation.key-shared',
        `cluster ${other} uses deploy key ${key.fingerprint} too`,
        `Rotate the key of ${other} first: /slipway rotate keys ${other}`,
      )
    const outcome = await forgeOf(app, repo).removeDeployKey(repo, key)
    await forgetDeployKey(app, repo, cluster, key.id)
    app.log.info('deploy key removed', { cluster, key: key.title, outcome })
  }
  return { kind: 'old-removed', at: await app.store.now() }
}

const freshOf = (rotation: Rotation): string | undefined =>
  'fresh' in rotation ? rotation.fresh.fingerprint : undefined

/** Another cluster of the repository that was seen with the same key. */
export async function clusterSharingKey(
  app: App,
  repo: RepoRef,
  cluster: string,
  key: RecordedKey,
): Promise<string | undefined> {
  for (const { value } of await listAll<ClusterDocument>(app.store, keys.clusters(repo))) {
    if (value.cluster === cluster) continue
    const facts = (await app.store.get<FactsDocument>(keys.facts(repo, value.cluster)))?.value.facts
    if (facts?.gitops?.deployKey?.fingerprint === key.fingerprint) return value.cluster
  }
  return undefined
}

function problem(code: string, what: string, remedy: string): Problem {
  return new Problem({ code, what, remedy, retry: 'later' })
}
