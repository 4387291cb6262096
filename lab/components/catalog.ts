import type { Artifact } from '../artifacts/artifact.ts'

/** The artifacts of the components. Only the tests that need them build them. */
export const COMPONENT_ARTIFACTS: readonly Artifact[] = [
  //
]

/** How the components' builds and images differ from upstream's. */
export const COMPONENT_DIFFERENCES: readonly string[] = [
  //
]
