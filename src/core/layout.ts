import type { FileProblem } from './model/problem.ts'
import type { ClusterSpec } from './spec/cluster-spec.ts'

/** The path of a cluster's spec. Like all paths here, it is relative to the root of the user's repository. */
export const clusterFile = (name: string): string => `clusters/${name}/cluster.yaml`
/** The generated bundle, which Slipway commits and the engine syncs. */
export const gitopsDirectory = (spec: Pick<ClusterSpec, 'name'>): string => `clusters/${spec.name}/gitops`
/** The policy, which is read from the default branch only. */
export const POLICY_FILE = 'slipway.policy.yaml'
/** JSON schemas for editors. The first line of each spec and of the policy refers to them. */
export const CLUSTER_SCHEMA_FILE = 'schema/cluster.schema.json'
export const POLICY_SCHEMA_FILE = 'schema/policy.schema.json'

/** A common misspelling of the spec's file name. It is reported, not read. */
export const misnamedClusterFile = (name: string): string => `clusters/${name}/cluster.yml`

/** The cluster name in `clusters/<name>/cluster.yaml` or `cluster.yml`. `undefined` for any other path. */
export function clusterOfFile(path: string): string | undefined {
  return /^clusters\/([^/]+)\/cluster\.ya?ml$/.exec(path)?.[1]
}

/**
 * The problem for a cluster that has only a `cluster.yml`. If that file were ignored, the cluster would count as
 * removed.
 */
export function clusterMisnamed(name: string): FileProblem {
  const file = misnamedClusterFile(name)
  return {
    code: 'spec.file-name',
    what: `clusters/${name} has cluster.yml`,
    where: `${file}:1:1`,
    remedy: 'Rename it to cluster.yaml.',
    retry: 'never',
    file,
    line: 1,
    column: 1,
  }
}
