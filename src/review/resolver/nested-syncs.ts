import { type Fields, listAt, textAt, textsAt, valueAt } from '../../core/base/records.ts'
import type { EngineName } from '../../core/spec/cluster-spec.ts'
import { type Artifact, artifactSourceOf, copiesOf, type Copy } from './artifacts.ts'
import { argoValues, fleetValues, referencedValueFile, valuesInFile } from './charts/chart-sources.ts'
import { asYaml11, groupKind } from '../../core/gitops/documents.ts'
import { fleetRelease } from './engines.ts'
import { applicationSources, deletesItsObjects } from './kinds.ts'
import type { Installation } from './charts/local-chart.ts'
import type { ManifestObject } from './model.ts'
import { baseName, directoryOf, globPattern, isSameRepository, joinPath, wholeMatcher } from '../../core/base/paths.ts'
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
  /** The Helm release of a Fleet bundle, or the name given to one of several roots that are not in Git. */
  readonly release?: string | undefined
  /** Set if the root object is not in Git: a name that tells several roots apart, or empty for the only one. */
  readonly assumedRoot?: string
  /** An Argo CD source, the content of a `fleet.yaml`, or the `ignore` of a Flux GitRepository. */
  readonly options?: unknown
  /** How a chart in the directory is installed. */
  readonly installation?: Installation
  /** The directory is the chart of a HelmRelease. */
  readonly isChart?: true
  /** The `postBuild` of a Flux Kustomization. */
  readonly postBuild?: unknown
  /** Set if `directory` is in the artifact that these steps build. */
  readonly copies?: readonly Copy[] | undefined
}

export interface SyncContext {
  readonly reader: ManifestReader
  readonly repositoryUrl: string
  /** The Flux GitRepositories that fetch this repository: the `spec.ignore` of each, by name. */
  readonly fluxSources: ReadonlyMap<string, string>
  /** The outputs of ArtifactGenerators, by `namespace/name`. */
  readonly artifacts: ReadonlyMap<string, Artifact>
}

type SyncObject = Pick<ManifestObject, 'body' | 'name'>

/** The directories of this repository that a Flux Kustomization, an Application or a GitRepo syncs. */
export function nestedSyncs(object: SyncObject, context: SyncContext): readonly NestedSync[] {
  const spec = object.body['spec']
  switch (groupKind(object.body)) {
    case 'Kustomization.kustomize.toolkit.fluxcd.io':
      return fluxKustomization(object, context)
    case 'Application.argoproj.io':
      return application(object, context)
    case 'GitRepo.fleet.cattle.io':
      return gitRepo(spec, context)
    default:
      return []
  }
}

function fluxKustomization({ body }: SyncObject, { fluxSources, artifacts }: SyncContext): readonly NestedSync[] {
  const spec = body['spec']
  const directory = joinPath('', textAt(spec, 'path'))
  const artifact = artifacts.get(artifactSourceOf(body) ?? '')
  const copies = artifact && copiesOf(artifact, fluxSources)
  const ignore = copies === undefined ? fluxSources.get(gitSourceOf(body) ?? '') : ''
  if (directory === undefined || ignore === undefined) return []
  const prunes = valueAt(spec, 'prune') === true
  const overrides = {
    ...Object.fromEntries(
      ['namePrefix', 'nameSuffix', 'patches', 'images', 'components'].map((key) => [key, valueAt(spec, key)]),
    ),
    namespace: valueAt(spec, 'targetNamespace'),
    labels: [{ pairs: valueAt(spec, 'commonMetadata', 'labels') }],
    commonAnnotations: valueAt(spec, 'commonMetadata', 'annotations'),
  }
  const [cascades, postBuild] = [deletesItsObjects(body), valueAt(spec, 'postBuild')]
  return [
    {
      engine: 'flux',
      directory,
      prunes,
      cascades,
      namespace: 'default',
      overrides,
      options: ignore,
      postBuild,
      copies,
    },
  ]
}

/** The name of the GitRepository of a Flux Kustomization. `undefined` for any other object or source. */
export function gitSourceOf(body: Fields): string | undefined {
  const isGit = textAt(body, 'spec', 'sourceRef', 'kind') === 'GitRepository'
  return isGit && groupKind(body) === 'Kustomization.kustomize.toolkit.fluxcd.io'
    ? textAt(body, 'spec', 'sourceRef', 'name')
    : undefined
}

/** Without automated pruning the next manual sync may prune, so removals always count. */
function application({ body, name }: SyncObject, { reader, repositoryUrl }: SyncContext): readonly NestedSync[] {
  const spec = body['spec']
  const namespace = textAt(spec, 'destination', 'namespace') || 'default'
  const cascades = deletesItsObjects(body)
  return applicationSources(spec).flatMap((source): readonly NestedSync[] => {
    const directory = joinPath('', textAt(source, 'path'))
    const isOwn = textAt(source, 'path') !== '' && isSameRepository(textAt(source, 'repoURL'), repositoryUrl)
    if (directory === undefined || !isOwn) return []
    const overrides = valueAt(source, 'kustomize')
    const installation = {
      releaseName: textAt(source, 'helm', 'releaseName') || name,
      namespace,
      installedByHelm: false,
      ...argoValues(reader, source, (entry) =>
        valuesInFile(reader, directory, referencedValueFile(spec, entry, repositoryUrl)),
      ),
    }
    return [
      { engine: 'argocd', directory, prunes: true, cascades, namespace, overrides, options: source, installation },
    ]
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
    const options = asYaml11(reader.parse(reader.text(path ?? '') ?? '').documents[0])
    const namespace =
      textAt(spec, 'targetNamespace') ||
      textAt(options, 'namespace') ||
      textAt(options, 'defaultNamespace') ||
      'default'
    const cascades = valueAt(spec, 'keepResources') !== true
    const release = fleetRelease(directory, options)
    const values = fleetValues(reader, directory, valueAt(options, 'helm'))
    const installation = { releaseName: release, namespace, installedByHelm: true, ...values }
    return { engine: 'fleet', directory, prunes: true, cascades, namespace, options, release, installation }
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
