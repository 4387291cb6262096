import { existsSync } from 'node:fs'
import { parseClusterSpec } from '../../src/blueprint/spec.ts'
import { repositoryPath } from '../../src/core/model/owner-mark.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { type AppliedFile, readAppliedFile } from '../state/applied-file.ts'
import { storedClusters } from '../state/backup-directory.ts'
import { readIdentity, repositoryOf } from '../state/identity.ts'
import type { Keystore } from '../state/keystore.ts'
import { repositoriesOf } from '../state/stored-clusters.ts'
import { readClusterFile } from './cluster-file.ts'
import { openMirrors } from './mirrors.ts'
import { appliedCommit } from './verification/accept-job.ts'

/**
 * The spec that was last applied from this machine, read without the network. `undefined` if there is no valid copy, or
 * if several repositories have a cluster of this name.
 */
export async function storedSpec(keys: Keystore, cluster: string): Promise<ClusterSpec | undefined> {
  const repositories = repositoriesOf(keys).filter((repository) => storedClusters(keys, repository).includes(cluster))
  const copies = await Promise.all(
    repositories.map(
      async (repository) => readAppliedFile(keys, repository, cluster) ?? mirroredFile(keys, repository, cluster),
    ),
  )
  const found = copies.filter((one) => one !== undefined)
  // `local` is first, and an enrolled repository has taken over any cluster that was applied before the enrollment.
  const copy = found.at(-1)
  const owners = new Set(found.map(({ repository }) => repositoryPath(repository.sshUrl)))
  if (copy === undefined || owners.size > 1) return undefined
  return parseClusterSpec(copy.text, copy.file, { repository: copy.repository, applied: true }).spec
}

/** The clusters that this machine has state for, in any repository. */
export function storedClusterNames(keys: Keystore): readonly string[] {
  return [...new Set(repositoriesOf(keys).flatMap((repository) => storedClusters(keys, repository)))].sort()
}

async function mirroredFile(keys: Keystore, repository: string, cluster: string): Promise<AppliedFile | undefined> {
  const offer = readIdentity(keys)?.repositories.find((known) => known.repository === repository)
  const commit = appliedCommit(keys, repository, cluster)
  if (offer === undefined || commit === undefined) return undefined
  // A recovered runner knows the commit before its first fetch.
  if (!existsSync(keys.path(`git/${repository}/mirror.git`))) return undefined
  const mirror = openMirrors({ repositories: [offer] }, keys)(repository)
  if (!(await mirror.has(commit))) return undefined
  const { file, text } = await readClusterFile(mirror, commit, cluster)
  return text === undefined ? undefined : { file, text, repository: repositoryOf(offer) }
}
