import { valueAt } from '../json.ts'
import type { EngineName } from '../spec/cluster-spec.ts'
import { type Fields, groupKind, listAt, textAt, textsAt } from './documents.ts'
import { fleetRelease } from './engines.ts'
import { applicationSources } from './kinds.ts'
import { baseName, directoryOf, globPattern, joinPath, wholeMatcher } from './paths.ts'
import type { ManifestReader } from './reader.ts'

/** A further directory of the repository that one of the user's objects tells an engine to sync. */
export interface NestedSync {
  readonly engine: EngineName
  readonly directory: string
  readonly prunes: boolean
  readonly cascades: boolean
  /** The namespace of objects that have none. */
  readonly namespace: string
  /** Fields of a kustomization that the engine applies on top. */
  readonly overrides?: unknown
  /** The Helm release of a Fleet bundle. */
  readonly release?: string
  /** An Argo CD source, or the content of a `fleet.yaml`. */
  readonly options?: unknown
  /** Flux's `postBuild.substitute`. */
  readonly variables?: unknown
}

export interface SyncContext {
  readonly reader: ManifestReader
  readonly repositoryUrl: string
  /** The names of the Flux GitRepositories that fetch this repository. */
  readonly fluxSources: ReadonlySet<string>
}

/** Compares the `owner/name` of two Git URLs. The host may differ between SSH and HTTPS. */
export function isSameRepository(one: string, other: string): boolean {
  const name = (url: string): string =>
    url
      .toLowerCase()
      .replace(/(?:\.git)?\/?$/, '')
      .split(/[/:]/)
      .slice(-2)
      .join('/')
  return name(one) === name(other)
}

/** The directories of this repository that a Flux Kustomization, an Application, an ApplicationSet or a GitRepo syncs. */
export function nestedSyncs(object: Fields, context: SyncContext): readonly NestedSync[] {
  const spec = object['spec']
  switch (groupKind(object)) {
    case 'Kustomization.kustomize.toolkit.fluxcd.io':
      return fluxKustomization(spec, context)
    case 'Application.argoproj.io': {
      const finalizers = textsAt(object, 'metadata', 'finalizers')
      const cascades = finalizers.some((name) => name.startsWith('resources-finalizer.argocd.argoproj.io'))
      return application(spec, cascades, context)
    }
    case 'ApplicationSet.argoproj.io':
      return applicationSet(spec, context)
    case 'GitRepo.fleet.cattle.io':
      return gitRepo(spec, context)
    default:
      return []
  }
}

function fluxKustomization(spec: unknown, { fluxSources }: SyncContext): readonly NestedSync[] {
  const directory = joinPath('', textAt(spec, 'path'))
  const isOwn =
    textAt(spec, 'sourceRef', 'kind') === 'GitRepository' && fluxSources.has(textAt(spec, 'sourceRef', 'name'))
  if (directory === undefined || !isOwn) return []
  const prunes = valueAt(spec, 'prune') === true
  const policy = textAt(spec, 'deletionPolicy') || 'MirrorPrune'
  const overrides = {
    ...Object.fromEntries(
      ['namePrefix', 'nameSuffix', 'patches', 'images', 'components'].map((key) => [key, valueAt(spec, key)]),
    ),
    namespace: valueAt(spec, 'targetNamespace'),
    commonLabels: valueAt(spec, 'commonMetadata', 'labels'),
    commonAnnotations: valueAt(spec, 'commonMetadata', 'annotations'),
  }
  const cascades = policy === 'MirrorPrune' ? prunes : policy !== 'Orphan'
  const variables = valueAt(spec, 'postBuild', 'substitute')
  return [{ engine: 'flux', directory, prunes, cascades, namespace: 'default', overrides, variables }]
}

