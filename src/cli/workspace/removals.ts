import { removedUnitFiles, unprotectedRemoval, unprotectedRemovals } from '../../blueprint/removals.ts'
import { Problem } from '../../core/base/problem.ts'
import type { ClusterSpec } from '../../core/spec/cluster-spec.ts'
import { gitopsDirectory } from '../../core/spec/layout.ts'
import { defaultBranchTip } from './base-comparison.ts'
import { clustersIn, readClusters, type Workspace, workspaceAt } from './clusters.ts'

/**
 * Checks that rendering removes no stateful component that the default branch's bundle does not protect yet. Without a
 * default branch, the files on disk stand in for it.
 * @throws Problem `bundle.unprotected-removal`
 */
export async function assertRemovalsProtected(workspace: Workspace, spec: ClusterSpec): Promise<void> {
  const removed = removedUnitFiles(spec, await workspace.paths(gitopsDirectory(spec)))
  if (removed.length === 0 || spec.lifecycle === 'destroy') return
  const tip = workspace.copy.underGit ? await defaultBranchTip(workspace) : undefined
  const base = tip === undefined ? workspace : await workspaceAt(workspace.copy, tip)
  const [before] = (await clustersIn(base)).includes(spec.name) ? await readClusters(base, [spec.name]) : []
  const installed = (await base.paths(gitopsDirectory(spec))).filter((path) => removed.includes(path))
  const [name] = unprotectedRemovals(before?.spec, spec, await base.read(installed))
  if (name !== undefined) throw new Problem(unprotectedRemoval(spec.name, name, 'bundle'))
}
