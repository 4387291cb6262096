import type { Facts } from '../../core/model/facts.ts'
import { rootAccessChanges } from '../../core/policy/root-access.ts'
import { parseClusterSpec } from '../../blueprint/spec.ts'
import type { ClusterSpec } from '../../core/spec/cluster-spec.ts'
import type { RepoInfo } from '../../ports/forge.ts'
import type { App } from '../app.ts'
import { permanentProblem } from '../permanent-problem.ts'
import { type ClusterDocument, keys } from '../state/documents.ts'
import { readClusterFile } from './derive-cluster.ts'
import { wasCreated } from '../../core/model/facts/observations.ts'

/**
 * The changes to mirrors, keys and packages that no run has been allowed to apply yet. They are compared with the last
 * accepted commit, not the previous one, so a second merge cannot carry the first one's change past its approval.
 * Empty for a cluster that does not exist yet.
 */
export async function unapprovedRootChanges(
  app: App,
  info: RepoInfo,
  spec: ClusterSpec,
  facts: Facts | undefined,
): Promise<readonly string[]> {
  const document = (await app.store.get<ClusterDocument>(keys.cluster(info, spec.name)))?.value
  const commit = document && acceptedCommit(document)
  if (commit !== undefined) return rootAccessChanges(await specAt(app, info, commit, spec.name), spec)
  return facts !== undefined && wasCreated(facts) ? rootAccessChanges(undefined, spec) : []
}

/** A spec that predates Slipway's installation, or that a release without this record has run, counts as accepted. */
export function acceptedCommit({ acceptedCommit: commit, wanted, fence }: ClusterDocument): string | undefined {
  return commit ?? (wanted !== undefined && (wanted.asked === 0 || fence > 0) ? wanted.commit : undefined)
}

/** `undefined` if a force push removed the commit, or this release rejects its spec. */
async function specAt(app: App, info: RepoInfo, commit: string, cluster: string): Promise<ClusterSpec | undefined> {
  try {
    const { file, text = '' } = await readClusterFile(app, info, commit, cluster)
    return parseClusterSpec(text, file, { repository: info.git, applied: true }).spec
  } catch (error) {
    permanentProblem(error)
    return undefined
  }
}
