// Adds to the comparison of two resolutions which fields differ. It compares what a reader wants to see: the files of a
// generated ConfigMap, and the merged values of a release. Values that come from a Secret are left out before that.
import { digest } from '../../core/base/canonical.ts'
import { baseName, childPath, joinPath } from '../../core/base/paths.ts'
import { type Fields, isRecord, textAt, valueAt } from '../../core/base/records.ts'
import { isSameJson, mergePatch } from '../../core/gitops/documents.ts'
import { ALL_VALUES, hideValues, valuesAt } from '../../core/gitops/hidden-values.ts'
import type { ManifestChange, ManifestChanges } from '../../core/gitops/manifest-review.ts'
import type { ChartLocation } from '../../core/model/previews/chart-release.ts'
import type { ReviewParser } from '../resolver/cache.ts'
import { valuesForHelm } from '../resolver/charts/set-values.ts'
import { releaseKey } from '../resolver/charts/values-errors.ts'
import { generatedEntries, generatorFiles } from '../resolver/config-data.ts'
import type {
  ChartUse,
  ManifestObject,
  RepositoryFiles,
  ResolvedManifests,
  UnresolvedInput,
} from '../resolver/model.ts'
import { refusedReleases } from './build-failures.ts'
import type { BundleChange } from './bundle.ts'
import { compareManifests, displayName } from './changes.ts'
import { compareObject, RELEASE_KIND } from './fields.ts'

/** The characters of JSON that one comparison goes through. Shared bases can multiply a small change. */
const MAX_CHARACTERS = 4_000_000
/** The files that one comparison reads in addition, on each side. */
const MAX_FILES = 100

type Texts = ReadonlyMap<string, string>
type Pair<T> = readonly [T, T]

/** One side of a change, as it is shown. */
interface View {
  /** The files that `body` needs. */
  readonly files: readonly string[]
  body(texts: Texts): Fields
}

interface Candidate {
  readonly entry: ManifestChange
  readonly views: Pair<View | undefined>
}

/** Like `compareManifests`, with the fields of each object, and with the releases that no object declares. */
export async function compareInDetail(
  { before, after, parser }: Omit<BundleChange, 'resolved'>,
  previous: ResolvedManifests,
  next: ResolvedManifests,
): Promise<ManifestChanges> {
  const changes = compareManifests(previous, next)
  const candidates = [
    ...objectCandidates(changes.objects, previous, next),
    ...releaseCandidates(previous, next, parser),
  ]
  const paths = [...new Set(candidates.flatMap(({ views }) => views.flatMap((view) => view?.files ?? [])))]
  const [old, now] = [await readSome(before, paths), await readSome(after, paths)]
  const described = new Map<Candidate, ManifestChange>()
  let room = MAX_CHARACTERS
  for (const candidate of candidates.toSorted((a, b) => urgency(a.entry) - urgency(b.entry))) {
    if (room < 0) break
    const [was, is] = [candidate.views[0]?.body(old), candidate.views[1]?.body(now)]
    room -= JSON.stringify([was, is]).length
    const { fields, omitted } = compareObject(was, is, { repeated: [], brief: true })
    described.set(candidate, { ...candidate.entry, fields, omitted })
  }
  const objects = candidates
    .map((candidate) => described.get(candidate) ?? candidate.entry)
    // The note that a chart is not rendered covers its other changes.
    .filter(({ kind, change, fields }) => kind !== RELEASE_KIND || change !== 'changed' || fields?.length !== 0)
  const left = candidates.length - described.size
  const notes = left === 0 ? [] : [`This change is too large to compare the fields of ${left} of its objects`]
  return hideValues({ ...changes, objects, notes: [...changes.notes, ...notes] }, refusedValues(previous, next))
}

/** A release whose values a change breaks is not rendered, so nothing tells which of its values are secret. */
function refusedValues(previous: ResolvedManifests, next: ResolvedManifests): readonly string[] {
  const refused = refusedReleases(previous, next)
  if (refused.size === 0) return []
  const uses = [previous, next].flatMap(({ objects, unresolved }) => [
    ...objects.flatMap(({ charts = [] }) => charts),
    ...unresolved.flatMap(({ chart, installs }) => chart ?? installs?.use ?? []),
  ])
  const broken = uses.filter(({ releaseName, namespace }) => refused.has(releaseKey(releaseName, namespace)))
  return valuesAt(
    broken.map(({ values }) => values),
    [ALL_VALUES],
  )
}

async function readSome(repository: RepositoryFiles, paths: readonly string[]): Promise<Texts> {
  const present = paths.slice(0, MAX_FILES).filter((path) => repository.files.has(path))
  return present.length === 0 ? new Map() : repository.read(present)
}

/** Claims, then the other objects that change. Large documents come last. */
function urgency({ kind, change }: ManifestChange): number {
  if (kind === 'PersistentVolumeClaim') return 0
  return kind === 'ConfigMap' || kind === 'CustomResourceDefinition' ? 3 : change === 'changed' ? 1 : 2
}

function objectCandidates(
  entries: readonly ManifestChange[],
  previous: ResolvedManifests,
  next: ResolvedManifests,
): readonly Candidate[] {
  if (entries.length === 0) return []
  const kinds = new Set(entries.map(({ kind }) => kind))
  const byName = ({ objects }: ResolvedManifests) =>
    Map.groupBy(
      objects.filter(({ kind }) => kinds.has(kind)),
      (one) => `${one.kind} ${displayName(one)}`,
    )
  const [old, now] = [byName(previous), byName(next)]
  return entries.map((entry) => {
    const [was = [], is = []] = [old, now].map((side) => side.get(`${entry.kind} ${entry.name}`))
    // Two API groups can have a kind of the same name.
    const object = (entry.change === 'added' || entry.change === 'changed' ? is : was).find(
      ({ file }) => file === entry.file,
    )
    const [before, after] = [was, is].map((side) => side.find(({ id }) => id === object?.id))
    const isChanged = before !== undefined && after !== undefined
    return { entry, views: [before && objectView(before, isChanged), after && objectView(after, isChanged)] }
  })
}

