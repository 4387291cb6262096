// Renders the releases that a change affects, and dry-runs its objects. The change is untrusted: the cluster's address,
// its mirrors and the allowed hosts come from the default branch and from `runner.yaml`.
import { parseClusterSpec } from '../../src/blueprint/spec.ts'
import { MASK, withPlainNumbers } from '../../src/core/base/mask-text.ts'
import { childPath } from '../../src/core/base/paths.ts'
import { Problem } from '../../src/core/base/problem.ts'
import type { ReleaseGuess } from '../../src/core/gitops/rendered-review.ts'
import type { ChartRelease } from '../../src/core/model/previews/chart-release.ts'
import type { ChangedObject } from '../../src/core/model/previews/dry-run.ts'
import { limitChanges, type ObjectChange } from '../../src/core/model/previews/object-change.ts'
import { type ObjectsPreview, PREVIEW_LIMITS } from '../../src/core/model/previews/preview.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { clusterFile, pickFile, yamlNames } from '../../src/core/spec/layout.ts'
import { type PreviewScope, previewScope, type ScopedRelease } from '../../src/review/preview-scope.ts'
import {
  compareRendered,
  type ComparedRelease,
  hasExactChart,
  hasExactInput,
  notRendered,
} from '../../src/review/rendered-release.ts'
import { ManifestCache, ReviewParser } from '../../src/review/resolver/cache.ts'
import type { RepositoryChange } from '../../src/review/review-manifests.ts'
import { type Clock, monotonicNow } from '../../src/ports/clock.ts'
import type { Log } from '../../src/ports/log.ts'
import { redact } from '../../src/secrets/redact.ts'
import { chartCache } from '../clients/charts/cache.ts'
import { type ChartFiles, renderChange, type RenderContext } from '../clients/charts/render.ts'
import type { Rejection } from '../clients/charts/template.ts'
import { createDialer } from '../clients/dial.ts'
import { systemClock } from '../clients/system-clock.ts'
import type { RunnerConfig } from '../config.ts'
import { factsArchive } from '../state/facts-archive.ts'
import { fileKeystore, type Keystore } from '../state/keystore.ts'
import { repositoryOfCluster } from '../state/stored-clusters.ts'
import { siteProblems } from './policy/policy.ts'

export interface ObjectsRequest {
  readonly cluster: string
  /** The default branch, and what the merge would leave. */
  readonly change: RepositoryChange
  /** The default branch, if `change` starts from another commit, which may itself be unmerged. */
  readonly defaultBranch?: RepositoryChange['before'] | undefined
  /** The cache of a review of the same change, in place of this process's own. */
  readonly cache?: ManifestCache | undefined
  /** The same files as bytes, for charts in the repository. */
  readonly chartFiles: Readonly<Record<'before' | 'after', ChartFiles>>
  readonly charts: boolean
  readonly dryRun: boolean
}

export interface ObjectsSite {
  /** Absent on a machine without `runner.yaml`, which renders and cannot dry-run. */
  readonly runner?: SiteRunner | undefined
  /** A user started it, so `helm` may come from `PATH` and run without a memory limit. */
  readonly isTrusted?: boolean
  /** The result goes only to that user's terminal, so every release is rendered, and helm's messages are logged. */
  readonly isLocal?: boolean
  readonly clock: Clock
  readonly log: Pick<Log, 'warn'>
}

interface SiteRunner {
  readonly config: RunnerConfig
  readonly keys: Keystore
  /** The repository's ID and name, if the request comes from the app. */
  readonly enrolled?: { readonly repository: string; readonly fullName: string } | undefined
}

export interface PreviewedChange {
  readonly result: ObjectsPreview
  /** For `withRendered`. */
  readonly guesses: readonly ReleaseGuess[]
}

/** Successive pushes to a branch usually need the same charts. */
const CACHE = chartCache()
/** Without it, each preview would parse the whole repository. Enough for about 1,000 manifests. */
const MANIFESTS = new ManifestCache(8 * 1024 * 1024)

/**
 * Previews a working copy, as `slipway diff` does. Changes nothing.
 * @throws Problem `manifests.too-complex`
 */
export function previewWorkingCopy(
  config: RunnerConfig | undefined,
  request: ObjectsRequest,
  log: ObjectsSite['log'],
  signal: AbortSignal,
): Promise<PreviewedChange> {
  const runner = config && { config, keys: fileKeystore(config.state) }
  return previewObjects(request, { runner, isTrusted: true, isLocal: true, clock: systemClock, log }, signal)
}

