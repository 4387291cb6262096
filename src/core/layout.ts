import type { FileProblem } from './model/problem.ts'
import type { ClusterSpec } from './spec/cluster-spec.ts'

/** Where things are in a user's repository. All paths are relative to its root. */
export const clusterFile = (name: string): string => `clusters/${name}/cluster.yaml`
/** Generated, committed by Slipway, followed by the engine. */
export const gitopsDirectory = (spec: Pick<ClusterSpec, 'name'>): string => `clusters/${spec.name}/gitops`
/** Policy, read from the default branch only. */
export const POLICY_FILE = 'slipway.policy.yaml'
/** For editors: the first line of a cluster file and of the policy names them. */
export const CLUSTER_SCHEMA_FILE = 'schema/cluster.schema.json'
export const POLICY_SCHEMA_FILE = 'schema/policy.schema.json'

/** What people call it as well; it is not read, only told of. */
export const misnamedClusterFile = (name: string): string => `clusters/${name}/cluster.yml`

/** `home` of `clusters/home/cluster.yaml`, or of `cluster.yml` there; `undefined` for any other path. */
export function clusterOfFile(path: string): string | undefined {
  return /^clusters\/([^/]+)\/cluster\.ya?ml$/.exec(path)?.[1]
}

/** Said of a cluster that has a {@link misnamedClusterFile} only: passed over, it would count as removed. */
export function clusterMisnamed(name: string): FileProblem {
  const file = misnamedClusterFile(name)
  return {
    code: 'spec.file-name',
    what: `clusters/${name} has cluster.yml`,
    where: `${file}:1:1`,
    remedy: 'Call it cluster.yaml.',
    retry: 'never',
    file,
    line: 1,
    column: 1,
  }
}
