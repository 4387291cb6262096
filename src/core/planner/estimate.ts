import { count } from '../base/count.ts'
import { usesEtcd, type StepDurations, type TimedStep, medianSeconds } from './step-durations.ts'
import { moveStepId, type Plan } from '../model/plan.ts'
import { kindOf, type PlannedStep, stepDefinition, type StepId } from '../model/step.ts'

/** How many steps may use a resource at once, by resource prefix. */
const CONCURRENCY_LIMITS: readonly (readonly [prefix: string, limit: number])[] = [
  ['etcd:', 1],
  ['image:', 1],
  ['storage:', 2],
]

/** The parts of a step that determine when it starts and how long it takes. */
export type StepOutline = Pick<PlannedStep, 'id' | 'after' | 'uses'>

export interface Estimate {
  readonly seconds: number
  /** The chain of steps that determines the total duration. */
  readonly criticalPath: readonly StepId[]
  /** The largest number of steps that run in parallel. */
  readonly widest: number
}

/**
 * Simulates a run in which each step starts as early as it can.
 * @param durations - Measurements from earlier runs. Other steps use the default of their definition.
 */
export function estimate(
  plan: { readonly steps: readonly StepOutline[] } & Pick<Plan, 'moves'>,
  durations: StepDurations = {},
): Estimate {
  const sizes = new Map(plan.moves?.map((move) => [moveStepId(move), move.bytes]))
  const runs = new Map<StepId, { readonly start: number; readonly end: number; readonly blockedBy?: StepId }>()
  const lanes = new Map<string, { end: number; id?: StepId }[]>()
  for (const step of plan.steps) {
    let start = 0
    let blockedBy: StepId | undefined
    const wait = (end: number, id: StepId | undefined) => {
      if (end > start && id !== undefined) [start, blockedBy] = [end, id]
    }
    for (const id of step.after) wait(runs.get(id)?.end ?? 0, id)
    const taken = step.uses.map((resource) => earliestLane(lanes, resource))
    for (const lane of taken) wait(lane.end, lane.id)
    const bytes = sizes.get(step.id)
    const end =
      start + (bytes === undefined ? (medianSeconds(durations, step) ?? defaultSeconds(step)) : moveSeconds(bytes))
    for (const lane of taken) Object.assign(lane, { end, id: step.id })
    runs.set(step.id, { start, end, ...(blockedBy === undefined ? {} : { blockedBy }) })
  }
  return {
    seconds: Math.max(0, ...[...runs.values()].map(({ end }) => end)),
    criticalPath: criticalPath(runs),
    widest: peakConcurrency([...runs.values()]),
  }
}

/** Seconds that remain after the `done` steps. Running steps count in full. */
export function estimateRemaining(
  steps: readonly StepOutline[],
  done: ReadonlySet<StepId>,
  durations?: StepDurations,
): number {
  return estimate({ steps: steps.filter(({ id }) => !done.has(id)) }, durations).seconds
}

/** The time to stop a volume's pods, copy it over gigabit Ethernet, and start them again. */
export function moveSeconds(bytes: number): number {
  return 30 + bytes / 100e6
}

/** Rounds as coarsely as the estimate deserves: `less than a minute`, `about 14 minutes`, `about 2 hours`. */
export function formatEstimate(seconds: number): string {
  if (seconds < 50) return 'less than a minute'
  const minutes = Math.round(seconds / 60)
  if (minutes < 90) return `about ${count(minutes, 'minute')}`
  return `about ${Math.round(minutes / 60)} hours`
}

function defaultSeconds(step: TimedStep): number {
  const { seconds = UNKNOWN_SECONDS, controlPlaneSeconds = seconds } = stepDefinition(kindOf(step)) ?? {}
  return usesEtcd(step) ? controlPlaneSeconds : seconds
}

/** For a kind of step that only a newer runner knows. */
const UNKNOWN_SECONDS = 30

function earliestLane(
  lanes: Map<string, { end: number; id?: StepId }[]>,
  resource: string,
): { end: number; id?: StepId } {
  const limit = CONCURRENCY_LIMITS.find(([prefix]) => resource.startsWith(prefix))?.[1] ?? 1
  const existing = lanes.get(resource) ?? Array.from({ length: limit }, () => ({ end: 0 }))
  lanes.set(resource, existing)
  return existing.reduce((best, lane) => (lane.end < best.end ? lane : best))
}

function criticalPath(runs: ReadonlyMap<StepId, { readonly end: number; readonly blockedBy?: StepId }>): StepId[] {
  let last: StepId | undefined
  let latest = -1
  for (const [id, { end }] of runs) if (end > latest) [last, latest] = [id, end]
  const path: StepId[] = []
  for (; last !== undefined; last = runs.get(last)?.blockedBy) path.unshift(last)
  return path
}

function peakConcurrency(runs: readonly { readonly start: number; readonly end: number }[]): number {
  const moments = runs.flatMap(({ start, end }) => [[start, 1] as const, [end, -1] as const])
  moments.sort(([at, change], [otherAt, otherChange]) => at - otherAt || change - otherChange)
  let running = 0
  let peak = 0
  for (const [, change] of moments) peak = Math.max(peak, (running += change))
  return peak
}
