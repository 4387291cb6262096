import { countTokens } from '../../core/base/input-limits.ts'
import { LimitedMap } from '../../core/base/limited-map.ts'
import { OVERSIZED, type ParsedFile, parseManifest } from '../../core/gitops/documents.ts'
import type { RepositoryFiles, ResolvedManifests } from './model.ts'
import type { PassRecord } from './pass-record.ts'
import { tooComplex } from './too-complex.ts'

/** The limit for parsed files, and that for resolutions. Both count a file that they share. A Worker has 128 MB. */
const CACHE_BYTES = 24 * 1024 * 1024
/** Approximate memory of a cache entry without its content, of a parsed value, and of a resolved object. */
const ENTRY_BYTES = 256
const VALUE_BYTES = 32
const OBJECT_BYTES = 768

/** YAML tokens that one review parses: about 3,000 ordinary manifests. */
const MAX_TOKENS = 1_500_000

interface CachedFile {
  readonly tokens: number
  readonly parsed?: ParsedFile
}

/** One read of a resolution, and the texts that the following pass parsed, in order. */
export interface Round {
  readonly paths: readonly string[]
  readonly texts: ReadonlyMap<string, string>
  readonly parsed: ReadonlyMap<string, ParsedFile>
}

/** A resolution with all that it depends on, besides its target and the listing of its commit. */
export interface Resolution {
  readonly resolved: ResolvedManifests
  readonly rounds: readonly Round[]
  /** Of the last pass. */
  readonly record: PassRecord | undefined
}

/** Both sides of a change as they were resolved. */
interface ChangeResolution {
  readonly base: RepositoryFiles
  readonly sides: readonly [before: ResolvedManifests, after: ResolvedManifests]
}

/** Work that reviews share. Files are keyed by their text and resolutions by their commit, so no entry goes stale. */
export class ManifestCache {
  readonly #files: LimitedMap<CachedFile>
  readonly #resolutions: LimitedMap<Resolution>
  readonly #changes = new WeakMap<RepositoryFiles, Map<string, ChangeResolution>>()

  constructor(bytes = CACHE_BYTES) {
    this.#files = new LimitedMap(bytes)
    this.#resolutions = new LimitedMap(bytes)
  }

  countTokens(text: string): number {
    const known = this.#files.get(text)
    if (known !== undefined) return known.tokens
    const tokens = countTokens(text)
    this.#files.set(text, { tokens }, bytesOf(text))
    return tokens
  }

  parse(text: string): ParsedFile {
    const known = this.#files.get(text)
    if (known?.parsed !== undefined) return known.parsed
    const parsed = parseManifest(text)
    const tokens = parsed.tokens ?? known?.tokens ?? countTokens(text)
    this.#files.set(text, { tokens, parsed }, bytesOf(text, parsed))
    return parsed
  }

  /** The changes that lead to these files, by their targets. They are cached for as long as the caller holds the files. */
  changesTo(files: RepositoryFiles): Map<string, ChangeResolution> {
    const changes = this.#changes.get(files) ?? new Map<string, ChangeResolution>()
    this.#changes.set(files, changes)
    return changes
  }

  resolution(key: string): Resolution | undefined {
    return this.#resolutions.get(key)
  }

  saveResolution(key: string, resolution: Resolution): void {
    const { resolved, rounds, record } = resolution
    const held = new Map<string, ParsedFile | undefined>()
    let bytes =
      ENTRY_BYTES + (record?.bytes ?? 0) + (resolved.objects.length + resolved.unresolved.length) * OBJECT_BYTES
    for (const { paths, texts, parsed } of rounds) {
      bytes += (paths.length + texts.size + parsed.size) * VALUE_BYTES
      for (const text of texts.values()) if (!held.has(text)) held.set(text, undefined)
      for (const [text, file] of parsed) held.set(text, file)
    }
    for (const [text, file] of held) bytes += bytesOf(text, file)
    this.#resolutions.set(key, resolution, bytes)
  }
}

function bytesOf(text: string, { values, characters }: ParsedFile = OVERSIZED): number {
  return ENTRY_BYTES + text.length + characters + values * VALUE_BYTES
}

/**
 * Parses each text once, within one budget. Share it between the commits and clusters of a pull request. A cached file
 * is charged like any other, so that the result does not depend on what is cached.
 */
export class ReviewParser {
  readonly cache: ManifestCache
  readonly #parsed = new Map<string, ParsedFile>()
  #tokens = 0

  constructor(cache = new ManifestCache()) {
    this.cache = cache
  }

  /** @throws Problem `manifests.too-complex` */
  parse(text: string): ParsedFile {
    const known = this.#parsed.get(text)
    if (known !== undefined) return known
    this.#spend(0)
    // Counting first would read every file twice. This way a review exceeds its budget by at most one file.
    const parsed = this.cache.parse(text)
    const tokens = parsed.tokens ?? this.cache.countTokens(text)
    this.#spend(tokens)
    // Aliases expand a few tokens to many values.
    this.#tokens += Math.max(0, parsed.values - tokens)
    this.#parsed.set(text, parsed)
    return parsed
  }

  #spend(tokens: number): void {
    this.#tokens += tokens
    if (this.#tokens > MAX_TOKENS) throw tooComplex(`${MAX_TOKENS} YAML tokens`)
  }
}
