import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { lock } from '../lock.ts'

/** Something that a site serves. It is built from source once and then cached. */
export interface Artifact {
  readonly name: string
  readonly version: string
  /** A hash of the source, if that lives in this repository, so that a change causes a rebuild. */
  readonly revision?: string
  /** Build dependencies. */
  readonly needs?: readonly Artifact[]
  /**
   * Builds into an empty directory.
   * @param folderOf - Returns the directory of a dependency.
   */
  build(folder: string, folderOf: (needed: Artifact) => string): Promise<void>
}

/** The build state of an artifact. */
export interface ArtifactState {
  readonly artifact: Artifact
  readonly folder: string
  readonly state: 'built' | 'missing' | 'refused'
  /** The registry's response, if it refused the download. */
  readonly why?: string
}

/** Permanent registry errors, which a retry would not fix. */
const REFUSED = /403 Forbidden|404 Not Found|410 Gone|not available|unknown revision|unknown to the checksum database/

export function artifactId({ name, version, revision }: Artifact): string {
  return [name, version, ...(revision === undefined ? [] : [revision])].join('-')
}

/** The directory that holds all artifacts. Renaming it would invalidate existing caches. */
export function artifactsRoot(cacheDir: string): string {
  return join(cacheDir, 'supplies')
}

/** @param cacheDir - The lab's cache directory. */
export function artifactDirectory(cacheDir: string, artifact: Artifact): string {
  return join(artifactsRoot(cacheDir), artifactId(artifact))
}

export function artifactStates(cacheDir: string, artifacts: readonly Artifact[]): readonly ArtifactState[] {
  return artifacts.map((artifact) => {
    const folder = artifactDirectory(cacheDir, artifact)
    if (existsSync(folder)) return { artifact, folder, state: 'built' }
    const note = `${folder}.refused`
    if (existsSync(note)) return { artifact, folder, state: 'refused', why: readFileSync(note, 'utf8') }
    return { artifact, folder, state: 'missing' }
  })
}

/**
 * Builds missing artifacts one at a time, dependencies first. An interrupted build does not count as complete, and
 * concurrent callers wait for each other.
 * @param report - Receives a line before and after each build.
 * @returns The state of each artifact, with the reason for those that a registry refused.
 * @throws Error from the first build that fails for another reason.
 */
export async function ensureArtifacts(
  cacheDir: string,
  artifacts: readonly Artifact[],
  report: (line: string) => void = () => undefined,
): Promise<readonly ArtifactState[]> {
  for (const artifact of inBuildOrder(artifacts)) await ensure(cacheDir, artifact, report)
  return artifactStates(cacheDir, artifacts)
}

async function ensure(cacheDir: string, artifact: Artifact, report: (line: string) => void): Promise<void> {
  const folder = artifactDirectory(cacheDir, artifact)
  if (existsSync(folder)) return
  mkdirSync(artifactsRoot(cacheDir), { recursive: true })
  await using _ = await lock(`${folder}.lock`)
  if (existsSync(folder)) return
  const unavailable = artifactStates(cacheDir, artifact.needs ?? []).find(({ state }) => state !== 'built')
  const making = `${folder}.making`
  rmSync(making, { recursive: true, force: true })
  const start = performance.now()
  report(`${artifactId(artifact)}: building`)
  try {
    if (unavailable !== undefined)
      throw new Error(`needs ${artifactId(unavailable.artifact)}: ${unavailable.why ?? unavailable.state}`)
    mkdirSync(making)
    await artifact.build(making, (needed) => artifactDirectory(cacheDir, needed))
    renameSync(making, folder)
    rmSync(`${folder}.refused`, { force: true })
    report(`${artifactId(artifact)}: built in ${Math.round((performance.now() - start) / 1000)} s`)
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error)
    if (!REFUSED.test(why)) throw new Error(`${artifactId(artifact)}: ${why}`, { cause: error })
    writeFileSync(`${folder}.refused`, why)
    report(`${artifactId(artifact)}: refused: ${why}`)
  } finally {
    rmSync(making, { recursive: true, force: true })
  }
}

/** Returns the artifacts and their dependencies without duplicates, dependencies first. */
export function inBuildOrder(artifacts: readonly Artifact[]): readonly Artifact[] {
  const order = new Map<string, Artifact>()
  const add = (artifact: Artifact): void => {
    for (const needed of artifact.needs ?? []) add(needed)
    order.set(artifactId(artifact), artifact)
  }
  for (const artifact of artifacts) add(artifact)
  return [...order.values()]
}

/** Cache entries that belong to no current artifact, such as earlier versions. */
export function outdatedEntries(cacheDir: string, artifacts: readonly Artifact[]): readonly string[] {
  const known = new Set(inBuildOrder(artifacts).map(artifactId))
  const folder = artifactsRoot(cacheDir)
  if (!existsSync(folder)) return []
  return readdirSync(folder).filter((name) => !known.has(name.replace(/\.(lock|refused|making)$/, '')))
}
