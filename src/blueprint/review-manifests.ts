import { canonical } from '../core/canonical.ts'
import { differingKeys } from '../core/differing-keys.ts'
import { clusterFile, clusterOfFile, gitopsDirectory, pickFile, POLICY_FILE, yamlNames } from '../core/layout.ts'
import { type ManifestCache, ReviewParser } from '../core/manifests/cache.ts'
import { compareManifests, type DataLoss, type ManifestChanges, possibleLoss } from '../core/manifests/changes.ts'
import { parseManifest, textAt } from '../core/manifests/documents.ts'
import { lossOf } from '../core/manifests/kinds.ts'
import type { RepositoryFiles, ResolvedManifests, SyncTarget } from '../core/manifests/model.ts'
import { joinPath } from '../core/manifests/paths.ts'
import { resolveChange } from '../core/manifests/resolve.ts'
import { Problem } from '../core/model/problem.ts'
import type { ManifestReview } from '../core/report/manifests.ts'
import type { ClusterSpec, Repository } from '../core/spec/cluster-spec.ts'
import { compareComponents } from './review-components.ts'
import { parseClusterSpec } from './spec.ts'

/** A repository before and after a change. */
export interface RepositoryChange {
  readonly before: RepositoryFiles
  readonly after: RepositoryFiles
  readonly repository: Repository
}

/** Files that Slipway reads or writes itself. */
const OWN_FILE = /^clusters\/[^/]+\/(?:cluster\.ya?ml$|gitops\/)/

/** For each existing cluster, what its engine will add, change and delete. Clusters without changes are left out. */
export async function reviewManifests(
  change: RepositoryChange,
  cache?: ManifestCache,
): Promise<readonly ManifestReview[]> {
  const { before, after } = change
  const changed = [
    ...differingKeys(before.files, after.files),
    ...differingKeys(before.links ?? new Map(), after.links ?? new Map()),
  ]
  const userFiles = new Set(changed.filter((path) => !OWN_FILE.test(path) && !yamlNames(POLICY_FILE).includes(path)))
  const isTouched = (cluster: string): boolean => changed.some((path) => path.startsWith(`clusters/${cluster}/`))
  const clusters = [...new Set([...before.files.keys()].flatMap((path) => clusterOfFile(path) ?? []))]
    .filter((cluster) => userFiles.size > 0 || isTouched(cluster))
    .sort()
  const touched = clusters.filter(isTouched)
  const specFiles = (names: readonly string[]): readonly string[] => names.map(clusterFile).flatMap(yamlNames)
  const texts = {
    before: await readExisting(before, [...specFiles(clusters), ...clusters.map(appsComponentFile)]),
    after: await readExisting(after, specFiles(touched)),
  }
  const context = { ...change, userFiles, parser: new ReviewParser(cache) }
  const reviews: ManifestReview[] = []
  for (const cluster of clusters) {
    const old = syncOf(cluster, texts.before, change.repository)
    if (old === undefined || old.spec?.lifecycle === 'destroy') continue
    // Without a valid spec with an engine the bundle is not rendered again, so the engine keeps syncing the same directory.
    const proposed = syncOf(cluster, texts.after, change.repository)
    const now = proposed?.spec === undefined ? old : proposed
    const changes = await compareSyncs(context, old, now)
    const { losses: charts, notes: components } = compareComponents(old.spec, now.spec, now.file)
    const [losses, notes] = [
      [...changes.losses, ...charts],
      [...changes.notes, ...components],
    ]
    if (losses.length + changes.objects.length + notes.length > 0)
      reviews.push({ cluster, engine: old.target.engine, objects: changes.objects, losses, notes })
  }
  return reviews
}

function readExisting(repository: RepositoryFiles, paths: readonly string[]): Promise<ReadonlyMap<string, string>> {
  return repository.read(paths.filter((path) => repository.files.has(path)))
}

const appsComponentFile = (name: string): string => `${gitopsDirectory({ name })}/components/apps.yaml`

interface ClusterSync {
  readonly file: string
  readonly spec: ClusterSpec | undefined
  readonly target: SyncTarget
}

/**
 * The directory that a cluster's engine syncs. The committed bundle decides, because it may lag behind the spec. An
 * invalid spec still has a running engine, so its fields are then read as they are. `undefined` for a cluster without an engine.
 */
function syncOf(cluster: string, texts: ReadonlyMap<string, string>, repository: Repository): ClusterSync | undefined {
  const { file, text = '' } = pickFile(clusterFile(cluster), texts)
  const { spec } = parseClusterSpec(text, file, { repository })
  const named = spec?.gitops.engine
  if (named === 'none') return undefined
  const written = spec === undefined ? parseManifest(text).documents[0]?.value : undefined
  const engine = (['argocd', 'fleet'] as const).find((name) => name === textAt(written, 'spec', 'gitops', 'engine'))
  const component = parseManifest(texts.get(appsComponentFile(cluster)) ?? '').documents[0]?.value
  const directory = [
    textAt(component, 'spec', 'path'),
    textAt(component, 'spec', 'source', 'path'),
    spec?.gitops.apps ?? textAt(written, 'spec', 'gitops', 'apps'),
  ].find((path) => path !== '')
  const target = {
    engine: named ?? engine ?? 'flux',
    directory: joinPath('', directory ?? `clusters/${cluster}/apps`) ?? '',
    repositoryUrl: (spec?.gitops.repository ?? repository).sshUrl,
  }
  return { file, spec, target }
}

interface ReviewContext extends RepositoryChange {
  readonly userFiles: ReadonlySet<string>
  readonly parser: ReviewParser
}

async function compareSyncs(context: ReviewContext, old: ClusterSync, now: ClusterSync): Promise<ManifestChanges> {
  const { before, after, userFiles, parser } = context
  if (userFiles.size === 0 && canonical(old.target) === canonical(now.target) && sourceOf(old) === sourceOf(now))
    return { losses: [], objects: [], notes: [] }
  try {
    const [previous, next] = await resolveChange(
      { repository: before, target: old.target },
      { repository: after, target: now.target },
      parser,
    )
    const changes = compareManifests(previous, next)
    return { ...changes, losses: [...changes.losses, ...sourceLoss(previous, old, now)] }
  } catch (error) {
    if (!(error instanceof Problem) || error.code !== 'manifests.too-complex') throw error
    const fields = { kind: 'the objects of', name: old.target.directory, detail: error.what, file: old.file }
    const revision = [now.target, [...userFiles].map((path) => [path, after.files.get(path)])]
    return { losses: [possibleLoss(fields, revision)], objects: [], notes: [] }
  }
}

const sourceOf = ({ spec, target }: ClusterSync): string =>
  `${target.repositoryUrl} ${spec?.gitops.repository.branch ?? ''}`

/** Another repository or branch cannot be read here. */
function sourceLoss(
  { objects, unresolved }: ResolvedManifests,
  old: ClusterSync,
  now: ClusterSync,
): readonly DataLoss[] {
  const holdsData = objects.some(({ body }) => lossOf(body) !== undefined) || unresolved.some((one) => one.mayHoldData)
  if (old.spec === undefined || sourceOf(old) === sourceOf(now) || !holdsData) return []
  const detail = 'the engine switches to another repository or branch, and deletes whatever is missing there'
  return [possibleLoss({ kind: 'the objects of', name: old.target.directory, detail, file: now.file }, sourceOf(now))]
}
