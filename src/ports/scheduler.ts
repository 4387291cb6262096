/** A unit of background work. Tasks with the same name and key are the same task. */
export interface Task {
  /** The name of a definition in `app/background/registry.ts`. */
  readonly name: string
  /** What the task works on, as any text. A task has no other input: it reads the current state when it runs. */
  readonly key: string
}

export interface TaskRun extends Task {
  /** Counts from 1. It is stored before the run starts, so a run that crashes the process counts too. */
  readonly attempt: number
  /** How many earlier attempts ended in a crash. Absent if the scheduler cannot tell a crash from a failure. */
  readonly crashes?: number
}

/** What an adapter calls for each run: `(run) => runTask(app, run)`. A rejection asks for a retry. */
export type TaskHandler = (run: TaskRun) => Promise<void>

/**
 * Durable background work.
 *
 * - A task runs at least once after `schedule` has returned, even across a crash.
 * - Pending runs of one task collapse into the earliest. A task that needs a later run schedules it when it runs.
 * - One run of a task is active at a time, across all processes. A schedule during a run causes another run.
 * - A run that fails or crashes is retried with backoff, up to {@link MAX_TASK_ATTEMPTS} attempts in total.
 */
export interface Scheduler {
  /** @param notBefore - An ISO 8601 time by the store's clock. Without it, the task is due now. */
  schedule(task: Task, notBefore?: string): Promise<void>
}

/** With {@link retryDelayMs}, the attempts span about two hours. */
export const MAX_TASK_ATTEMPTS = 12

const FIRST_RETRY_MS = 10_000
const LONGEST_RETRY_MS = 1_800_000

/** The wait after a failed attempt. An adapter may add jitter. */
export function retryDelayMs(attempt: number): number {
  return Math.min(LONGEST_RETRY_MS, FIRST_RETRY_MS * 2 ** (attempt - 1))
}
