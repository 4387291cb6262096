import type { TestContext, TestOptions } from 'vitest'
import { findProgram } from '../integration/programs/program.ts'

/**
 * Options that skip a test or suite while it lacks something. The CI reporter accepts only skips that name a reason so.
 * @param missing - What is missing, in one line; `undefined` if nothing is.
 */
export function skipWithout(missing: string | undefined): Pick<TestOptions, 'skip' | 'meta'> {
  return missing === undefined ? {} : { skip: true, meta: { missing } }
}

/** As {@link skipWithout}, for a test that has started. */
export function skipNowWithout(context: TestContext, missing: string | undefined): void {
  if (missing === undefined) return
  context.task.meta.missing = missing
  context.skip(missing)
}

/** Names the programs that are not on `PATH`. */
export function missingPrograms(...names: readonly string[]): string | undefined {
  const missing = names.filter((name) => findProgram(name) === undefined)
  return missing.length === 0 ? undefined : `needs ${missing.join(', ')} on PATH`
}
