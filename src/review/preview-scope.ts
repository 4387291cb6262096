// What a runner has to render and to dry-run for a change. The app decides from it whether to request a preview, and the
// runner derives it again from its own copy of the commits.
import { componentsOf } from '../../templates/components/index.ts'
import { digest } from '../core/base/canonical.ts'
import { differingKeys } from '../core/base/differing-keys.ts'
import { isProblem } from '../core/base/problem.ts'
import { type Fields, isRecord, isSet, valueAt } from '../core/base/records.ts'
import { isSameJson, parseManifest } from '../core/gitops/documents.ts'
import type { ReleaseGuess } from '../core/gitops/rendered-review.ts'
import { ownsBundle } from '../core/model/bundle.ts'
import type { ChartRelease } from '../core/model/previews/chart-release.ts'
import type { Applier, ChangedObject } from '../core/model/previews/dry-run.ts'
import type { EngineName } from '../core/spec/cluster-spec.ts'
import { refusedReleases } from './compare/build-failures.ts'
import { compareManifests } from './compare/changes.ts'
import {
  appsUnitFiles,
  type ClusterSync,
  clustersWithEngine,
  existingTargetOf,
  specFiles,
  syncOf,
} from './compare/target.ts'
import { changedReleases, chartHosts, releasesOf, releasesOfSpec } from './releases.ts'
import { type ManifestCache, ReviewParser } from './resolver/cache.ts'
import { chartRisk, chartStorage } from './resolver/charts/chart-values.ts'
import { releaseKey } from './resolver/charts/values-errors.ts'
import type { ChartUse, RepositoryFiles, ResolvedManifests, SyncTarget, UnresolvedInput } from './resolver/model.ts'
import { resolveChange } from './resolver/resolve.ts'
import type { RepositoryChange } from './review-manifests.ts'

/** A release that is added or may render differently. The review of manifests judges a removed one. */
export interface ScopedRelease extends ReleaseGuess {
  readonly before: ChartRelease | undefined
  readonly after: ChartRelease
  readonly applier: Applier
}

export interface PreviewScope {
  readonly engine: EngineName
  /** Those that are most likely to lose data come first, because a runner renders only so many. */
  readonly releases: readonly ScopedRelease[]
  /** The added and changed objects that are not part of a chart. */
  readonly objects: readonly ChangedObject[]
  /** The hosts that the cluster gets charts from before the change. */
  readonly chartHosts: readonly string[]
}

/** What the app needs of a cluster's scope. */
export interface PreviewSummary {
  readonly cluster: string
  readonly engine: EngineName
  readonly releases: readonly ReleaseGuess[]
  readonly hasObjects: boolean
  /** Changes with anything that a preview's result depends on in Git. */
  readonly revision: string
}

/** The clusters in which a change adds or alters a release or an object. */
export async function previewSummaries(
  change: RepositoryChange,
  cache?: ManifestCache,
): Promise<readonly PreviewSummary[]> {
  const changed = differingKeys(change.before.files, change.after.files)
  const summaries: PreviewSummary[] = []
  const parser = new ReviewParser(cache)
  for (const cluster of clustersWithEngine(change.before)) {
    const isOfOtherCluster = (path: string): boolean =>
      /^clusters\/[^/]+\/(?:cluster\.ya?ml$|gitops\/)/.test(path) && !path.startsWith(`clusters/${cluster}/`)
    if (changed.every(isOfOtherCluster)) continue
    const scope = await previewScope(change, cluster, parser).catch((error: unknown) => {
      // The review of manifests reports this, and asks for an approval.
      if (!isProblem(error, 'manifests.too-complex')) throw error
    })
    if (scope === undefined || scope.releases.length + scope.objects.length === 0) continue
    const { engine, releases, objects } = scope
    const inputs = releases.map(({ before, after }) => inputsOf(before, after))
    summaries.push({ cluster, engine, releases, hasObjects: objects.length > 0, revision: digest([inputs, objects]) })
  }
  return summaries
}

/**
 * `undefined` if no engine runs in the cluster before the change.
 * @throws Problem `manifests.too-complex`
 */
