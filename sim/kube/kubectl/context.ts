import type { SimClock } from '../../clock.ts'
import type { KubeApi } from '../api.ts'

export interface KubectlContext {
  readonly api: KubeApi
  readonly clock: SimClock
  /** The API server's version, e.g. `v1.36.3`. */
  readonly version: string
}

export interface KubectlResult {
  readonly exit: number
  readonly stdout: string
  readonly stderr: string
}

/** A client-side kubectl error: prints `error: …` and exits with 1. */
export class UsageError extends Error {}
