import type { ProblemFields } from '../../core/model/problem.ts'
import type { Cause } from '../../core/rotation/base.ts'
import type { RepoRef } from '../../ports/forge.ts'
import type { App } from '../app.ts'
import { requestRotation, rotationOf } from './deploy-key.ts'

/** The result of revoking a key. */
export type Revoked =
  | { readonly gone: true }
  /** The forge still accepts the key; the app keeps retrying. */
  | { readonly gone: false; readonly problem?: ProblemFields }

/**
 * Removes a cluster's deploy key from the forge and starts a rotation to replace it.
 * @param fingerprint - The key that the user confirmed.
 * @throws Problem as {@link requestRotation}
 */
export async function revokeDeployKey(
  app: App,
  repo: RepoRef,
  cluster: string,
  fingerprint: string,
  cause: Extract<Cause, { kind: 'compromise' }>,
): Promise<Revoked> {
  await requestRotation(app, repo, cluster, cause)
  const rotation = (await rotationOf(app, repo, cluster))?.rotation
  if (rotation?.oldGone && rotation.old.some((key) => key.fingerprint === fingerprint)) return { gone: true }
  const problem = rotation?.trouble?.problem
  return { gone: false, ...(problem === undefined ? {} : { problem }) }
}
