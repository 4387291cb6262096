import { PLANNER } from '../../core/model/plan.ts'

/**
 * Explains why a runner cannot run this app's plans and which side to upgrade.
 * @param planners - The planner versions that the runner announced; `undefined` before its first poll.
 * @returns `undefined` if it can run them, or has not polled yet.
 */
export function plannerMismatch(runner: string, planners: readonly number[] | undefined): string | undefined {
  if (planners === undefined || planners.includes(PLANNER)) return undefined
  const newest = Math.max(0, ...planners)
  const outdated = newest < PLANNER ? `runner "${runner}"` : 'app'
  return `The app has planner version ${PLANNER} and runner "${runner}" has version ${newest}. To run jobs, upgrade the ${outdated}.`
}
