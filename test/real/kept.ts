import { artifactId, artifactStates, type Artifact, type ArtifactState } from '../../lab/artifacts/artifact.ts'

/** Where the lab keeps what it has built. */
export const KEPT = process.env['LAB_KEPT'] ?? '/var/tmp/debian-lab'

/**
 * CI builds the least set of artifacts beside its other checks; whatever is beyond that is used where somebody built it
 * before.
 * @returns What keeps a test from running in CI, by name. Elsewhere nothing does: what is missing is built.
 */
export function missingForCi(...artifacts: readonly Artifact[]): string | undefined {
  if (process.env['CI'] === undefined) return undefined
  return lacking(artifactStates(KEPT, artifacts))
}

/** Those that are not there, by name, and for refused ones what the registry answered. */
export function lacking(states: readonly ArtifactState[]): string | undefined {
  const missing = states.filter(({ state }) => state !== 'built')
  if (missing.length === 0) return undefined
  return `needs ${missing.map(({ artifact, why }) => `${artifactId(artifact)}${why === undefined ? '' : `: ${why}`}`).join('; ')}`
}
