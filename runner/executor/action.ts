import type { Step, StepKind } from '../../src/core/model/step.ts'

/**
 * The result of a read-only check. `needed` means that the resource is missing, or is Slipway's and unfinished. A
 * resource that belongs to someone else is a Problem.
 */
export type CheckResult = 'needed' | 'done'

/** Lets an action report progress and notice that it must stop. */
export interface ActionContext {
  /** Reports one line of progress to the user. It must not contain a secret. */
  progress(text: string): void
  /** Reports something that the user must know although the step succeeds. Unlike progress, it stays visible. */
  readonly warn?: (text: string) => void
  /** Aborted on an emergency stop, a cancellation or a lost lease. Waits must end at once, and no change may start. */
  readonly signal: AbortSignal
  /** The `monotonicNow` at which the executor gives up on this attempt. */
  readonly deadline: number
}

/**
 * Checks and applies one kind of step. The executor owns ordering, the journal, deadlines and retries. It calls
 * `check`, then `apply` if needed, then `check` again. `apply` must handle a half-applied state and be safe to repeat
 * after its result was lost. `Lan` provides access to the cluster.
 */
export interface Action<K extends StepKind, Lan> {
  // Not methods: the compiler would then accept an action that needs machines where a LAN may have none.
  readonly check: (step: Step<K>, lan: Lan, context: ActionContext) => Promise<CheckResult>
  readonly apply: (step: Step<K>, lan: Lan, context: ActionContext) => Promise<void>
  /** Time limit for one attempt. */
  readonly timeoutMs: number
}

/** A new step kind does not compile until it has an action. */
export type Actions<Lan> = { readonly [K in StepKind]: Action<K, Lan> }