export async function previewScope(
  change: RepositoryChange,
  cluster: string,
  parser = new ReviewParser(),
): Promise<PreviewScope | undefined> {
  const trees = await syncedTrees(change, cluster)
  const [first] = trees
  if (first === undefined) return undefined
  const [releases, objects, known]: [ScopedRelease[], ChangedObject[], ChartRelease[]] = [[], [], []]
  for (const { old, now, unit, specs } of trees) {
    const sides = await resolveChange(
      { repository: change.before, target: old },
      { repository: change.after, target: now },
      parser,
    )
    const [before, after] = sides
    const owners = new Map(after.objects.map(({ id, body }) => [id, body]))
    const applier = (owner: string, helm: boolean): Applier => ({
      engine: now.engine,
      helm,
      unit: owner === '' ? (after.root?.body ?? unit) : owners.get(owner),
    })
    const [was, is] = [specReleases(specs?.[0]), specReleases(specs?.[1])]
    const installed = releasesOf(before)
    const refused = refusedReleases(before, after)
    known.push(...installed, ...was.all)
    for (const one of changedReleases([...installed, ...was.ofEngine], [...releasesOf(after), ...is.ofEngine]))
      if (one.after !== undefined && !refused.has(releaseKey(one.after.name, one.after.namespace)))
        releases.push({
          ...guessOf(one.before, one.after, sides),
          before: one.before,
          after: one.after,
          applier: applier(one.after.ownerId, one.after.installedByHelm),
        })
    objects.push(...(await changedObjects(sides, change.after, applier)))
  }
  return {
    engine: first.old.engine,
    releases: releases.toSorted((a, b) => rankOf(a) - rankOf(b)),
    objects,
    chartHosts: chartHosts(known),
  }
}

const STORAGE_RANKS = { likely: 0, possible: 1, none: 2 } as const
const rankOf = ({ before, storage }: ScopedRelease): number => STORAGE_RANKS[storage] + Number(before === undefined)

interface SyncedTree {
  readonly old: SyncTarget
  readonly now: SyncTarget
  /** Only for an engine that Slipway installed: what syncs the apps directory, and the cluster before and after. */
  readonly unit?: Fields | undefined
  readonly specs?: readonly [ClusterSync, ClusterSync]
}

/** The apps directory of an engine that Slipway installed, and the tree of an engine that the user installed. */
async function syncedTrees({ before, after, repository }: RepositoryChange, cluster: string): Promise<SyncedTree[]> {
  const read = (side: RepositoryFiles, paths: readonly string[]) =>
    side.read(paths.filter((path) => side.files.has(path)))
  const was = await read(before, [...specFiles(cluster), ...appsUnitFiles(cluster)])
  const isSpecSame = specFiles(cluster).every((path) => before.files.get(path) === after.files.get(path))
  const is = isSpecSame ? was : await read(after, specFiles(cluster))
  const trees: SyncedTree[] = []
  const existing = existingTargetOf(cluster, was, repository)
  if (existing !== undefined) trees.push({ old: existing, now: existingTargetOf(cluster, is, repository) ?? existing })
  // The user's own tree may have a `clusters/NAME/apps` directory too.
  if (existing !== undefined && !appsUnitFiles(cluster).some((path) => was.has(path))) return trees
  const old = syncOf(cluster, was, repository)
  const proposed = isSpecSame ? old : syncOf(cluster, is, repository)
  const now = proposed?.spec === undefined ? old : proposed
  if (old === undefined || now === undefined || [old, now].some(({ spec }) => spec?.lifecycle === 'destroy'))
    return trees
  const unit = parseManifest(was.get(appsUnitFiles(cluster)[0]) ?? '').documents[0]?.value
  return [...trees, { old: old.target, now: now.target, unit: isRecord(unit) ? unit : undefined, specs: [old, now] }]
}

/** The charts in a cluster file. A run installs those that the engine does not own, and the plan shows that. */
function specReleases(sync: ClusterSync | undefined): Record<'all' | 'ofEngine', readonly ChartRelease[]> {
  if (sync?.spec === undefined || !ownsBundle(sync.spec)) return { all: [], ofEngine: [] }
  const all = releasesOfSpec(sync.spec, sync.file)
  const names = componentsOf(sync.spec).flatMap(({ name, owner }) => (owner === 'engine' ? name : []))
  return { all, ofEngine: all.filter(({ name }) => names.includes(name)) }
}

