import { digest } from '../../core/base/canonical.ts'
import { type Fields, isRecord, isSet, textAt, valueAt } from '../../core/base/records.ts'
import type { EngineName } from '../../core/spec/cluster-spec.ts'
import { chartIdentity } from './charts/chart-sources.ts'
import { fleetBundle, fleetLocation } from './charts/locations.ts'
import { asYaml11, groupKind, mergePatch } from '../../core/gitops/documents.ts'
import { kustomizationIn, kustomize, transform } from './kustomize.ts'
import { checkDuplicates } from './kustomize-errors.ts'
import { type Installation, localChart, template } from './charts/local-chart.ts'
import { type Build, concatBuilds, unresolvedBuild } from './model.ts'
import {
  ancestors,
  baseName,
  childPath,
  directoryOf,
  fleetIgnoreRules,
  globPattern,
  ignoreRules,
  joinPath,
  wholeMatcher,
} from '../../core/base/paths.ts'
import type { ManifestReader } from './reader.ts'

/** How an engine reads a directory, and how an object opts out of pruning. */
interface EngineRules {
  /** @param options - See `NestedSync.options`. */
  read(reader: ManifestReader, directory: string, options: unknown, installation: Installation): Build
  /** @param ownerDeleted - The object goes because its Kustomization, Application or bundle is deleted. */
  retains(object: Fields, ownerDeleted: boolean): boolean
  /** The engine deletes and recreates the object when an immutable field changes. */
  forces(object: Fields): boolean
  /** It does so on any change. */
  recreates(object: Fields): boolean
}

const annotation = (object: Fields, key: string): string => textAt(object, 'metadata', 'annotations', key)
const relative = (directory: string, path: string): string => path.slice(childPath(directory, '').length)

function fluxMark(object: Fields, name: string, value: string): boolean {
  const key = `kustomize.toolkit.fluxcd.io/${name}`
  return [annotation(object, key), textAt(object, 'metadata', 'labels', key)].some((one) => one.toLowerCase() === value)
}

/** YAML files that source-controller leaves out of its artifact by default. */
const FLUX_EXCLUDED =
  /(?:^|\/)(?:\.github\/|\.circleci\/|(?:\.sops\.yaml|\.flux\.yaml|\.goreleaser\.yml|\.travis\.yml|\.gitlab-ci\.yml|\.drone\.yml|appveyor\.yml|cloudbuild\.yaml)$)/

/**
 * Any pattern, in any `.sourceignore` or in the GitRepository, replaces the default exclusions.
 * @see fluxcd/source-controller, `SourceIgnoreFilter`
 */
