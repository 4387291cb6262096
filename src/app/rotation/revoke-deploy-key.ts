import type { ProblemFields } from '../../core/model/problem.ts'
import type { Cause } from '../../core/rotation/deploy-key.ts'
import type { RepoRef } from '../../ports/forge.ts'
import type { App } from '../app.ts'
import { requestRotation, rotationOf } from './deploy-key.ts'

/** What became of a key that somebody took away. */
export type Revoked =
  | { readonly gone: true }
  /** The forge still lets it in; the app goes on trying. */
  | { readonly gone: false; readonly problem?: ProblemFields }

/**
 * Takes the deploy key that a cluster uses away from the forge and starts its replacement, and says whether it is gone.
 * @param fingerprint - Of the key that the person confirmed.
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
