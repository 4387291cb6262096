import { blueprint, changesBundle } from '../../blueprint/blueprint.ts'
import type { ManifestReview } from '../../core/gitops/manifest-review.ts'
import type { ManifestCache } from '../../review/resolver/cache.ts'
import type { RepositoryFiles } from '../../review/resolver/model.ts'
import { rootAccessChanges } from '../../core/policy/root-access.ts'
import { type MaintenanceChange, maintenanceChange } from '../../core/report/spec-changes.ts'
import { type BundleDiff, diffBundles } from '../../core/report/previews/bundle-diff.ts'
import type { RepositoryChange } from '../../review/review-manifests.ts'
import { gitLine } from '../../forge/local/git.ts'
import { LOCAL, localForge } from '../../forge/local/index.ts'
import {
  clustersIn,
  NO_ORIGIN,
  type ParsedCluster,
  readClusters,
  repositoryPaths,
  type Workspace,
  workspaceAt,
} from './clusters.ts'
import { readAvailable } from './engine-files.ts'

/** How the workspace differs from the commit that a pull request would be compared with. */
export interface BaseComparison {
  /** The base as the user knows it, such as `origin/main`. */
  readonly name: string
  /** The merge base. */
  readonly commit: string
  readonly change: RepositoryChange
  readonly manifests: readonly ManifestReview[]
  /** What that review has parsed and resolved. */
  readonly cache: ManifestCache
  /** Changed mirrors, keys and packages, by cluster. */
  readonly rootChanges: ReadonlyMap<string, readonly string[]>
  /** The clusters whose spec renders another bundle than before. */
  readonly changedBundles: readonly string[]
  readonly maintenance: ReadonlyMap<string, MaintenanceChange | undefined>
  /** Empty unless the cluster has a valid spec on both sides. */
  bundleDiff(cluster: string): readonly BundleDiff[]
}

/**
 * Compares the workspace with its merge base with `base`, or with the default branch. `undefined` if there is none.
 * @throws Problem `git.commit` if `base` does not exist.
 */
export async function compareWithBase(
  workspace: Workspace,
  clusters: readonly ParsedCluster[],
  base: string | undefined,
): Promise<BaseComparison | undefined> {
  const { copy, commit = 'HEAD' } = workspace
  const repository = copy.repository ?? NO_ORIGIN
  if (base !== undefined) await workspaceAt(copy, base)
  if (!copy.underGit) return undefined
  for (const name of base === undefined ? [`origin/${repository.branch}`, repository.branch, 'HEAD'] : [base]) {
    const mergeBase = await gitLine(copy.root, 'merge-base', name, commit)
    if (mergeBase === undefined) continue
    const before = await workspaceAt(copy, mergeBase)
    const existing = await clustersIn(before)
    const old = await committedFiles(before, mergeBase)
    const isRunning = clusters.some(({ spec }) => spec?.gitops.existing !== undefined)
    if (!isRunning && ![...old.files.keys()].some((path) => path.startsWith('clusters/'))) return undefined
    const parsed = existing.length === 0 ? [] : await readClusters(before, existing)
    const previous = new Map(parsed.map(({ cluster, spec }) => [cluster, spec]))
    const rootChanges = new Map(
      clusters.flatMap(({ cluster, spec }) =>
        spec && previous.has(cluster) ? [[cluster, rootAccessChanges(previous.get(cluster), spec)] as const] : [],
      ),
    )
    const changedBundles = clusters.flatMap(({ cluster, spec }) =>
      changesBundle(previous.get(cluster), spec) ? [cluster] : [],
    )
    const maintenance = new Map(
      clusters.map(({ cluster, spec }) => [cluster, spec && maintenanceChange(previous.get(cluster), spec)]),
    )
    const after =
      workspace.commit === undefined
        ? await filesOnDisk(workspace, mergeBase, old)
        : await committedFiles(workspace, commit)
    // Loaded here, so that commands without a base start quickly.
    const { reviewManifests } = await import('../../review/review-manifests.ts')
    const cache = new (await import('../../review/resolver/cache.ts')).ManifestCache()
    const change = { before: old, after, repository }
    const manifests = await reviewManifests(change, cache)
    const bundleDiff = (name: string): readonly BundleDiff[] => {
      const [was, is] = [previous.get(name), clusters.find(({ cluster }) => cluster === name)?.spec]
      return was && is && changedBundles.includes(name) ? diffBundles(blueprint(was).bundle, blueprint(is).bundle) : []
    }
    return { name, commit: mergeBase, change, rootChanges, changedBundles, maintenance, manifests, cache, bundleDiff }
  }
  return undefined
}

/** The last commit of the default branch, or `undefined` if that branch is unknown. */
export async function defaultBranchTip({ copy }: Workspace): Promise<string | undefined> {
  if (copy.branchGuessed) return undefined
  // Full names, because a checked-out branch or a tag may be called `origin/main`.
  const tipOf = (ref: string) => gitLine(copy.root, 'show-ref', '--verify', '--hash', `refs/${ref}/${copy.branch}`)
  return (await tipOf('remotes/origin')) ?? tipOf('heads')
}

export async function committedFiles({ copy }: Workspace, commit: string): Promise<RepositoryFiles> {
  const forge = localForge(copy)
  return {
    commit,
    files: await forge.listFiles(LOCAL, commit, ''),
    links: await forge.listLinks(LOCAL, commit),
    async read(paths) {
      const texts = new Map<string, string>()
      for (let remaining = paths; remaining.length > 0;) {
        const batch = await forge.readBatch(LOCAL, commit, remaining)
        for (const [path, file] of batch.files) if (file.kind === 'text') texts.set(path, file.text)
        remaining = batch.remaining
      }
      return texts
    },
  }
}

/** Files that Git reports as unchanged keep their blob IDs, so nothing has to be hashed. */
async function filesOnDisk(
  workspace: Workspace,
  base: string,
  { files: blobs, links = new Map() }: RepositoryFiles,
): Promise<RepositoryFiles> {
  const diff = await gitLine(workspace.copy.root, 'diff', '--name-only', '--no-renames', '-z', base, '--')
  const changed = new Set(diff?.split('\0'))
  const paths = await repositoryPaths(workspace)
  return {
    files: new Map(
      paths.map((path) => [path, (changed.has(path) ? undefined : blobs.get(path)) ?? `modified ${path}`]),
    ),
    links: new Map([...links].filter(([path]) => !changed.has(path))),
    read: (requested) => readAvailable(workspace, requested),
  }
}
