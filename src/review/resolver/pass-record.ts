import { differingKeys } from '../../core/base/differing-keys.ts'
import type { Build, BuildError, Doubt } from './model.ts'
import { ancestors } from '../../core/base/paths.ts'

/** Something that a pass learned: whether a file exists, its content, or the files below a directory. */
export interface Observation {
  readonly of: 'existence' | 'content' | 'directory'
  readonly path: string
  readonly asManifest?: true
  readonly error?: BuildError | Doubt
}

interface RecordedBuild {
  readonly build: Build
  /** The range of the pass's observations that it made. */
  readonly start: number
  readonly end: number
  readonly steps: number
}

/** What a pass reads from. `texts` has `undefined` for a file that could not be read. */
export interface PassInput {
  readonly files: ReadonlyMap<string, string>
  readonly texts: ReadonlyMap<string, string | undefined>
}

/** The builds of one pass over a repository, and what each of them depends on. */
export interface PassRecord extends PassInput {
  readonly observations: readonly Observation[]
  readonly builds: ReadonlyMap<string, RecordedBuild>
  /** Approximate memory, without the texts. */
  readonly bytes: number
}

/** A larger pass is not recorded. 2,000 manifests take about 4 MiB. */
const MAX_RECORD_BYTES = 12 * 1024 * 1024
/** Approximate memory of an observation or a listed file, and of an object in one build. */
const PATH_BYTES = 128
const RESOURCE_BYTES = 384

export class PassRecorder {
  readonly #observations: Observation[] = []
  readonly #builds = new Map<string, RecordedBuild>()
  #bytes = 0

  get position(): number {
    return this.#observations.length
  }

  addObservation(observation: Observation): void {
    this.#bytes += PATH_BYTES
    if (this.#bytes <= MAX_RECORD_BYTES) this.#observations.push(observation)
  }

  addBuild(key: string, recorded: RecordedBuild): void {
    const { resources, unresolved } = recorded.build
    this.#bytes += key.length + (1 + resources.length + unresolved.length) * RESOURCE_BYTES
    if (this.#bytes <= MAX_RECORD_BYTES) this.#builds.set(key, recorded)
  }

  finish(input: PassInput): PassRecord | undefined {
    if (this.#bytes > MAX_RECORD_BYTES) return undefined
    const bytes = this.#bytes + input.files.size * PATH_BYTES
    return { ...input, observations: this.#observations, builds: this.#builds, bytes }
  }
}

export type FindBuild = (key: string) => (RecordedBuild & { readonly observations: readonly Observation[] }) | undefined

/** Finds the builds of an earlier pass that observed nothing that differs in `now`. */
export function unaffectedBuilds(earlier: PassRecord, now: PassInput): FindBuild {
  const files = new Set([...differingKeys(earlier.files, now.files), ...differingKeys(earlier.texts, now.texts)])
  const directories = new Set([...files].flatMap(ancestors))
  return (key) => {
    const recorded = earlier.builds.get(key)
    if (recorded === undefined) return undefined
    const observations = earlier.observations.slice(recorded.start, recorded.end)
    const isAffected = observations.some(({ of, path }) => (of === 'directory' ? directories : files).has(path))
    return isAffected ? undefined : { ...recorded, observations }
  }
}
