import { withInstalledRancher } from '../../../templates/components/rancher.ts'
import { canonical } from '../../core/base/canonical.ts'
import { valueAt } from '../../core/base/records.ts'
import { markedVersion } from '../../core/gitops/bundle-directory.ts'
import { fixedFaults } from '../../core/gitops/fixed-faults.ts'
import type { DataLoss, ManifestChanges } from '../../core/gitops/manifest-review.ts'
import { gitopsDirectory } from '../../core/spec/layout.ts'
import type { ReviewParser } from '../resolver/cache.ts'
import { compareManifests, NO_CHANGES, possibleLoss } from './changes.ts'
import { isSameJson } from '../../core/gitops/documents.ts'
import type { RepositoryFiles, ResolvedManifests, SyncTarget } from '../resolver/model.ts'
import { resolveChange, type ResolvedChange } from '../resolver/resolve.ts'
import { blueprint } from '../../blueprint/blueprint.ts'
import { isStatelessComponent } from './components.ts'
import type { ClusterSync } from './target.ts'

export interface BundleChange {
  readonly before: RepositoryFiles
  readonly after: RepositoryFiles
  /** The paths that differ. */
  readonly changed: readonly string[]
  readonly parser: ReviewParser
  /** Receives each resolution of the user's own directories. */
  readonly resolved: ResolvedChange[]
}

/**
 * What the engine does when the files under `gitops/` change. They need not follow the spec: a fork may edit them, and a
 * bundle may catch up with a direct push or with a new release of Slipway.
 */
export async function compareBundles(
  change: BundleChange,
  old: ClusterSync,
  now: ClusterSync,
): Promise<ManifestChanges> {
  const { before, after, parser } = change
  const root = gitopsDirectory({ name: old.cluster })
  const isInBundle = (path: string): boolean => path.startsWith(`${root}/`)
  const changed = change.changed.filter(isInBundle)
  const committed = changed.length === 0 ? [] : [...before.files.keys()].filter(isInBundle)
  // An imported cluster outlives `lifecycle: destroy`.
  const isDestroyed = now.spec?.lifecycle === 'destroy' && now.spec.imported === undefined
  if (committed.length === 0 || isDestroyed) return NO_CHANGES
  if (![...after.files.keys()].some(isInBundle))
    return { ...NO_CHANGES, notes: [`\`${root}\` is removed: a running engine reports an error, and prunes nothing`] }
  // One batch here saves a request for each level of references.
  const installed = await before.read(committed)
  const texts = await after.read(changed.filter((path) => after.files.has(path)))
  const rendered = now.spec && blueprint(withInstalledRancher(now.spec, markedVersion(installed, 'rancher'))).bundle
  const edited = changed.filter((path) => rendered?.get(path) !== texts.get(path))

  const { engine, repositoryUrl } = old.target
  const whole = { engine, repositoryUrl, directory: engine === 'fleet' ? `${root}/fleet` : root }
  const resolve = (target: SyncTarget) =>
    resolveChange({ repository: before, target }, { repository: after, target }, parser)
  let [previous, next] = await resolve({ ...whole, within: root })
  // The user's directories are read only if the bundle syncs them differently.
  if (!isSameJson(previous.outside, next.outside)) [previous, next] = await resolve(whole)

  const { losses, objects } = compareManifests(previous, next)
  const isExplained = ({ file }: DataLoss): boolean => {
    const name = componentOf(file, root)
    if (name === undefined) return false
    const followsSpec = !edited.some((path) => componentOf(path, root) === name)
    return (followsSpec && isChangedBySpec(name, old, now)) || isStatelessComponent(name, now.spec ?? old.spec)
  }
  return {
    losses: [
      ...losses.filter((loss) => !isExplained(loss)),
      ...(edited.length === 0 ? [] : sourceLoss(previous, next, root)),
    ],
    objects: objects.filter(({ file }) => !isInBundle(file)),
    notes: [
      ...fixedFaults(installed, texts),
      ...edited.map((path) => `\`${path}\` is not what the cluster file renders, and the engine applies it as it is`),
    ],
  }
}

function componentOf(path: string, root: string): string | undefined {
  if (!path.startsWith(`${root}/`)) return undefined
  return /^(?:components|objects)\/([^/]+?)(?:\/|\.yaml$)/.exec(path.slice(root.length + 1))?.[1]
}

/** Such a change is judged by `compareComponents`, with or without its bundle. */
function isChangedBySpec(component: string, old: ClusterSync, now: ClusterSync): boolean {
  const [was, is] = [old, now].map(
    ({ spec }) => spec && blueprint(spec).components.find(({ name }) => name === component),
  )
  return was !== undefined && !isSameJson(was, is)
}

/** The fields that say where the engine gets the bundle or the user's directories from. */
const SOURCE_FIELDS: Readonly<Record<string, readonly string[]>> = {
  'GitRepository.source.toolkit.fluxcd.io/flux-system/flux-system': ['url', 'ref', 'ignore', 'sparseCheckout'],
  'Kustomization.kustomize.toolkit.fluxcd.io/flux-system/flux-system': [
    'path',
    'sourceRef',
    'patches',
    'targetNamespace',
  ],
  'Application.argoproj.io/argocd/slipway': ['source', 'sources'],
  'Application.argoproj.io/argocd/apps': ['source.targetRevision'],
}

function sourceLoss(before: ResolvedManifests, after: ResolvedManifests, root: string): readonly DataLoss[] {
  return after.objects.flatMap(({ id, body, file }) => {
    const fields = SOURCE_FIELDS[id] ?? []
    const previous = fields.length === 0 ? undefined : before.objects.find((one) => one.id === id)
    const sourceOf = (object: unknown): string =>
      canonical(fields.map((field) => valueAt(object, 'spec', ...field.split('.'))))
    if (previous === undefined || sourceOf(previous.body) === sourceOf(body)) return []
    const detail = 'the engine switches to another repository, branch or path, and deletes whatever is missing there'
    return [possibleLoss({ kind: 'the objects of', name: root, detail, file }, sourceOf(body))]
  })
}
