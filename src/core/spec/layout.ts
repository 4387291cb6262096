import type { FileProblem, ProblemFields } from '../base/problem.ts'
import type { ClusterSpec } from './cluster-spec.ts'
import { didYouMean } from '../base/edit-distance.ts'

/** The path of a cluster's spec. Like all paths here, it is relative to the root of the user's repository. */
export const clusterFile = (name: string): string => `clusters/${name}/cluster.yaml`
/** The generated bundle, which Slipway commits and the engine syncs. */
export const gitopsDirectory = (spec: Pick<ClusterSpec, 'name'>): string => `clusters/${spec.name}/gitops`
/** The policy, which is read from the default branch only. */
export const POLICY_FILE = 'slipway.policy.yaml'
/** JSON schemas for editors. The first line of each spec and of the policy refers to them. */
export const CLUSTER_SCHEMA_FILE = 'schema/cluster.schema.json'
export const POLICY_SCHEMA_FILE = 'schema/policy.schema.json'

/** The cluster name in `clusters/<name>/cluster.yaml` or `cluster.yml`. `undefined` for any other path. */
export function clusterOfFile(path: string): string | undefined {
  return /^clusters\/([^/]+)\/cluster\.ya?ml$/.exec(path)?.[1]
}

/** Both accepted names of a `.yaml` file. */
export const yamlNames = (file: string): readonly string[] => [file, file.replace(/\.yaml$/, '.yml')]

export interface PickedFile {
  /** The name under which the file exists, or its `.yaml` name. */
  readonly file: string
  readonly text?: string
  /** Set if both names exist. */
  readonly problem?: FileProblem
}

/** Finds a `.yaml` file under either of its names. */
export function pickFile(usual: string, texts: ReadonlyMap<string, string>): PickedFile {
  const [file = usual, second] = yamlNames(usual).filter((name) => texts.has(name))
  const text = texts.get(file)
  const picked = { file, ...(text !== undefined && { text }) }
  if (second === undefined) return picked
  const what = `both ${file} and ${second} exist`
  return { ...picked, problem: fileProblem('file.duplicate', second, what, 'Merge them into one file.') }
}

/** True if a file's name differs from the expected one only by case, separators, extension or a typo. */
export function isNearMiss(path: string, expected: string): boolean {
  const stem = (file: string): string =>
    file
      .slice(file.lastIndexOf('/') + 1)
      .replace(/(?:\.(?:ya?ml|yam|json|txt)){1,2} ?$/i, '')
      .replace(/[-_. ]/g, '')
  const isData = /(?:\.(?:ya?ml|yam|json|txt) ?|[/._-]?policy)$/i.test(path)
  return (
    isData && didYouMean(stem(path), [stem(expected)]) !== undefined && stem(path).length <= stem(expected).length + 2
  )
}

/** The file in a cluster's directory that looks like its spec but is not read, such as `Cluster.yaml`. */
export function misnamedClusterFile(name: string, paths: Iterable<string>): string | undefined {
  const directory = `clusters/${name}/`
  return [...paths].find(
    (path) =>
      path.startsWith(directory) && !path.includes('/', directory.length) && isNearMiss(path, clusterFile(name)),
  )
}

/** The problem for a near miss. Ignoring the file would drop its settings without a word. */
export function misnamedFile(code: string, file: string, expected: string): FileProblem {
  return fileProblem(
    code,
    file,
    `${file} is not read, because Slipway expects ${expected}`,
    `Move its content to ${expected}.`,
  )
}

function fileProblem(code: string, file: string, what: string, remedy: string): FileProblem {
  return { code, what, where: `${file}:1:1`, remedy, retry: 'never', file, line: 1, column: 1 }
}

/** The components' encrypted Secrets, with `gitops.secrets.separate`. */
export const secretsDirectory = (spec: Pick<ClusterSpec, 'name'>): string => `clusters/${spec.name}/secrets`

/**
 * Reports a cluster directory that `flux bootstrap` manages. Its Flux applies every YAML file there, and would fail on
 * the cluster file. A cluster that already has a bundle is left alone.
 */
export function bootstrappedByFlux(name: string, paths: readonly string[]): ProblemFields | undefined {
  const sync = `clusters/${name}/flux-system/gotk-sync.yaml`
  if (!paths.includes(sync) || paths.some((path) => path.startsWith(`${gitopsDirectory({ name })}/`))) return undefined
  return {
    code: 'repository.flux-bootstrap',
    what: `clusters/${name} is managed by \`flux bootstrap\`, and Slipway's files there would stop that Flux from syncing`,
    where: sync,
    remedy:
      'To keep that cluster, run `slipway import cluster`. To build a new one, give it another name: see docs/how-to/import-a-cluster.md.',
    retry: 'never',
  }
}
