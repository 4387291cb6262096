import type { Artifact } from '../artifacts/artifact.ts'
import { metricsServer } from './metrics-server.ts'
import { postgresql } from './postgresql.ts'
import { valkey } from './valkey.ts'

/** The artifacts of the components. Only the tests that need them build them. */
export const COMPONENT_ARTIFACTS: readonly Artifact[] = [
  ...metricsServer.artifacts,
  ...postgresql.artifacts,
  ...valkey.artifacts,
  //
]

/** How the components' builds and images differ from upstream's. */
export const COMPONENT_DIFFERENCES: readonly string[] = [
  'The PostgreSQL image has 18.4 from conda-forge on Debian 12, without Barman or additional extensions.',
  'Valkey is 8.1.1 from Debian 13 under the tag 8.1.4-alpine, with glibc instead of musl.',
  //
]
