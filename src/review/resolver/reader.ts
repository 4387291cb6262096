import { type Fields, isRecord, textAt } from '../../core/base/records.ts'
import { asYaml11, type ParsedFile } from '../../core/gitops/documents.ts'
import { mentionsData } from './kinds.ts'
import { documentFaults } from './kustomization-shape.ts'
import {
  type Build,
  type BuildError,
  concatBuilds,
  type Doubt,
  EMPTY_BUILD,
  type Resource,
  unresolvedBuild,
} from './model.ts'
import {
  type FindBuild,
  type Observation,
  type PassInput,
  type PassRecord,
  PassRecorder,
  unaffectedBuilds,
} from './pass-record.ts'
import { ancestors, childPath, directoryOf, type IgnoreRule } from '../../core/base/paths.ts'
import { tooComplex } from './too-complex.ts'

/** Files visited, objects transformed and ignore rules matched in one pass. A base may be included many times. */
const MAX_STEPS = 500_000

/** One pass over a repository, with the files that have been fetched so far. */
export class ManifestReader {
  /** The files that this pass used. */
  readonly used = new Set<string>()
  /** Those that the engine takes for manifests. */
  readonly manifests = new Set<string>()
  /** The files that it needed and that have not been fetched yet. */
  readonly needed = new Set<string>()
  /** In the order in which they were found. */
  readonly errors: (BuildError | Doubt)[] = []
  readonly #files: ReadonlyMap<string, string>
  readonly #texts: ReadonlyMap<string, string | undefined>
  readonly #parse: (text: string) => ParsedFile
  readonly #findEarlier: FindBuild | undefined
  readonly #recorder = new PassRecorder()
  #sorted: readonly string[] | undefined
  #directories: readonly string[] | undefined
  readonly #rules = new Map<string, readonly IgnoreRule[]>()
  #steps = 0

  /** @param earlier - A pass over a similar commit, whose builds are reused. */
  constructor({ files, texts }: PassInput, parse: (text: string) => ParsedFile, earlier?: PassRecord) {
    this.#files = files
    this.#texts = texts
    this.#parse = parse
    this.#findEarlier = earlier && unaffectedBuilds(earlier, { files, texts })
  }

  /** What a later pass can reuse. `undefined` if this one lacked files or was too large. */
  record(): PassRecord | undefined {
    return this.needed.size > 0 ? undefined : this.#recorder.finish({ files: this.#files, texts: this.#texts })
  }

  /**
   * Takes a build from the earlier pass if nothing that it read there has changed.
   * @param key - Everything that `compute` depends on, besides what it reads from this reader.
   */
  reuse(key: string, compute: () => Build): Build {
    const [start, steps] = [this.#recorder.position, this.#steps]
    const earlier = this.#findEarlier?.(key)
    for (const observation of earlier?.observations ?? []) this.#observe(observation)
    this.spend(earlier?.steps ?? 0)
    const build = earlier?.build ?? compute()
    this.#recorder.addBuild(key, { build, start, end: this.#recorder.position, steps: this.#steps - steps })
    return build
  }

  /** Every method that looks at the files or their texts must call this, or {@link reuse} returns outdated builds. */
  #observe(observation: Observation): void {
    this.#recorder.addObservation(observation)
    if (observation.of === 'content') this.used.add(observation.path)
    if (observation.asManifest === true) this.manifests.add(observation.path)
    if (observation.error !== undefined) this.errors.push(observation.error)
  }

  /** Records an error of the current build, so that reusing the build repeats it. */
  reject(error: BuildError | Doubt): void {
    this.spend(1)
    this.#observe({ of: 'existence', path: error.file, error })
  }

  /** Does so for what is not certain. */
  doubt(file: string, clauses: readonly string[], reason: Doubt['reason'] = 'doubt'): void {
    for (const what of clauses) this.reject({ reason, what, file })
  }

  /** Does so for a file that the engine cannot parse. */
  rejectMalformed(file: string, { isMalformed, invalidLine: line = 1 }: ParsedFile): void {
    if (isMalformed) this.reject({ reason: 'syntax', what: 'the file is not valid YAML', file, line })
  }

