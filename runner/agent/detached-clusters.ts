import { storedClusters } from '../state/backup-directory.ts'
import { isDetached } from '../state/detachment.ts'
import type { RunnerIdentity } from '../state/identity.ts'
import type { Keystore } from '../state/keystore.ts'
import type { StoredCluster } from '../workflows/volumes.ts'

/**
 * Returns a function that lists each detached cluster once. Its facts are then uploaded at once, and not only when the
 * app next asks for them.
 */
export function newlyDetached(
  keys: Keystore,
  { repositories }: Pick<RunnerIdentity, 'repositories'>,
): () => readonly StoredCluster[] {
  const listed = new Set<string>()
  return () => {
    const found = repositories.flatMap(({ repository }) =>
      storedClusters(keys, repository)
        .filter((cluster) => !listed.has(`${repository}/${cluster}`) && isDetached(keys, repository, cluster))
        .map((cluster) => ({ repository, cluster })),
    )
    for (const { repository, cluster } of found) listed.add(`${repository}/${cluster}`)
    return found
  }
}