/** @throws Problem `manifests.too-complex` */
export async function previewObjects(
  request: ObjectsRequest,
  site: ObjectsSite,
  signal: AbortSignal,
): Promise<PreviewedChange> {
  const scope = await previewScope(request.change, request.cluster, new ReviewParser(request.cache ?? MANIFESTS))
  const spec = await currentSpec(request)
  const isRendered = scope !== undefined && request.charts && scope.releases.length > 0
  const compared = isRendered ? await renderReleases(scope, spec, request, site, signal) : []
  const objects = [...(scope?.objects ?? []), ...compared.flatMap(({ changed }) => changed)]
  const result: ObjectsPreview = {
    kind: 'objects',
    releases: compared.map(({ release }) => release),
    omittedReleases: request.charts ? (scope?.releases.length ?? 0) - compared.length : 0,
    changes: { objects: [], omitted: 0 },
    ...(request.dryRun && objects.length > 0 && (await dryRun(objects, spec, site, signal))),
  }
  const differences = compared.flatMap((one) => one.differences)
  return { result: withChanges(result, differences), guesses: scope?.releases ?? [] }
}

/** The cluster on the default branch, if its file is valid there. */
async function currentSpec({ change, cluster, defaultBranch }: ObjectsRequest): Promise<ClusterSpec | undefined> {
  const { repository } = change
  const before = defaultBranch ?? change.before
  const texts = await before.read(yamlNames(clusterFile(cluster)).filter((path) => before.files.has(path)))
  const { file, text } = pickFile(clusterFile(cluster), texts)
  return text === undefined ? undefined : parseClusterSpec(text, file, { repository }).spec
}

/** The hosts that the cluster gets charts from on the default branch. */
async function currentHosts(scope: PreviewScope, request: ObjectsRequest): Promise<readonly string[]> {
  const { change, cluster, defaultBranch } = request
  if (defaultBranch === undefined) return scope.chartHosts
  const unchanged = { ...change, before: defaultBranch, after: defaultBranch }
  return (await previewScope(unchanged, cluster, new ReviewParser(request.cache ?? MANIFESTS)))?.chartHosts ?? []
}

const repositoryIn = ({ enrolled, keys }: SiteRunner, spec: ClusterSpec): string =>
  enrolled?.repository ?? repositoryOfCluster(keys, spec)

async function renderReleases(
  scope: PreviewScope,
  spec: ClusterSpec | undefined,
  request: ObjectsRequest,
  { runner, isTrusted = false, isLocal = false, clock, log }: ObjectsSite,
  signal: AbortSignal,
): Promise<readonly ComparedRelease[]> {
  const { engine, releases } = scope
  const facts = runner && spec && factsArchive(runner.keys).last(repositoryIn(runner, spec), spec.name)
  const context = {
    dial: createDialer(runner?.config.proxy),
    hosts: [...(await currentHosts(scope, request)), ...(runner?.config.previews?.chartHosts ?? [])],
    mirrors: spec?.mirrors.charts ?? {},
    cache: CACHE,
    helm: runner?.config.tools.helm ?? (isTrusted ? 'helm' : undefined),
    isTrusted,
    apiVersions: facts?.health?.inventory?.apiVersions,
    kubernetesVersion: facts?.kubernetes?.version ?? (spec?.imported ? undefined : spec?.kubernetes.version),
    signal,
  }
  const deadline = isLocal ? Infinity : monotonicNow(clock) + PREVIEW_LIMITS.renderMinutes * 60_000
  const compared: ComparedRelease[] = []
  for (const release of isLocal ? releases : releases.slice(0, PREVIEW_LIMITS.releases)) {
    signal.throwIfAborted()
    compared.push(
      monotonicNow(clock) < deadline
        ? await renderRelease(context, engine, release, request.chartFiles, isLocal ? log : undefined)
        : notRendered(release, { reason: 'time-limit' }),
    )
  }
  return compared
}

