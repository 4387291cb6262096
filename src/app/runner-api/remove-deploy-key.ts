import type { DeployKeyRemoval } from '../../core/model/wire.ts'
import { type App, forgeOf } from '../app.ts'
import { adoptDeployKey, forgetDeployKey, recordedKeys } from '../rotation/deploy-key-records.ts'
import type { RunnerDocument } from '../state/documents.ts'
import { endRotations } from '../rotation/end-rotations.ts'
import { assertLease } from './register-deploy-key.ts'
import { clusterSharingKey } from '../rotation/deploy-key.ts'

/**
 * Removes the deploy keys of a destroyed cluster, for the runner that holds its lease: the named key and those of any
 * rotation in progress, which is abandoned. It removes only keys that this app registered for the cluster and that no
 * other cluster uses. A key that is already gone is not an error.
 * @throws Problem `run.lease-lost`, or a forge error.
 */
export async function removeDeployKey(app: App, runner: RunnerDocument, request: DeployKeyRemoval): Promise<void> {
  const { cluster } = request
  const { repo } = await assertLease(app, runner, request, 'removing')
  // End rotations first, so that they register no more keys.
  await endRotations(app, repo, cluster)
  await adoptDeployKey(app, repo, cluster, request.fingerprint)
  for (const key of await recordedKeys(app, repo, cluster)) {
    if ((await clusterSharingKey(app, repo, cluster, key)) === undefined)
      await forgeOf(app, repo).removeDeployKey(repo, key)
    await forgetDeployKey(app, repo, cluster, key.id)
  }
}