async function changedObjects(
  [before, after]: readonly [ResolvedManifests, ResolvedManifests],
  repository: RepositoryFiles,
  applier: (owner: string, helm: boolean) => Applier,
): Promise<readonly ChangedObject[]> {
  const old = new Map(before.objects.map((object) => [object.id, object]))
  // The resolver reads those files of a local chart that are not templates. They are part of its release.
  const charts = after.unresolved.flatMap(({ installs }) =>
    installs?.source.from === 'path' ? installs.source.path : [],
  )
  const changed = after.objects.filter(({ id, body, file, patches, transformers }) => {
    const previous = old.get(id)
    const isSame =
      previous !== undefined &&
      isSameJson([previous.body, previous.patches, previous.transformers], [body, patches, transformers])
    return !isSame && !charts.some((path) => file.startsWith(`${path}/templates/`))
  })
  const kustomizations = await repository.read([...new Set(changed.flatMap(({ via }) => via))])
  const rewriting = new Set([...kustomizations].flatMap(([path, text]) => (rewritesReferences(text) ? path : [])))
  return changed.map(({ id, body, namespace, via, owner, approximation, generators }) => ({
    head: body,
    base: old.get(id)?.body,
    namespace,
    applier: applier(owner.id, owner.engine === 'fleet'),
    // A generated object has a digest in place of its data, and lacks the hash in its name.
    approximate: generators !== undefined || approximation !== undefined || via.some((path) => rewriting.has(path)),
  }))
}

/** The resolver changes no reference to a renamed object, and a dry run would take that for a change. */
function rewritesReferences(kustomization: string): boolean {
  const fields = parseManifest(kustomization).documents[0]?.value
  return ['namePrefix', 'nameSuffix'].some((key) => isSet(valueAt(fields, key)))
}

const inputsOf = (...sides: readonly (ChartRelease | undefined)[]): readonly unknown[] =>
  sides.map((one) => (one ? { ...one, line: 0, versionAt: undefined } : null))

const displayName = ({ namespace, name }: ChartRelease): string => `${namespace}/${name}`

/** Finds what the review says of a release by comparing that release alone. */
function guessOf(
  before: ChartRelease | undefined,
  after: ChartRelease,
  [old, now]: readonly [ResolvedManifests, ResolvedManifests],
): ReleaseGuess {
  const alone = (side: ResolvedManifests, release: ChartRelease | undefined): ResolvedManifests => ({
    ...side,
    objects: [],
    // A render replaces these notes, and helm disproves no doubt about a kustomization.
    doubts: [],
    unresolved: release === undefined ? [] : side.unresolved.filter((input) => isInputOf(release, input)),
  })
  const { losses, notes } = compareManifests(alone(old, before), alone(now, after))
  const [was, is] = [before && declaredUse(old, before), declaredUse(now, after)]
  const risk = was && is && chartRisk(was, is)
  const owner = old.objects.find(({ id }) => id === before?.ownerId)
  const ownerName = [owner?.namespace, owner?.name].filter(Boolean).join('/')
  return {
    id: digest([after.id]),
    name: displayName(after),
    file: after.file,
    line: after.line,
    revision: digest(inputsOf(before, after)),
    values: [before?.values, after.values],
    storage: before === undefined ? 'none' : chartStorage(useOf(before, was)),
    notes,
    losses: [
      ...losses.map(({ fingerprint }) => ({ fingerprint })),
      ...(owner && risk ? [{ kind: owner.kind, name: ownerName, detail: risk }] : []),
      // A chart in the cluster file.
      ...(before?.ownerId === '' ? [{ name: displayName(before), file: after.file }] : []),
    ],
  }
}

/** A release as the review of manifests sees it. The files of its chart count as unread. */
function useOf(release: ChartRelease, declared: ChartUse | undefined): ChartUse {
  const { chart, name, namespace, installedByHelm, values, source, valuesFiles, unknownValues } = release
  if (declared !== undefined && source.from !== 'path') return declared
  const files = [...(source.from === 'path' ? [source.path] : []), ...valuesFiles, ...unknownValues]
  const unread = files.map((file) => ({ name: file, content: '' }))
  return { chart, origin: '', releaseName: name, namespace, installedByHelm, values: [values], unread }
}

function isInputOf({ source, ownerId, name, namespace, file, chart }: ChartRelease, input: UnresolvedInput): boolean {
  if (!['chart', 'template'].includes(input.reason) || (input.owner?.id ?? '') !== ownerId) return false
  if (input.installs?.kustomize !== undefined) {
    const { use } = input.installs
    return (
      input.file === file && use.chart === chart && use.releaseName === name && [namespace, ''].includes(use.namespace)
    )
  }
  if (source.from === 'path') return input.file.startsWith(source.path === '' ? '' : `${source.path}/`)
  return input.chart?.releaseName === name && (input.chart.namespace || 'default') === namespace
}

/** The chart of a HelmRelease, an Application or the like, as the review of manifests sees it. */
function declaredUse({ objects }: ResolvedManifests, { ownerId, name, chart }: ChartRelease): ChartUse | undefined {
  const { kind, charts = [] } = objects.find(({ id }) => id === ownerId) ?? {}
  // An Application may have further releases in its directories.
  return kind === 'Application' ? charts.find((use) => use.releaseName === name && use.chart === chart) : charts[0]
}
