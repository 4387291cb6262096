import type { Instant } from '../base/instant.ts'
import type { Facts } from './facts.ts'
import type { ProblemFields } from '../base/problem.ts'
import type { StepId } from './step.ts'

/**
 * How a step succeeded. `already`: nothing had to change. `away`: skipped because its optional machine is unreachable.
 */
export type StepOutcome = 'applied' | 'already' | 'away'

/**
 * An event that a runner reports for a job. `seq` counts from 1 within a job and fence, which makes uploads idempotent.
 */
export type RunEvent = { readonly seq: number; readonly at: Instant } & (
  | { readonly kind: 'started'; readonly runner: string; readonly steps: number }
  | { readonly kind: 'step-started'; readonly step: StepId }
  /** A status line for a running step, e.g. `booted, waiting for cloud-init`. */
  | {
      readonly kind: 'step-progress'
      readonly step: StepId
      readonly text: string
      /** Never sent to the app, which gets warnings in the run log and in the notes of `finished`. */
      readonly warning?: true
    }
  | {
      readonly kind: 'step-done'
      readonly step: StepId
      readonly outcome: StepOutcome
      readonly tookMs: number
    }
  | { readonly kind: 'step-failed'; readonly step: StepId; readonly problem: ProblemFields; readonly tookMs: number }
  /** The runner computed a different plan, or its own policy rejects the job. */
  | { readonly kind: 'refused'; readonly problem: ProblemFields }
  | {
      readonly kind: 'finished'
      readonly outcome: 'succeeded' | 'stopped' | 'cancelled'
      readonly facts?: Facts
      readonly notes: readonly string[]
    }
)

/** A run event before the reporter adds its sequence number and timestamp. */
export type RunEventBody = RunEvent extends infer E ? (E extends RunEvent ? Omit<E, 'seq' | 'at'> : never) : never
