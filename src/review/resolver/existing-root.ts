import { canonical } from '../../core/base/canonical.ts'
import { type Fields, listAt, textAt, textsAt, valueAt } from '../../core/base/records.ts'
import type { EngineName, Gitops } from '../../core/spec/cluster-spec.ts'
import { groupKind } from '../../core/gitops/documents.ts'
import { applicationSources } from './kinds.ts'
import type { ExistingRoot, ManifestObject, ResolvedManifests, SyncTarget } from './model.ts'
import { type NestedSync, nestedSyncs, type SyncContext } from './nested-syncs.ts'
import { baseName, isSameRepository, joinPath, repositoryName } from '../../core/base/paths.ts'

/** The target of an engine that the user installed. */
export type ExistingTarget = SyncTarget & { readonly root: ExistingRoot }

const ROOT_KINDS: Readonly<Record<EngineName, readonly [kind: string, group: string]>> = {
  flux: ['Kustomization', 'kustomize.toolkit.fluxcd.io'],
  argocd: ['Application', 'argoproj.io'],
  fleet: ['GitRepo', 'fleet.cattle.io'],
}

/** Ordinary spellings of a directory, such as `./apps/`, in one form. The repository's root is the empty string. */
const rootDirectories = (paths: readonly string[]): readonly string[] => [
  ...new Set(paths.flatMap((path) => joinPath('', path) ?? [])),
]

export function existingTarget(engine: EngineName, root: ExistingRoot, repositoryUrl: string): ExistingTarget {
  const paths = rootDirectories(root.paths)
  const { namespace, name, source, recurse = false } = root
  return { engine, directory: paths[0] ?? '', repositoryUrl, root: { namespace, name, source, paths, recurse } }
}

/** `undefined` unless the cluster has the user's own engine. */
export function targetOfExisting({ existing, repository, postBuild }: Gitops): ExistingTarget | undefined {
  return existing && { ...existingTarget(existing.engine, existing, repository.sshUrl), postBuild }
}

export function rootId({ engine, root }: ExistingTarget): string {
  return `${ROOT_KINDS[engine].join('.')}/${root.namespace}/${root.name}`
}

/** What the root object would sync at each of its paths. The real one may exist only in the cluster. */
export function assumedSyncs(target: ExistingTarget, context: SyncContext): readonly NestedSync[] {
  const { engine, root } = target
  const names = assumedNames(root)
  return root.paths.flatMap((path) => {
    const own = names.get(path)
    // Fleet names its releases after the bundles.
    return nestedSyncs({ name: own ?? root.name, body: assumedRoot(target, path) }, context).map((sync) => ({
      ...sync,
      assumedRoot: own ?? '',
      release: sync.release ?? own,
      // Flux applies an object without a namespace only if its root has a `targetNamespace`.
      namespace: engine === 'flux' && own !== undefined ? `\${${own}.targetNamespace}` : sync.namespace,
    }))
  })
}

function assumedRoot({ engine, root, repositoryUrl, postBuild }: ExistingTarget, directory: string): Fields {
  const [kind, group] = ROOT_KINDS[engine]
  const path = directory || '.'
  const specs = {
    flux: { path, prune: true, postBuild, sourceRef: { kind: 'GitRepository', name: root.source } },
    argocd: { source: { repoURL: repositoryUrl, path, directory: { recurse: root.recurse } } },
    fleet: { repo: repositoryUrl, paths: [path] },
  }
  return { apiVersion: `${group}/v1`, kind, spec: specs[engine] }
}

/**
 * A name for each path, if the paths may belong to several roots. The cluster file names only one of them, and under one
 * name their objects and releases would hide each other.
 */
function assumedNames({ name, paths }: ExistingRoot): ReadonlyMap<string, string> {
  if (paths.length < 2) return new Map()
  const isUnique = (path: string): boolean => paths.filter((one) => baseName(one) === baseName(path)).length === 1
  const taken = new Set<string>()
  return new Map(
    paths.map((path, at) => {
      const words = (isUnique(path) ? baseName(path) : path).toLowerCase().match(/[a-z\d]+/g) ?? [name]
      const short = words.join('-').slice(0, MAX_ASSUMED_NAME)
      const unique = taken.has(short) ? `${short}.${at}` : short
      taken.add(unique)
      return [path, unique]
    }),
  )
}

/** Helm allows 53 characters. */
const MAX_ASSUMED_NAME = 48

/** The paths that the root object in Git names. `undefined` if it is not in Git. */
export function declaredPaths(
  { root }: ResolvedManifests,
  { engine, repositoryUrl }: SyncTarget,
): readonly string[] | undefined {
  if (root === undefined) return undefined
  const spec = root.body['spec']
  if (engine === 'flux') return rootDirectories([textAt(spec, 'path')])
  if (engine === 'argocd') {
    const own = applicationSources(spec).filter((source) => isSameRepository(textAt(source, 'repoURL'), repositoryUrl))
    return rootDirectories(own.map((source) => textAt(source, 'path')).filter((path) => path !== ''))
  }
  const bases = listAt(spec, 'bundles').map((entry) => textAt(entry, 'base'))
  return rootDirectories([bases, textsAt(spec, 'paths')].find(({ length }) => length > 0) ?? [''])
}

/**
 * What an object says about the repository and revision that the root syncs. Changing the protocol of a URL changes
 * nothing here.
 * @returns `undefined` if the object has no say in that.
 */
export function rootSource({ id, body }: ManifestObject, target: ExistingTarget): string | undefined {
  const spec = body['spec']
  const fields = (value: unknown, url: string, ...keys: readonly string[]): string =>
    canonical([repositoryName(textAt(value, url)), ...keys.map((key) => valueAt(value, ...key.split('.')))])
  if (id === rootId(target)) {
    if (target.engine === 'flux') return fields(spec, '', 'sourceRef.kind', 'sourceRef.name')
    if (target.engine === 'fleet') return fields(spec, 'repo', 'branch', 'revision')
    const sources = applicationSources(spec).filter((source) => textAt(source, 'path') !== '')
    return canonical([...new Set(sources.map((source) => fields(source, 'repoURL', 'targetRevision')))].sort())
  }
  if (target.engine !== 'flux') return undefined
  if (id === `GitRepository.source.toolkit.fluxcd.io/${target.root.namespace}/${target.root.source}`)
    return fields(spec, 'url', 'ref', 'sparseCheckout')
  // The Flux Operator creates the root from a FluxInstance, which its flux-instance chart renders from these values.
  const isInstance = groupKind(body) === 'FluxInstance.fluxcd.controlplane.io'
  const sync = valueAt(isInstance ? spec : valueAt(spec, 'values', 'instance'), 'sync')
  if (textAt(sync, 'url') === '') return undefined
  return canonical([fields(sync, 'url', 'ref'), joinPath('', textAt(sync, 'path'))])
}
