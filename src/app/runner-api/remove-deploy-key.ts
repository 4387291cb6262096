import type { DeployKeyRemoval } from '../../core/model/wire.ts'
import { type App, forgeOf } from '../app.ts'
import { adoptDeployKey, forgetDeployKey, recordedKeys } from '../rotation/deploy-key-records.ts'
import type { RunnerDocument } from '../state/documents.ts'
import { endRotations } from '../rotation/end-rotations.ts'
import { assertLease } from './register-deploy-key.ts'
import { clusterSharingKey } from '../rotation/deploy-key.ts'

/**
 * Removes the deploy keys of a cluster that ends, for the runner that holds the cluster's lease: the one that it names,
 * and those of a replacement that was going on, which ends with the cluster. Only keys that this app registered for that
 * cluster are ever removed, and none that another cluster was seen with; what is gone already is fine.
 * @throws Problem `run.lease-lost`, or what the forge says.
 */
export async function removeDeployKey(app: App, runner: RunnerDocument, request: DeployKeyRemoval): Promise<void> {
  const { cluster } = request
  const { repo } = await assertLease(app, runner, request, 'removing')
  // First, so that it registers nothing more.
  await endRotations(app, repo, cluster)
  await adoptDeployKey(app, repo, cluster, request.fingerprint)
  for (const key of await recordedKeys(app, repo, cluster)) {
    if ((await clusterSharingKey(app, repo, cluster, key)) === undefined)
      await forgeOf(app, repo).removeDeployKey(repo, key)
    await forgetDeployKey(app, repo, cluster, key.id)
  }
}