/** @param terminal - Gets helm's message, which must not reach a result or a runner's log. */
async function renderRelease(
  context: RenderContext,
  engine: PreviewScope['engine'],
  release: ScopedRelease,
  files: ObjectsRequest['chartFiles'],
  terminal: ObjectsSite['log'] | undefined,
): Promise<ComparedRelease> {
  const rejections: Rejection[] = []
  const rendered = await renderChange({ ...context, onRejected: (one) => rejections.push(one) }, release, files)
  if (!('failure' in rendered)) return compareRendered(engine, release, rendered)
  const { failure: reason, side, location, missing } = rendered
  const { before, after, name } = release
  const [rejection] = rejections
  const secrets = [before, after].flatMap((one) => one?.secrets ?? []).toSorted((a, b) => b.length - a.length)
  const message = secrets.reduce((text, one) => text.replaceAll(one, MASK), withPlainNumbers(rejection?.message ?? ''))
  for (const line of redact(message).split('\n')) if (line.trim() !== '') terminal?.warn(`helm, for ${name}: ${line}`)
  // A name or a version with these characters may be a template that the engine fills in.
  const isMissing = missing !== undefined && hasExactChart(after) && !/[{$]/.test(after.chart + missing)
  const isCertain =
    side === 'after' &&
    (isMissing || (rejection?.isCertain === true && hasExactInput(after))) &&
    (before === undefined || !('failure' in (await renderChange(context, { before, after: undefined }, files))))
  return notRendered(release, {
    reason,
    side: side === 'before' ? 'base' : 'head',
    location,
    ...(isCertain && { isCertain }),
    ...(isCertain && isMissing && { place: await placeOfVersion(after, missing, files.after) }),
  })
}

const VERSION_KEY = /^[^#]{0,1000}\b(?:version|targetRevision|tag|semver|digest)["']?:/

/** The line that names a version, or the start of the object if a patch or a variable sets it. */
async function placeOfVersion(
  release: ChartRelease,
  version: string,
  files: ChartFiles,
): Promise<Pick<ChartRelease, 'file' | 'line'>> {
  const { source, versionAt = release } = release
  const { file, line } = source.from === 'path' ? { file: childPath(source.path, 'Chart.yaml'), line: 1 } : versionAt
  const bytes = files.files.has(file) ? (await files.readBytes([file])).get(file) : undefined
  const rest = new TextDecoder()
    .decode(bytes)
    .split('\n')
    .slice(line - 1)
  const [document = ''] = rest.join('\n').split('\n---', 1)
  const offset = document.split('\n').findIndex((text) => VERSION_KEY.test(text) && text.includes(version))
  return { file, line: line + Math.max(0, offset) }
}

async function dryRun(
  objects: readonly ChangedObject[],
  spec: ClusterSpec | undefined,
  { runner, log }: ObjectsSite,
  signal: AbortSignal,
): Promise<Pick<ObjectsPreview, 'dryRun' | 'noDryRun'>> {
  if (spec === undefined) return { noDryRun: 'spec' }
  if (runner === undefined || siteProblems(spec, runner.enrolled?.fullName, runner.config).length > 0)
    return { noDryRun: 'denied' }
  // Loaded here, so that rendering alone needs neither the SSH nor the Kubernetes client.
  const [{ openLan }, { noRegistration }, { dryRunObjects }] = await Promise.all([
    import('./open-lan.ts'),
    import('./lan-session.ts'),
    import('../cluster/dry-run.ts'),
  ])
  try {
    const input = { repository: repositoryIn(runner, spec), spec, fence: 0, registerDeployKey: noRegistration }
    await using lan = await openLan(runner.config, runner.keys, input)
    return { dryRun: await dryRunObjects(lan, objects, signal) }
  } catch (error) {
    if (signal.aborted || !(error instanceof Problem)) throw error
    log.warn(`cannot reach ${spec.name} for a dry run`, { error: redact(error.what) })
    return { noDryRun: 'unreachable' }
  }
}

/** Gives the differences the room that losses and rejections leave. */
function withChanges(result: ObjectsPreview, differences: readonly ObjectChange[]): ObjectsPreview {
  const sizeOf = (value: unknown): number => JSON.stringify(value).length
  const room = PREVIEW_LIMITS.result - sizeOf(result)
  const bare = limitChanges(differences, 0)
  if (sizeOf(bare) > room) return { ...result, changes: { objects: [], omitted: differences.length } }
  // Each field also takes a comma.
  return { ...result, changes: limitChanges(differences, 0.9 * (room - sizeOf(bare))) }
}
