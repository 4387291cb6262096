import type { Fields } from '../../core/base/records.ts'
import type { ChartLocation, ChartRelease, SkippedFeature } from '../../core/model/previews/chart-release.ts'
import type { EngineName } from '../../core/spec/cluster-spec.ts'

/** The files of a commit or a working tree. */
export interface RepositoryFiles {
  /** The commit, if these are exactly its files. */
  readonly commit?: string
  /** Path → a value that changes with the content, such as the blob ID. */
  readonly files: ReadonlyMap<string, string>
  /** The symbolic links and submodules in the same form. They cannot be read. */
  readonly links?: ReadonlyMap<string, string>
  /** Reads a batch of files. One that cannot be read, for example because of its size, is left out. */
  read(paths: readonly string[]): Promise<ReadonlyMap<string, string>>
}

/** A directory that a GitOps engine syncs. */
export interface SyncTarget {
  readonly engine: EngineName
  readonly directory: string
  /** The repository's URL. Applications and GitRepos that name it are followed. */
  readonly repositoryUrl: string
  /** The `postBuild` of the Flux Kustomization that syncs the directory. */
  readonly postBuild?: unknown
  /** Follows only what points into this directory. */
  readonly within?: string
  /** Set for an engine that the user installed. Its paths are synced, and `directory` is the first of them. */
  readonly root?: ExistingRoot
}

/** The Kustomization, Application or GitRepo from which the user's own engine starts. */
export interface ExistingRoot {
  readonly namespace: string
  readonly name: string
  /** The name of Flux's GitRepository. */
  readonly source: string
  readonly paths: readonly string[]
  /** Argo CD's `directory.recurse`. */
  readonly recurse?: boolean | undefined
}

/** What applies an object: the cluster's apps directory, or a Kustomization, Application or GitRepo found in it. */
export interface Owner {
  /** The ID of the owning object; empty for the apps directory. */
  readonly id: string
  readonly engine: EngineName
  /** See `NestedSync.release`. A GitRepo installs each bundle as a Helm release of its own. */
  readonly release?: string | undefined
  /** See `NestedSync.assumedRoot`. */
  readonly assumedRoot?: string | undefined
  /** The namespace of objects that have none. */
  readonly namespace: string
  /** It deletes objects that are removed from Git. */
  readonly prunes: boolean
  /** It deletes its objects when it is deleted. */
  readonly cascades: boolean
}

/** An installation of a Helm chart, whichever object or file declares it. */
export interface ChartUse {
  /** The name of the chart. */
  readonly chart: string
  /** Its repository. It may hold credentials, so it is only compared. */
  readonly origin: string
  /** Its directory, if it is in this repository. */
  readonly directory?: string
  readonly releaseName: string
  readonly namespace: string
  /** False if Helm only renders it, so that `helm.sh/resource-policy` does not prevent pruning. */
  readonly installedByHelm: boolean
  /** It is known to have no claims unless its values add one. */
  readonly stateless?: boolean
  /** Later values override earlier ones. */
  readonly values: readonly unknown[]
  /** Sources of values that are encrypted or not in Git. `content` is only compared. */
  readonly unread: readonly {
    readonly name: string
    readonly content: unknown
    readonly fault?: ValuesFault | undefined
  }[]
  /** Those of `values` that come from a Secret. */
  readonly secrets?: readonly unknown[]
}

/** Why helm refuses a source of values. */
export interface ValuesFault {
  /** With `doubtful`, helm may accept it. */
  readonly reason: 'syntax' | 'shape' | 'missing' | 'doubtful'
  /** The line at fault, or the entry that names a missing file. It is only searched for. */
  readonly text: string
  /** Where to search, unless that is the object that declares the release. */
  readonly place?: { readonly file: string; readonly line: number } | undefined
}

/** A release that a directory declares: a chart in this repository, a Fleet bundle, or an entry of `helmCharts`. */
export interface DirectoryRelease {
  readonly use: ChartUse
  readonly source: ChartLocation
  readonly skipped: readonly SkippedFeature[]
  /** The directory of a Fleet bundle that leaves the name of its release to Fleet. */
  readonly unnamedBundle?: string | undefined
  /** Set for an entry of `helmCharts`. */
  readonly kustomize?: Pick<ChartRelease, 'includesCrds' | 'skipsHooks' | 'kubeVersion' | 'apiVersions'>
}

/** An object as the engine applies it, after kustomize's namespace, name prefix and patches. */
export interface ManifestObject {
  /** `Kind.group/namespace/name`, and its root if the namespace is unknown. The API version is not part of an object's identity. */
  readonly id: string
  readonly kind: string
  /** Empty for a cluster-scoped object. */
  readonly namespace: string
  readonly name: string
  readonly file: string
  readonly line: number
  /** The kustomization files through which it is included. */
  readonly via: readonly string[]
  readonly body: Fields
  /** Digests of patches, which `body` reflects only approximately. */
  readonly patches: readonly string[]
  /** Digests of transformers that are not evaluated and may rename or drop the object. */
  readonly transformers: readonly string[]
  /** Why the engine may apply another body: something that kustomize evaluates, or a root object that is not in Git. */
  readonly approximation?: Extract<SkippedFeature, 'transformers' | 'application'> | undefined
  readonly owner: Owner
  readonly charts?: readonly ChartUse[]
  /** Later ones merge into the first. `body` has only a digest of their data. */
  readonly generators?: readonly Generator[] | undefined
}