/** Without automated pruning the next manual sync may prune, so removals always count. */
function application(spec: unknown, cascades: boolean, { repositoryUrl }: SyncContext): readonly NestedSync[] {
  const namespace = textAt(spec, 'destination', 'namespace') || 'default'
  return applicationSources(spec).flatMap((source): readonly NestedSync[] => {
    const directory = joinPath('', textAt(source, 'path'))
    const isOwn = textAt(source, 'path') !== '' && isSameRepository(textAt(source, 'repoURL'), repositoryUrl)
    if (directory === undefined || !isOwn) return []
    const overrides = valueAt(source, 'kustomize')
    return [{ engine: 'argocd', directory, prunes: true, cascades, namespace, overrides, options: source }]
  })
}

/** Only the Git directory generator is expanded. Deleting one of its directories deletes an Application. */
function applicationSet(spec: unknown, context: SyncContext): readonly NestedSync[] {
  const template = JSON.stringify(valueAt(spec, 'template', 'spec') ?? {})
  const cascades = valueAt(spec, 'syncPolicy', 'preserveResourcesOnDeletion') !== true
  return listAt(spec, 'generators').flatMap((generator) => {
    const entries = listAt(generator, 'git', 'directories')
    const matching = (exclude: boolean): readonly string[] =>
      entries
        .filter((entry) => (valueAt(entry, 'exclude') === true) === exclude)
        .flatMap((entry) => context.reader.directories().filter(wholeMatcher(globPattern(textAt(entry, 'path')))))
    const excluded = new Set(matching(true))
    return matching(false)
      .filter((directory) => !excluded.has(directory))
      .flatMap((directory) => {
        const filled = template.replace(
          /\{\{ ?\.?path(\.path|\.basename(?:Normalized)?)? ?\}\}/g,
          (_, field?: string) =>
            JSON.stringify(field?.startsWith('.basename') === true ? baseName(directory) : directory).slice(1, -1),
        )
        return application(JSON.parse(filled), cascades, context)
      })
  })
}

/**
 * Each entry of `bundles` is a bundle. Without them, each match of `paths` is one, and so is each directory below it that
 * has a `fleet.yaml`.
 * @see rancher/fleet, internal/cmd/cli/apply/apply.go
 */
function gitRepo(spec: unknown, { reader, repositoryUrl }: SyncContext): readonly NestedSync[] {
  if (!isSameRepository(textAt(spec, 'repo'), repositoryUrl)) return []
  const listed = listAt(spec, 'bundles').flatMap((entry) => {
    const directory = joinPath('', textAt(entry, 'base'))
    return directory === undefined ? [] : [{ directory, file: textAt(entry, 'options') }]
  })
  const bundles =
    listed.length > 0 ? listed : scannedBundles(spec, reader).map((directory) => ({ directory, file: '' }))
  return bundles.map(({ directory, file }) => {
    const path = (file === '' ? ['fleet.yaml', 'fleet.yml'] : [file])
      .flatMap((name) => joinPath(directory, name) ?? [])
      .find((one) => reader.isFile(one))
    const options = reader.parse(reader.text(path ?? '') ?? '').documents[0]?.value
    const namespace =
      textAt(spec, 'targetNamespace') ||
      textAt(options, 'namespace') ||
      textAt(options, 'defaultNamespace') ||
      'default'
    const cascades = valueAt(spec, 'keepResources') !== true
    const release = fleetRelease(directory, options)
    return { engine: 'fleet', directory, prunes: true, cascades, namespace, options, release }
  })
}

function scannedBundles(spec: unknown, reader: ManifestReader): readonly string[] {
  const paths = textsAt(spec, 'paths')
  const roots = (paths.length === 0 ? [''] : paths)
    .flatMap((path) => joinPath('', path) ?? [])
    .flatMap((path) => (/[*?[]/.test(path) ? reader.directories().filter(wholeMatcher(globPattern(path))) : [path]))
  const markers = roots.flatMap((root) => reader.below(root).filter((path) => /^fleet\.ya?ml$/.test(baseName(path))))
  return [...new Set([...roots, ...markers.map(directoryOf)])]
}
