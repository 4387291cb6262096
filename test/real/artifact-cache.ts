import { artifactId, artifactStates, type Artifact, type ArtifactState } from '../../lab/artifacts/artifact.ts'

/** The lab's artifact cache. */
export const ARTIFACT_CACHE = process.env['LAB_KEPT'] || '/var/tmp/debian-lab'

/**
 * CI builds only the minimal set of artifacts. It uses others only if they are already cached.
 * @returns The missing artifacts that keep a test from running in CI. Outside CI, missing artifacts are built.
 */
export function missingForCi(...artifacts: readonly Artifact[]): string | undefined {
  if (process.env['CI'] === undefined) return undefined
  return describeMissing(artifactStates(ARTIFACT_CACHE, artifacts))
}

/** Names the missing artifacts, with the registry's response for those that it refused. */
export function describeMissing(states: readonly ArtifactState[]): string | undefined {
  const missing = states.filter(({ state }) => state !== 'built')
  if (missing.length === 0) return undefined
  return `needs ${missing.map(({ artifact, why }) => `${artifactId(artifact)}${why === undefined ? '' : `: ${why}`}`).join('; ')}`
}
