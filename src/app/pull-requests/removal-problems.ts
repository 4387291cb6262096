import { removedUnitFiles, unprotectedRemoval, unprotectedRemovals } from '../../blueprint/removals.ts'
import type { ProblemFields } from '../../core/base/problem.ts'
import type { Facts } from '../../core/model/facts.ts'
import type { ClusterSpec } from '../../core/spec/cluster-spec.ts'
import type { RepoInfo } from '../../ports/forge.ts'
import type { App } from '../app.ts'
import { filesAt } from './review-objects.ts'

interface Removal {
  readonly before: ClusterSpec | undefined
  readonly after: ClusterSpec
  /** The cluster's files at the merge base. */
  readonly paths: Iterable<string>
  /** The tip of the base branch. */
  readonly tip: string
  readonly facts: Facts | undefined
}

/** Rejects the removal of a stateful component until the base branch and the engine both have its no-prune mark. */
export async function removalProblems(app: App, info: RepoInfo, removal: Removal): Promise<readonly ProblemFields[]> {
  const { before, after, tip, facts } = removal
  const removed = removedUnitFiles(after, removal.paths)
  if (removed.length === 0 || after.lifecycle === 'destroy') return []
  const unprotectedAt = async (commit: string): Promise<readonly string[]> => {
    const tree = await filesAt(app, info, commit)
    return unprotectedRemovals(before, after, await tree.read(removed.filter((path) => tree.files.has(path))))
  }
  const inGit = await unprotectedAt(tip)
  if (inGit.length > 0) return inGit.map((name) => unprotectedRemoval(after.name, name, 'bundle'))
  // An engine may skip commits, and go from one without the mark straight to the removal.
  const synced = after.gitops.repository.sshUrl === info.git.sshUrl ? facts?.gitops?.status?.commit : undefined
  if (synced === undefined || synced === tip) return []
  return (await unprotectedAt(synced)).map((name) => unprotectedRemoval(after.name, name, 'engine'))
}