function objectView({ body, kind, charts = [], generators = [] }: ManifestObject, isChanged: boolean): View {
  if (kind === 'ConfigMap' && generators.length > 0) {
    const entries = (texts: Texts) =>
      generators.flatMap((generator) =>
        [...generatedEntries(generator, (file) => texts.get(joinPath(generator.directory, file) ?? ''))].map(
          ([key, read]) => [key, read() ?? '(not read)'] as const,
        ),
      )
    return {
      files: isChanged ? generators.flatMap(generatorFiles) : [],
      body: (texts) => ({ ...body, data: Object.fromEntries(entries(texts)) }),
    }
  }
  const [only] = charts
  if (only === undefined) return { files: [], body: () => body }
  const values = (): Fields =>
    charts.length === 1 ? valuesOf(only) : { charts: charts.map((use) => ({ name: use.chart, ...valuesOf(use) })) }
  return { files: [], body: () => ({ ...withoutValues(body), ...values() }) }
}

/** The merged `values`, and a digest of each source that cannot or must not be shown. The digests are masked too. */
function valuesOf({ values, unread, secrets = [] }: ChartUse, defaults: readonly unknown[] = []): Fields {
  const layers = [...defaults, ...values].filter((layer) => !secrets.includes(layer))
  const { sops: _, ...merged } = valuesForHelm(layers)
  const hidden = [
    ...unread.map(({ name, content }) => [name, content] as const),
    ...(secrets.length === 0 ? [] : [['Secret', secrets] as const]),
  ]
  return {
    ...(Object.keys(merged).length > 0 && { values: merged }),
    ...(hidden.length > 0 && {
      hiddenValues: Object.fromEntries(hidden.map(([name, content]) => [name, digest(content ?? null)])),
    }),
  }
}

const INLINE_VALUES = { values: null, valuesObject: null, parameters: null }

/** Removes the inline values, which are part of the merged ones. */
function withoutValues(body: Fields): Fields {
  const strip = (holder: unknown): unknown =>
    isRecord(valueAt(holder, 'helm')) ? mergePatch(holder, { helm: INLINE_VALUES }) : holder
  const spec = mergePatch(strip(body['spec']), { values: null, valuesContent: null, set: null })
  const sources = Array.isArray(spec['sources']) ? spec['sources'].map(strip) : undefined
  return { ...body, spec: { ...spec, source: strip(spec['source']), sources } }
}

/** The releases of a `fleet.yaml`, of a chart in the repository and of a kustomization's `helmCharts`. */
function releaseCandidates(
  previous: ResolvedManifests,
  next: ResolvedManifests,
  parser: ReviewParser,
): readonly Candidate[] {
  const old = releasesIn(previous)
  return [...releasesIn(next)].flatMap(([name, release]): readonly Candidate[] => {
    const was = old.get(name)
    const identity = (one: Release): unknown => [one.input.revision, one.source]
    if (was !== undefined && isSameJson(identity(was), identity(release))) return []
    const entry = {
      change: was === undefined ? 'added' : 'changed',
      kind: RELEASE_KIND,
      name,
      file: release.input.file,
    } as const
    return [{ entry, views: [was && releaseView(was, parser), releaseView(release, parser)] }]
  })
}

interface Release {
  readonly input: UnresolvedInput
  readonly use: ChartUse
  readonly source: ChartLocation
}

function releasesIn({ unresolved }: ResolvedManifests): ReadonlyMap<string, Release> {
  const releases = new Map<string, Release>()
  for (const input of unresolved) {
    if (input.installs === undefined) continue
    const { use, source } = input.installs
    // Kustomize's default name says nothing, and Fleet's stands for a directory.
    const name = use.releaseName === 'release-name' ? use.chart : baseName(use.releaseName)
    const shown = displayName({ namespace: use.namespace, name })
    releases.set(releases.has(shown) ? `${shown} (${input.file})` : shown, { input, use, source })
  }
  return releases
}

function releaseView({ input, use, source }: Release, parser: ReviewParser): View {
  const parsed = (texts: Texts, path: string): unknown => parser.parse(texts.get(path) ?? '').documents[0]?.value
  const release = (chart: Fields, defaults: readonly unknown[] = []): Fields => ({
    kind: RELEASE_KIND,
    chart: use.chart,
    ...chart,
    ...valuesOf(use, defaults),
  })
  if (source.from !== 'path') return { files: [], body: () => release(remoteFields(source)) }
  const defaults = childPath(source.path, 'values.yaml')
  return {
    files: [input.file, defaults],
    body: (texts) =>
      release(
        { dependencies: valueAt(parsed(texts, input.file), 'dependencies') },
        [parsed(texts, defaults)].filter(isRecord),
      ),
  }
}

function remoteFields(source: Exclude<ChartLocation, { readonly from: 'path' }>): Fields {
  if (source.from === 'unknown') return {}
  const version = ['digest', 'tag', 'version', 'ref'].map((field) => textAt(source, field)).find((one) => one !== '')
  return { repository: source.url, version }
}
