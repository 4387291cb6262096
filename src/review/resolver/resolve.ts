import { canonical } from '../../core/base/canonical.ts'
import { type Resolution, ReviewParser, type Round } from './cache.ts'
import type { ParsedFile } from '../../core/gitops/documents.ts'
import { KUSTOMIZATION_FILES } from './kustomize.ts'
import type { RepositoryFiles, ResolvedManifests, SyncTarget } from './model.ts'
import { resolvePass } from './pass.ts'
import { baseName } from '../../core/base/paths.ts'
import { ManifestReader } from './reader.ts'
import { tooComplex } from './too-complex.ts'

/** Batches of reads, one for each level of references that leaves the files read so far. */
const MAX_ROUNDS = 12
/** Files that are fetched for one directory. */
const MAX_FILES = 5_000
/** Characters that are parsed for one directory. */
const MAX_CHARACTERS = 16 * 1024 * 1024

/**
 * Determines which files a GitOps engine reads from a directory and which objects it applies. Follows kustomize bases
 * and components anywhere in the repository, and Kustomizations, Applications and GitRepos that point back into it.
 * Nothing is downloaded, decrypted or executed: such input is returned as unresolved.
 * @throws Problem `manifests.too-complex`
 *
 * @example
 * const { files, objects } = await resolveManifests(commit, { engine: 'flux', directory: 'apps', repositoryUrl })
 */
export async function resolveManifests(
  repository: RepositoryFiles,
  target: SyncTarget,
  parser = new ReviewParser(),
): Promise<ResolvedManifests> {
  return (await resolveCached(repository, target, parser)).resolved
}

interface Side {
  readonly repository: RepositoryFiles
  readonly target: SyncTarget
}

/** Both sides of a change, and the target after it. */
export interface ResolvedChange {
  readonly target: SyncTarget
  readonly before: ResolvedManifests
  readonly after: ResolvedManifests
}

/**
 * Resolves a directory before and after a change. The second side starts with the files that the first one needed, so
 * it usually takes one pass, and builds only the kustomizations that read something that has changed.
 * @throws Problem `manifests.too-complex`
 */
export async function resolveChange(
  before: Side,
  after: Side,
  parser: ReviewParser,
): Promise<readonly [before: ResolvedManifests, after: ResolvedManifests]> {
  // The review and the scope of its preview resolve the same change.
  const [changes, key] = [parser.cache.changesTo(after.repository), canonical([before.target, after.target])]
  const known = changes.get(key)
  if (known?.base === before.repository) return known.sides
  const old = await resolveCached(before.repository, before.target, parser)
  const earlier = before.target.directory === after.target.directory ? old : undefined
  const sides = [
    old.resolved,
    (await resolveInRounds(after.repository, after.target, parser, earlier)).resolved,
  ] as const
  changes.set(key, { base: before.repository, sides })
  return sides
}

async function resolveCached(
  repository: RepositoryFiles,
  target: SyncTarget,
  parser: ReviewParser,
): Promise<Resolution> {
  if (repository.commit === undefined) return resolveInRounds(repository, target, parser)
  const key = canonical([repository.commit, target])
  const cached = parser.cache.resolution(key)
  if (cached !== undefined && (await hasSameInput(cached, repository, parser))) return cached
  const resolution = await resolveInRounds(repository, target, parser)
  parser.cache.saveResolution(key, resolution)
  return resolution
}

/**
 * Repeats the reads and parses of a resolution, up to the first with another result. That charges the review's budgets
 * as resolving would, and notices a file that a budget excluded only then or only now.
 */
async function hasSameInput(cached: Resolution, repository: RepositoryFiles, parser: ReviewParser): Promise<boolean> {
  for (const { paths, texts, parsed } of cached.rounds) {
    const read = await repository.read(paths)
    if (paths.some((path) => read.get(path) !== texts.get(path))) return false
    for (const [text, file] of parsed) if (parser.parse(text) !== file) return false
  }
  return true
}

/** Alternates between reading files and a pass over those read so far, until a pass needs no further file. */
async function resolveInRounds(
  repository: RepositoryFiles,
  target: SyncTarget,
  parser: ReviewParser,
  earlier?: Resolution,
): Promise<Resolution> {
  const texts = new Map<string, string | undefined>()
  const rounds: Round[] = []
  let characters = 0
  const known = earlier?.rounds.flatMap(({ paths }) => paths) ?? []
  for (let paths = known.filter((path) => repository.files.has(path)); ;) {
    const read = await repository.read(paths)
    for (const path of paths) {
      const text = read.get(path)
      // A single huge file is reported as unread, by name.
      const fits = text !== undefined && text.length <= MAX_CHARACTERS
      if (fits) characters += text.length
      texts.set(path, fits ? text : undefined)
    }
    if (characters > MAX_CHARACTERS) throw tooComplex(`${MAX_CHARACTERS / 1024 / 1024} MiB of files`)
    const parsed = new Map<string, ParsedFile>()
    rounds.push({ paths, texts: read, parsed })
    const parse = (text: string): ParsedFile => {
      const file = parser.parse(text)
      parsed.set(text, file)
      return file
    }
    const reader = new ManifestReader({ files: repository.files, texts }, parse, earlier?.record)
    const resolved = resolvePass(reader, target, repository.links ?? new Map())
    if (reader.needed.size === 0) return { resolved, rounds, record: reader.record() }
    if (rounds.length > MAX_ROUNDS) throw tooComplex(`${MAX_ROUNDS} levels of references`)
    if (texts.size + reader.needed.size > MAX_FILES) throw tooComplex(`${MAX_FILES} files`)
    // Reading the kustomizations ahead saves a round for each level of bases.
    const ahead =
      rounds.length === 1 && target.within === undefined
        ? unreadKustomizations(repository, texts).slice(0, MAX_FILES / 5)
        : []
    paths = [...new Set([...reader.needed, ...ahead])].slice(0, MAX_FILES - texts.size)
  }
}

function unreadKustomizations({ files }: RepositoryFiles, texts: ReadonlyMap<string, unknown>): readonly string[] {
  return [...files.keys()].filter((path) => KUSTOMIZATION_FILES.includes(baseName(path)) && !texts.has(path))
}
