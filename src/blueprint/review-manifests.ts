import { canonical } from '../core/canonical.ts'
import { differingKeys } from '../core/differing-keys.ts'
import { POLICY_FILE, yamlNames } from '../core/layout.ts'
import { type ManifestCache, ReviewParser } from '../core/manifests/cache.ts'
import {
  compareManifests,
  type DataLoss,
  type ManifestChanges,
  NO_CHANGES,
  possibleLoss,
} from '../core/manifests/changes.ts'
import { lossOf } from '../core/manifests/kinds.ts'
import type { RepositoryFiles, ResolvedManifests } from '../core/manifests/model.ts'
import { resolveChange } from '../core/manifests/resolve.ts'
import { Problem } from '../core/model/problem.ts'
import type { ManifestReview } from '../core/report/manifests.ts'
import type { Repository } from '../core/spec/cluster-spec.ts'
import { type BundleChange, compareBundles } from './review-bundle.ts'
import { compareComponents } from './review-components.ts'
import { appsUnitFiles, type ClusterSync, clustersWithEngine, specFiles, syncOf } from './review-target.ts'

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
  const clusters = clustersWithEngine(before).filter((cluster) => userFiles.size > 0 || isTouched(cluster))
  const texts = {
    before: await readExisting(before, [...clusters.flatMap(specFiles), ...clusters.flatMap(appsUnitFiles)]),
    after: await readExisting(after, clusters.filter(isTouched).flatMap(specFiles)),
  }
  const context = { ...change, changed, userFiles, parser: new ReviewParser(cache) }
  const reviews: ManifestReview[] = []
  for (const cluster of clusters) {
    const old = syncOf(cluster, texts.before, change.repository)
    if (old === undefined || old.spec?.lifecycle === 'destroy') continue
    // Without a valid spec with an engine the bundle is not rendered again, so the engine keeps syncing the same directory.
    const proposed = syncOf(cluster, texts.after, change.repository)
    const now = proposed?.spec === undefined ? old : proposed
    const { losses, objects, notes } = combine([
      await compareResolved(context, old, now),
      { ...compareComponents(old.spec, now.spec, now.file), objects: [] },
    ])
    if (losses.length + objects.length + notes.length > 0)
      reviews.push({ cluster, engine: old.target.engine, objects, losses, notes })
  }
  return reviews
}

function readExisting(repository: RepositoryFiles, paths: readonly string[]): Promise<ReadonlyMap<string, string>> {
  return repository.read(paths.filter((path) => repository.files.has(path)))
}

/** Joins comparisons that may overlap. The first one to mention an object describes it. */
function combine(all: readonly ManifestChanges[]): ManifestChanges {
  const keyOf = ({ kind, name }: Pick<DataLoss, 'kind' | 'name'>): string => `${kind} ${name}`
  const append = <T extends Pick<DataLoss, 'kind' | 'name'>>(known: readonly T[], more: readonly T[]): readonly T[] => {
    const keys = new Set(more.length === 0 ? [] : known.map(keyOf))
    return [...known, ...more.filter((one) => !keys.has(keyOf(one)))]
  }
  return all.reduce((known, more) => ({
    losses: append(known.losses, more.losses),
    objects: append(known.objects, more.objects),
    notes: [...known.notes, ...more.notes],
  }))
}

interface ReviewContext extends BundleChange {
  readonly userFiles: ReadonlySet<string>
}

async function compareResolved(context: ReviewContext, old: ClusterSync, now: ClusterSync): Promise<ManifestChanges> {
  try {
    return combine([
      await compareSyncs(context, old, now),
      await compareOldDirectory(context, old, now),
      await compareBundles(context, old, now),
    ])
  } catch (error) {
    if (!(error instanceof Problem) || error.code !== 'manifests.too-complex') throw error
    const fields = { kind: 'the objects of', name: old.target.directory, detail: error.what, file: old.file }
    const revision = [now.target, [...context.userFiles].map((path) => [path, context.after.files.get(path)])]
    return { ...NO_CHANGES, losses: [possibleLoss(fields, revision)] }
  }
}

async function compareSyncs(context: ReviewContext, old: ClusterSync, now: ClusterSync): Promise<ManifestChanges> {
  const { before, after, userFiles, parser } = context
  if (userFiles.size === 0 && canonical(old.target) === canonical(now.target) && sourceOf(old) === sourceOf(now))
    return NO_CHANGES
  const [previous, next] = await resolveChange(
    { repository: before, target: old.target },
    { repository: after, target: now.target },
    parser,
  )
  const changes = compareManifests(previous, next)
  return { ...changes, losses: [...changes.losses, ...sourceLoss(previous, old, now)] }
}

/**
 * When `gitops.apps` moves, the engine may sync the merge from the old directory before it learns of the new one. Flux
 * and Argo CD stop at a directory that is gone. Fleet keeps the old directory until the runner updates its GitRepo.
 */
async function compareOldDirectory(
  context: ReviewContext,
  old: ClusterSync,
  now: ClusterSync,
): Promise<ManifestChanges> {
  const { directory, engine } = old.target
  if (directory === now.target.directory) return NO_CHANGES
  const remains = directory === '' || [...context.after.files.keys()].some((path) => path.startsWith(`${directory}/`))
  if (!remains && engine !== 'fleet') return NO_CHANGES
  const detail = `the engine may sync \`${directory}\` once more before it switches. Copy the files now, and remove the old ones after the switch`
  const { losses } = await compareSyncs(context, old, old)
  return { ...NO_CHANGES, losses: losses.map((loss) => ({ ...loss, certain: false, detail })) }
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