/** Input whose objects are unknown. */
export interface UnresolvedInput {
  readonly reason:
    | 'remote'
    | 'chart'
    | 'plugin'
    | 'template'
    | 'encrypted'
    | 'invalid'
    | 'unread'
    | 'missing'
    | 'link'
    | 'variables'
    | 'computed-path'
  /** A path, or a URL or chart without its version. */
  readonly name: string
  /** The file that has the error or the reference. */
  readonly file: string
  readonly line: number
  /** Changes with the content or the version. */
  readonly revision: string
  /** The namespaces, name affixes and deleting patches that apply to its objects. */
  readonly scope: readonly string[]
  /** False if it is known to hold no object whose deletion loses data. */
  readonly mayHoldData: boolean
  /** Its objects may make the engine sync further directories. */
  readonly maySync?: boolean
  readonly chart?: ChartUse
  readonly installs?: DirectoryRelease
  /** What would apply its objects. */
  readonly owner?: Pick<Owner, 'id' | 'release' | 'assumedRoot'>
}

/** Something for which the engine is certain to refuse a whole directory. */
export interface BuildError {
  readonly reason:
    | 'syntax'
    | 'missing'
    | 'path'
    | 'unknown-field'
    | 'duplicate-object'
    | 'duplicate-key'
    | 'patch'
    | 'values'
  /** A clause that quotes names and paths, never values. */
  readonly what: string
  readonly file: string
  readonly line: number
  /** What is missing. */
  readonly path?: string
}

/** Something for which kustomize probably refuses a directory. Only Argo CD refuses a file that is `outside`. */
export interface Doubt extends Pick<BuildError, 'what' | 'file'> {
  readonly reason: 'doubt' | 'outside'
}

export interface ResolvedManifests {
  /** Every file that the engine reads: manifests, kustomizations, patches and generator inputs. Sorted. */
  readonly files: readonly string[]
  /** Those that it takes for manifests. Sorted. */
  readonly manifests: readonly string[]
  readonly objects: readonly ManifestObject[]
  readonly unresolved: readonly UnresolvedInput[]
  /** Each with the synced directory that it breaks, or the release if it is in Helm values. */
  readonly errors: readonly (BuildError & { readonly directory: string })[]
  readonly doubts: readonly Doubt[]
  /** What was not followed because of the target's `within`. It is only compared. */
  readonly outside: readonly unknown[]
  /** The target's root object, if it is among the objects that it syncs. */
  readonly root?: ManifestObject | undefined
}

/** An object on its way through kustomize. */
export interface Resource extends Pick<ManifestObject, 'file' | 'line' | 'via' | 'body' | 'patches' | 'transformers'> {
  /** Its earlier names and namespaces, which patches may still use. */
  readonly aliases: readonly { readonly name: string; readonly namespace: string }[]
  readonly generator?: Generator
  /** A transformer, replacement or patch that is not evaluated may have changed it. */
  readonly isApproximate?: true
  readonly duplicateKeyLine?: number
}

/** The entry of `configMapGenerator` or `secretGenerator` that creates an object. */
export interface Generator {
  readonly entry: unknown
  readonly directory: string
}

/** A kustomization and where it is. `file` may also be the Flux Kustomization or Application that supplies the fields. */
export interface Kustomization {
  readonly fields: unknown
  readonly file: string
  readonly directory: string
}

/** The output of a directory or a file. */
export interface Build {
  readonly resources: readonly Resource[]
  readonly unresolved: readonly UnresolvedInput[]
}

export const EMPTY_BUILD: Build = { resources: [], unresolved: [] }

export function concatBuilds(builds: readonly Build[]): Build {
  const filled = builds.filter(({ resources, unresolved }) => resources.length + unresolved.length > 0)
  if (filled.length <= 1) return filled[0] ?? EMPTY_BUILD
  // This runs for every file and level of bases, and `flatMap` is ten times as slow.
  const all = { resources: [] as Resource[], unresolved: [] as UnresolvedInput[] }
  for (const { resources, unresolved } of filled) {
    for (const one of resources) all.resources.push(one)
    for (const one of unresolved) all.unresolved.push(one)
  }
  return all
}

export function unresolvedBuild(input: Pick<UnresolvedInput, 'reason' | 'name'> & Partial<UnresolvedInput>): Build {
  const defaults = { file: input.name, line: 1, revision: '', scope: [], mayHoldData: true }
  return { resources: [], unresolved: [{ ...defaults, ...input }] }
}