function hasSourceIgnore(reader: ManifestReader): boolean {
  return reader
    .below('')
    .some((path) => baseName(path) === '.sourceignore' && /^(?!#).*\S/m.test(reader.text(path) ?? ''))
}

/** Decides whether source-controller fetches a file, given the `spec.ignore` of the GitRepository. */
export function fluxPresence(reader: ManifestReader, ignore: string): (path: string) => boolean {
  reader.spend(ignore.length / 10)
  const rules = ignoreRules(ignore)
  return (path) => {
    if (FLUX_EXCLUDED.test(path) && rules.length === 0 && !hasSourceIgnore(reader)) return false
    reader.spend(rules.length)
    const rule = rules.findLast(({ matches }) => matches(path))
    return rule?.negated ?? !reader.isIgnored(path, '.sourceignore', '', ignoreRules)
  }
}

/**
 * Without a kustomization, Flux takes every YAML file below the directory, and builds each subdirectory that has one.
 * @see fluxcd/pkg, kustomize/kustomize_generator.go and sourceignore/sourceignore.go
 */
const flux: EngineRules = {
  read(reader, directory, options) {
    const isPresent = fluxPresence(reader, textAt(options))
    const own = kustomizationIn(reader, directory)
    if (own !== undefined && isPresent(own)) return kustomize(reader, own)
    const entries = new Map<string, 'kustomization' | 'manifest'>()
    for (const path of reader.below(directory)) {
      const kustomization = ancestors(path)
        .filter(({ length }) => length >= directory.length)
        .map((parent) => kustomizationIn(reader, parent))
        .find((file) => file !== undefined && (entries.has(file) || isPresent(file)))
      if (kustomization !== undefined) entries.set(kustomization, 'kustomization')
      else if (/\.ya?ml$/.test(path) && isPresent(path)) entries.set(path, 'manifest')
    }
    const build = concatBuilds(
      [...entries].map(([path, type]) =>
        type === 'manifest' ? reader.manifest(path, 'kustomize') : kustomize(reader, path),
      ),
    )
    checkDuplicates(reader, build.resources)
    return build
  },
  retains: (object) => fluxMark(object, 'prune', 'disabled') || fluxMark(object, 'reconcile', 'disabled'),
  forces: (object) => fluxMark(object, 'force', 'enabled'),
  recreates: () => false,
}

function syncOption(object: Fields, option: string): boolean {
  const options = annotation(object, 'argocd.argoproj.io/sync-options').split(',')
  return options.some((one) => one.trim() === option)
}

/**
 * Argo CD detects a kustomization or a Helm chart, unless the source names its type. Otherwise it reads the directory's
 * own YAML, JSON and Jsonnet files, and subdirectories only with `directory.recurse`.
 * @see argoproj/argo-cd, reposerver/repository/repository.go, util/argo/argo.go and controller/appcontroller.go
 */
const argocd: EngineRules = {
  read(reader, directory, options, installation) {
    // The Application's name is not known here, so the override files of all Applications count.
    const overrideFiles = reader
      .below(directory)
      .filter((path) => /^\.argocd-source(?:-[^/]+)?\.yaml$/.test(relative(directory, path)))
    const override = overrideFiles
      .toReversed()
      .map((path) => asYaml11(reader.parse(reader.text(path) ?? '').documents[0]))
      .filter(isRecord)
      .reduce((merged, patch) => mergePatch(merged, patch), {})
    const build = readArgoSource(reader, directory, mergePatch(options, override), installation)
    return transform(reader, { fields: override['kustomize'], file: overrideFiles[0] ?? directory, directory }, build)
  },
  retains: (object, ownerDeleted) =>
    ownerDeleted
      ? syncOption(object, 'Delete=false') ||
        annotation(object, 'helm.sh/resource-policy') === 'keep' ||
        groupKind(object) === 'CustomResourceDefinition.apiextensions.k8s.io'
      : syncOption(object, 'Prune=false'),
  forces: (object) => syncOption(object, 'Force=true'),
  recreates: (object) => syncOption(object, 'Force=true') && syncOption(object, 'Replace=true'),
}

function readArgoSource(reader: ManifestReader, directory: string, source: Fields, installation: Installation): Build {
  const type = ['directory', 'helm', 'plugin'].find((name) => isSet(source[name]))
  const kustomization = type === undefined || type === 'plugin' ? kustomizationIn(reader, directory) : undefined
  if (kustomization !== undefined) return kustomize(reader, kustomization)
  if (type !== 'directory' && reader.isFile(childPath(directory, 'Chart.yaml')))
    return localChart(reader, directory, installation)
  const options = source['directory']
  const included = wholeMatcher(flatGlobPattern(textAt(options, 'include') || '*'))
  const excluded = wholeMatcher(flatGlobPattern(textAt(options, 'exclude')))
  const paths = reader
    .below(directory)
    .filter((path) => valueAt(options, 'recurse') === true || directoryOf(path) === directory)
    .filter((path) => valueAt(options, 'disableExtensionFilter') === true || /\.(?:ya?ml|json|jsonnet)$/.test(path))
    .filter((path) => included(relative(directory, path)) && !excluded(relative(directory, path)))
    .filter((path) => reader.text(path)?.includes('+argocd:skip-file-rendering') !== true)
  return concatBuilds(
    paths.map((path) => (path.endsWith('.jsonnet') ? template(reader, path) : reader.manifest(path, 'argocd'))),
  )
}

/** Argo CD's globs know no path separator: two stars mean the same as one, and a slash after them must be there. */
const flatGlobPattern = (glob: string): string => globPattern(glob.replace(/\*{2,}/g, '*'), '.*')

/**
 * Fleet recognises only `Chart.yaml` and `kustomization.yaml`, or those that the bundle's `fleet.yaml` names. Otherwise
 * it takes every YAML and JSON file below the directory, except hidden ones and those in a subdirectory with its own
 * `fleet.yaml` or chart.
 * @see rancher/fleet, internal/bundlereader/style.go and internal/helmdeployer/render/helm.go
 */
const fleet: EngineRules = {
  read(reader, directory, options, installation) {
    const isPresent = (path: string): boolean =>
      !/(?:^|\/)\./.test(relative(directory, path)) &&
      !reader.isIgnored(path, '.fleetignore', directory, fleetIgnoreRules)
    const paths = reader.below(directory).filter(isPresent)
    const kustomization = joinPath(directory, `${textAt(options, 'kustomize', 'dir')}/kustomization.yaml`) ?? ''
    const built = [
      ...fleetChart(reader, directory, options, installation),
      ...(paths.includes(kustomization) ? [kustomize(reader, kustomization)] : []),
    ]
    if (built.length > 0) return concatBuilds(built)
    const markers = paths.filter((path) => /^(?:fleet\.ya?ml|Chart\.yaml)$/.test(baseName(path)))
    const separate = new Set(markers.map(directoryOf).filter((parent) => parent !== directory))
    const manifests = paths
      .filter((path) => /\.(?:ya?ml|json)$/.test(path) && !/^fleet\.ya?ml$/.test(baseName(path)))
      .filter((path) => !ancestors(path).some((parent) => separate.has(parent)))
    return concatBuilds(manifests.map((path) => reader.manifest(path, 'helm')))
  },
  retains: (object) => annotation(object, 'helm.sh/resource-policy').trim().toLowerCase() === 'keep',
  forces: () => false,
  recreates: () => false,
}

/** The bundle's chart, if it has one. A downloaded chart is a new release when its name or namespace changes. */
function fleetChart(
  reader: ManifestReader,
  directory: string,
  options: unknown,
  installation: Installation,
): readonly Build[] {
  const [name, repository] = [textAt(options, 'helm', 'chart'), textAt(options, 'helm', 'repo')]
  const local = repository === '' ? joinPath(directory, name) : undefined
  if (local !== undefined && reader.isFile(childPath(local, 'Chart.yaml')))
    return reader.isIgnored(childPath(local, 'Chart.yaml'), '.fleetignore', directory, fleetIgnoreRules)
      ? []
      : [localChart(reader, local, installation, fleetBundle(directory, options))]
  if (name + repository === '') return []
  const chart = { ...chartIdentity(repository, name), ...installation }
  return [
    unresolvedBuild({
      reason: 'chart',
      name: chart.chart,
      file: childPath(directory, 'fleet.yaml'),
      revision: digest([options, installation]),
      scope: [chart.releaseName, chart.namespace],
      mayHoldData: valueAt(options, 'keepResources') !== true,
      chart,
      installs: { use: chart, source: fleetLocation(valueAt(options, 'helm')), ...fleetBundle(directory, options) },
    }),
  ]
}

/** Identifies the Helm release that Fleet installs a bundle as. */
export function fleetRelease(directory: string, options: unknown): string {
  return textAt(options, 'helm', 'releaseName') || textAt(options, 'name') || directory
}

export const ENGINE_RULES: Readonly<Record<EngineName, EngineRules>> = { flux, argocd, fleet }
