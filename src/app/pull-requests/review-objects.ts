import { type RepositoryChange, reviewManifests } from '../../blueprint/review-manifests.ts'
import { sha256Hex } from '../../core/canonical.ts'
import { differingKeys } from '../../core/differing-keys.ts'
import { possibleLoss } from '../../core/manifests/changes.ts'
import type { RepositoryFiles } from '../../core/manifests/model.ts'
import { mergeText } from '../../core/merge-text.ts'
import type { ManifestReview } from '../../core/report/manifests.ts'
import { BATCH_FILES, type RepoInfo } from '../../ports/forge.ts'
import { type App, forgeOf } from '../app.ts'
import { permanentProblem } from '../permanent-problem.ts'
import type { Comparison } from './affected-clusters.ts'
import { reviewTooLarge } from './read-budget.ts'

/** Text that is downloaded from one commit. */
const MAX_CHARACTERS = 16 * 1024 * 1024
/** Files that both sides changed and that are merged line by line. For the others, the head's version is used. */
const MAX_MERGED_FILES = 20
/** New SOPS files that are read. The secrets check needs the remaining requests, and a new manifest removes nothing. */
const MAX_NEW_SECRETS = 100

/**
 * Compares the user's objects on the base branch with those after the merge. It reads only the repository, so forks are
 * treated the same.
 * @param bundles - The files that Slipway is about to commit to the branch; `null` deletes.
 */
export async function reviewObjects(
  app: App,
  info: RepoInfo,
  comparison: Comparison,
  bundles: ReadonlyMap<string, string | null>,
): Promise<readonly ManifestReview[]> {
  const { head, base, mergeBase } = comparison
  if (base.commit === undefined || base.trees.size + head.trees.size === 0) return []
  try {
    const commits = { tip: base.commit, mergeBase: mergeBase.commit ?? base.commit, head: head.commit }
    const change = await mergeResult(app, info, commits)
    return await reviewManifests({ ...change, after: withFiles(change.after, bundles) }, app.manifestCache)
  } catch (error) {
    const { what } = permanentProblem(error)
    const fields = { kind: 'the objects of', name: info.fullName, detail: what, file: 'clusters' }
    const losses = [possibleLoss(fields, head.commit)]
    return [{ cluster: 'all clusters', losses, objects: [], notes: [] }]
  }
}

function withFiles(repository: RepositoryFiles, texts: ReadonlyMap<string, string | null>): RepositoryFiles {
  if (texts.size === 0) return repository
  const files = new Map(repository.files)
  const written = new Map<string, string>()
  for (const [path, text] of texts) {
    if (text === null) files.delete(path)
    else {
      files.set(path, sha256Hex(text))
      written.set(path, text)
    }
  }
  const read: RepositoryFiles['read'] = async (paths) =>
    new Map([...(await repository.read(paths.filter((path) => !texts.has(path)))), ...written])
  return { ...repository, files, read }
}

/** The branch may have gained a claim, or a reference to a changed base, since the pull request left it. */
export async function mergeResult(
  app: App,
  info: RepoInfo,
  commits: { readonly tip: string; readonly mergeBase: string; readonly head: string },
): Promise<RepositoryChange> {
  const tip = await filesAt(app, info, commits.tip)
  const origin = commits.mergeBase === commits.tip ? tip : await filesAt(app, info, commits.mergeBase)
  const head = await filesAt(app, info, commits.head)
  const { changed, merged: files } = mergeListings(origin.files, head.files, tip.files)
  const { merged: links } = mergeListings(origin.links, head.links, tip.links)
  const both = changed
    .filter((path) => origin.files.get(path) !== tip.files.get(path) && /\.(?:ya?ml|json)$/.test(path))
    .slice(0, MAX_MERGED_FILES)
  const sides = [await origin.read(both), await head.read(both), await tip.read(both)]
  const merged = new Map<string, string>()
  for (const path of both) {
    const [original, ours, theirs] = sides.map((side) => side.get(path))
    const text = ours === undefined || theirs === undefined ? undefined : mergeText(original ?? '', ours, theirs)
    if (text === undefined) continue
    merged.set(path, text)
    files.set(path, sha256Hex(text))
  }
  const addedSecrets = changed.filter((path) => /\.sops\.\w+$/.test(path) && !tip.files.has(path))
  const known = new Set(addedSecrets.length === 0 ? [] : tip.files.values())
  const skipped = new Set(addedSecrets.filter((path) => !known.has(files.get(path) ?? '')).slice(MAX_NEW_SECRETS))
  const fromHead = new Set(changed)
  const read: RepositoryFiles['read'] = async (requested) => {
    const paths = requested.filter((path) => !skipped.has(path))
    const texts = await tip.read(paths.filter((path) => !fromHead.has(path)))
    for (const [path, text] of [...(await head.read(paths.filter((one) => fromHead.has(one)))), ...merged])
      texts.set(path, text)
    return texts
  }
  return { before: tip, after: { files, links, read }, repository: info.git }
}

type Listing = ReadonlyMap<string, string>

/** Applies the head's changes to the tip's listing. */
function mergeListings(origin: Listing, head: Listing, tip: Listing) {
  const changed = differingKeys(origin, head).filter((path) => tip.get(path) !== head.get(path))
  const merged = new Map(tip)
  for (const path of changed) {
    const blob = head.get(path)
    if (blob === undefined) merged.delete(path)
    else merged.set(path, blob)
  }
  return { changed, merged }
}

interface CommitFiles extends Required<RepositoryFiles> {
  read(paths: readonly string[]): Promise<Map<string, string>>
}

/** Lists a commit, and reads each of its files at most once. */
async function filesAt(app: App, info: RepoInfo, commit: string): Promise<CommitFiles> {
  const forge = forgeOf(app, info)
  const texts = new Map<string, string | undefined>()
  let characters = 0
  return {
    commit,
    files: await forge.listFiles(info, commit, ''),
    links: await forge.listLinks(info, commit),
    async read(paths) {
      const queue = paths.filter((path) => !texts.has(path))
      while (queue.length > 0) {
        if (characters > MAX_CHARACTERS)
          throw reviewTooLarge(info, queue[0] ?? '', `${MAX_CHARACTERS / 1024 / 1024} MiB on either side`)
        const batch = await forge.readBatch(info, commit, queue.splice(0, BATCH_FILES))
        for (const [path, file] of batch.files) {
          texts.set(path, file.kind === 'text' ? file.text : undefined)
          if (file.kind === 'text') characters += file.text.length
        }
        queue.unshift(...batch.remaining)
      }
      const found = new Map<string, string>()
      for (const path of paths) {
        const text = texts.get(path)
        if (text !== undefined) found.set(path, text)
      }
      return found
    },
  }
}

/** The keys under which losses are approved. */
export function lossKeys(reviews: readonly ManifestReview[]): readonly string[] {
  return reviews.flatMap(({ cluster, losses }) => losses.map(({ fingerprint }) => `${cluster}/${fingerprint}`))
}