  /** @throws Problem `manifests.too-complex` */
  spend(steps: number): void {
    this.#steps += steps
    if (this.#steps > MAX_STEPS) throw tooComplex(`${MAX_STEPS} steps`)
  }

  isFile(path: string): boolean {
    this.#observe({ of: 'existence', path })
    return this.#files.has(path)
  }

  /** All files below a directory, sorted. Empty if it does not exist. */
  below(directory: string): readonly string[] {
    this.#observe({ of: 'directory', path: directory })
    const all = this.#paths()
    // `0` is the character after `/`.
    const paths = directory === '' ? all : all.slice(lowerBound(all, `${directory}/`), lowerBound(all, `${directory}0`))
    this.spend(1 + paths.length / 10)
    return paths
  }

  /** The files below a directory with their revisions. Unlike {@link revision}, this does not count them as used. */
  revisionsBelow(directory: string): readonly string[] {
    return this.below(directory).map((path) => `${path} ${this.#files.get(path)}`)
  }

  directories(): readonly string[] {
    this.#observe({ of: 'directory', path: '' })
    this.#directories ??= [...new Set(this.#paths().flatMap(ancestors))]
    this.spend(this.#directories.length)
    return this.#directories
  }

  #paths(): readonly string[] {
    return (this.#sorted ??= [...this.#files.keys()].sort())
  }

  /** Records that the engine reads a file, without fetching it, and returns its revision. */
  revision(path: string): string {
    const revision = this.#files.get(path)
    this.#observe({ of: revision === undefined ? 'existence' : 'content', path })
    return revision ?? ''
  }

  text(path: string): string | undefined {
    const exists = this.#files.has(path)
    this.#observe({ of: exists ? 'content' : 'existence', path })
    if (!exists) return undefined
    if (!this.#texts.has(path)) this.needed.add(path)
    return this.#texts.get(path)
  }

  parse(text: string): ParsedFile {
    const parsed = this.#parse(text)
    this.spend(1 + parsed.documents.length)
    return parsed
  }

  /** The objects in a manifest file. Documents that are not Kubernetes objects are skipped. */
  manifest(file: string, readBy: 'kustomize' | 'helm' | 'argocd'): Build {
    this.#observe({ of: 'existence', path: file, asManifest: true })
    const text = this.text(file)
    const revision = this.#files.get(file) ?? ''
    if (text === undefined) return unresolvedBuild({ reason: 'unread', name: file, revision })
    const parsed = this.parse(text)
    const { documents, invalidLine: line, oversized } = parsed
    // Argo CD skips an invalid file that does not look like a manifest.
    const isRequired = readBy === 'argocd' && ['apiVersion:', 'kind:', 'metadata:'].every((key) => text.includes(key))
    if (readBy === 'kustomize' || isRequired) this.rejectMalformed(file, parsed)
    if (oversized) return unresolvedBuild({ reason: 'unread', name: file, revision, mayHoldData: mentionsData(text) })
    const builds = documents.map((document): Build => {
      const [value, start] = [readBy === 'kustomize' ? document.value : asYaml11(document), document.line]
      const identity = [textAt(value, 'kind'), textAt(value, 'metadata', 'name')]
      if (readBy === 'kustomize') this.doubt(file, documentFaults(value))
      if (!isRecord(value)) return EMPTY_BUILD
      // SOPS leaves keys readable, and a Secret has no `spec`.
      if (identity.some((field) => field.startsWith('ENC['))) {
        const mayHoldData = !('data' in value || 'stringData' in value)
        return unresolvedBuild({ reason: 'encrypted', name: file, line: start, revision, mayHoldData })
      }
      const duplicateKeyLine = readBy === 'kustomize' ? document.duplicateKeyLine : undefined
      const one = { ...resource(value, file, start), ...(duplicateKeyLine !== undefined && { duplicateKeyLine }) }
      return identity.includes('') ? EMPTY_BUILD : { resources: [one], unresolved: [] }
    })
    if (line !== undefined)
      builds.push(unresolvedBuild({ reason: 'invalid', name: file, line, revision, mayHoldData: mentionsData(text) }))
    return concatBuilds(builds)
  }

  /**
   * Builds from files that were copied to other paths. The result names them by their paths in the repository.
   * @param origins - The path in the repository, by the path of the copy.
   */
  buildCopies(origins: ReadonlyMap<string, string>, build: (reader: ManifestReader) => Build): Build {
    const [files, texts] = [new Map<string, string>(), new Map<string, string | undefined>()]
    for (const [path, origin] of origins) {
      files.set(path, this.#files.get(origin) ?? '')
      if (this.#texts.has(origin)) texts.set(path, this.#texts.get(origin))
    }
    const inner = new ManifestReader({ files, texts }, this.#parse)
    inner.#steps = this.#steps
    const { resources, unresolved } = build(inner)
    this.#steps = inner.#steps
    const originOf = (path: string): string => origins.get(path) ?? path
    for (const path of inner.used) this.revision(originOf(path))
    for (const path of inner.needed) this.text(originOf(path))
    for (const path of inner.manifests) this.#observe({ of: 'existence', path: originOf(path), asManifest: true })
    return {
      resources: resources.map(({ generator, ...one }) => ({
        ...one,
        file: originOf(one.file),
        via: one.via.map(originOf),
        ...(generator && { generator: { ...generator, directory: directoryOf(originOf(one.file)) } }),
      })),
      unresolved: unresolved.map((one) => ({ ...one, name: originOf(one.name), file: originOf(one.file) })),
    }
  }

  /** Evaluates the ignore files named `name` in `root` and in the directories between it and the path. */
  isIgnored(path: string, name: string, root: string, parse: (text: string) => readonly IgnoreRule[]): boolean {
    let ignored = false
    for (const directory of ancestors(path).filter(({ length }) => length >= root.length)) {
      const file = childPath(directory, name)
      const text = this.text(file)
      if (text === undefined) continue
      if (!this.#rules.has(file)) {
        this.spend(text.length)
        this.#rules.set(file, parse(text))
      }
      const rules = this.#rules.get(file) ?? []
      this.spend(rules.length)
      const rule = rules.findLast(({ matches }) => matches(path.slice(childPath(directory, '').length)))
      if (rule !== undefined) ignored = !rule.negated
    }
    return ignored
  }
}

/** The index of the first entry that is not less than `value`. */
function lowerBound(sorted: readonly string[], value: string): number {
  let [low, high] = [0, sorted.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if ((sorted[middle] ?? '') < value) low = middle + 1
    else high = middle
  }
  return low
}

export function resource(body: Fields, file: string, line: number): Resource {
  return { body, file, line, via: [], patches: [], transformers: [], aliases: [] }
}
