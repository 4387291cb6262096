import { canonical } from '../canonical.ts'
import { valueAt } from '../json.ts'
import { type Resolution, ReviewParser, type Round } from './cache.ts'
import { groupKind, mergePatch, type ParsedFile, textAt } from './documents.ts'
import { ENGINE_RULES } from './engines.ts'
import { isClusterScoped, lossOf } from './kinds.ts'
import { KUSTOMIZATION_FILES, transform } from './kustomize.ts'
import {
  type Build,
  type ManifestObject,
  type RepositoryFiles,
  type ResolvedManifests,
  type Resource,
  type SyncTarget,
  unresolvedBuild,
  type UnresolvedInput,
} from './model.ts'
import { isSameRepository, type NestedSync, nestedSyncs } from './nested-syncs.ts'
import { ancestors, baseName } from './paths.ts'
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
  const old = await resolveCached(before.repository, before.target, parser)
  const earlier = before.target.directory === after.target.directory ? old : undefined
  return [old.resolved, (await resolveInRounds(after.repository, after.target, parser, earlier)).resolved]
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
    const resolved = resolveOnce(reader, target, repository.links ?? new Map())
    if (reader.needed.size === 0) return { resolved, rounds, record: reader.record() }
    if (rounds.length > MAX_ROUNDS) throw tooComplex(`${MAX_ROUNDS} levels of references`)
    if (texts.size + reader.needed.size > MAX_FILES) throw tooComplex(`${MAX_FILES} files`)
    // Reading the kustomizations ahead saves a round for each level of bases.
    const ahead = rounds.length === 1 ? unreadKustomizations(repository, texts).slice(0, MAX_FILES / 5) : []
    paths = [...new Set([...reader.needed, ...ahead])].slice(0, MAX_FILES - texts.size)
  }
}

function unreadKustomizations({ files }: RepositoryFiles, texts: ReadonlyMap<string, unknown>): readonly string[] {
  return [...files.keys()].filter((path) => KUSTOMIZATION_FILES.includes(baseName(path)) && !texts.has(path))
}

function resolveOnce(
  reader: ManifestReader,
  { engine, directory, repositoryUrl }: SyncTarget,
  links: ReadonlyMap<string, string>,
): ResolvedManifests {
  const objects = new Map<string, ManifestObject>()
  const unresolved: UnresolvedInput[] = []
  const fluxSources = new Set(['flux-system'])
  const root: NestedSync = { engine, directory, prunes: true, cascades: true, namespace: 'default' }
  const queue: { readonly sync: NestedSync; readonly parent?: ManifestObject }[] = [{ sync: root }]
  for (const { sync, parent } of queue) {
    const file = parent?.file ?? directory
    const build = reader.reuse(JSON.stringify([sync, file]), () => buildSync(reader, sync, file))
    unresolved.push(...build.unresolved)
    if (reader.below(sync.directory).length === 0)
      unresolved.push({
        reason: 'missing',
        name: sync.directory,
        file,
        line: 1,
        revision: '',
        scope: [],
        mayHoldData: false,
      })
    const added: ManifestObject[] = []
    for (const object of build.resources.filter(isApplied).map((one) => toObject(one, sync, parent))) {
      const known = objects.get(object.id)
      if (known === undefined) added.push(object)
      // Generators that merge into a ConfigMap share its ID.
      objects.set(object.id, known === undefined ? object : withDuplicate(known, object))
    }
    for (const { body, name } of added)
      if (groupKind(body) === 'GitRepository.source.toolkit.fluxcd.io')
        if (isSameRepository(textAt(body, 'spec', 'url'), repositoryUrl)) fluxSources.add(name)
    for (const object of added)
      for (const nested of nestedSyncs(object.body, { reader, repositoryUrl, fluxSources }))
        queue.push({ sync: nested, parent: object })
  }
  const missing = unresolved.filter(({ reason }) => reason === 'missing').map(({ name }) => name)
  const reached = reachedLinks(reader, links, [...queue.map(({ sync }) => sync.directory), ...missing])
  return { files: [...reader.used].sort(), objects: [...objects.values()], unresolved: [...unresolved, ...reached] }
}

function buildSync(reader: ManifestReader, { engine, directory, options, overrides }: NestedSync, file: string): Build {
  return transform(
    reader,
    { fields: overrides, file, directory },
    ENGINE_RULES[engine].read(reader, directory, options),
  )
}

/** The symbolic links and submodules that are at, below or above any of the paths. */
function reachedLinks(
  reader: ManifestReader,
  links: ReadonlyMap<string, string>,
  paths: readonly string[],
): readonly UnresolvedInput[] {
  reader.spend(links.size)
  const [exact, parents] = [new Set(paths), new Set(paths.flatMap(ancestors))]
  return [...links]
    .filter(([link]) => parents.has(link) || [...ancestors(link), link].some((path) => exact.has(path)))
    .filter(([link]) => !link.endsWith('.md'))
    .flatMap(([name, revision]) => unresolvedBuild({ reason: 'link', name, revision }).unresolved)
}

function withDuplicate(known: ManifestObject, { body }: ManifestObject): ManifestObject {
  return lossOf(known.body) === undefined ? { ...known, patches: [...known.patches, JSON.stringify(body)] } : known
}

/** Kustomize drops objects that are marked as local configuration. */
function isApplied({ body, via }: Resource): boolean {
  const local = valueAt(body, 'metadata', 'annotations', 'config.kubernetes.io/local-config')
  return via.length === 0 || local === undefined || local === 'false'
}

function toObject(resource: Resource, sync: NestedSync, parent: ManifestObject | undefined): ManifestObject {
  const { file, line, via, patches, transformers } = resource
  const body = substitute(resource.body, sync.variables)
  const name = textAt(body, 'metadata', 'name')
  const namespace = isClusterScoped(body) ? '' : textAt(body, 'metadata', 'namespace') || sync.namespace
  return {
    id: `${groupKind(body)}/${namespace}/${name}`,
    kind: textAt(body, 'kind'),
    namespace,
    name,
    file,
    line,
    via: parent === undefined ? via : [...via, parent.file, ...parent.via],
    body: valueAt(body, 'metadata', 'namespace') === namespace ? body : mergePatch(body, { metadata: { namespace } }),
    patches,
    transformers: [...transformers, ...(parent?.transformers ?? [])],
    owner: {
      id: parent?.id ?? '',
      engine: sync.engine,
      release: sync.release,
      prunes: sync.prunes,
      cascades: sync.cascades,
    },
  }
}

/** Longer than any name or size. Longer values are not substituted, so that an object cannot grow without bound. */
const MAX_VARIABLE_CHARACTERS = 253

/** Flux's variable substitution. Variables from ConfigMaps and Secrets are unknown and stay as written. */
function substitute(body: Resource['body'], variables: unknown): Resource['body'] {
  if (variables === undefined) return body
  const text = JSON.stringify(body).replace(/\$\{(\w+)(?::?[=-][^{}"]*)?\}/g, (reference, name: string) => {
    const value = textAt(variables, name)
    return value === '' || value.length > MAX_VARIABLE_CHARACTERS ? reference : JSON.stringify(value).slice(1, -1)
  })
  return JSON.parse(text) as Resource['body']
}
