import type { Progress } from '../model/job.ts'
import type { PlannedStep } from '../model/step.ts'

/** What tells how long a step takes: its kind is the first part of its id, and those beside etcd are on control planes. */
export type TimedStep = Pick<PlannedStep, 'id' | 'uses'>

/**
 * What steps of each sort took at one cluster, in seconds: the newest few of each, oldest first. Kept from run to run,
 * so that a later plan is estimated by this site's own machines and lines.
 */
export type StepDurations = Readonly<Record<string, readonly number[]>>

/** Enough for a median that one slow day does not move, few enough to follow a new disk or line soon. */
const KEPT = 9

/** The pace after one more run of these steps. Those that had nothing to do say nothing of how long they take. */
export function updateDurations(pace: StepDurations, progress: Progress, steps: readonly TimedStep[]): StepDurations {
  const next: Record<string, readonly number[]> = { ...pace }
  const planned = new Map(steps.map((step) => [step.id, step]))
  for (const { step: id, outcome, tookMs } of progress.done) {
    const step = planned.get(id)
    if (outcome !== 'applied' || step === undefined) continue
    const sort = sortOf(step)
    const before = Object.hasOwn(next, sort) ? (next[sort] ?? []) : []
    next[sort] = [...before, Math.round(tookMs / 100) / 10].slice(-KEPT)
  }
  return next
}

/** The median of what steps of this one's sort took here; `undefined` when none ran yet. */
export function medianSeconds(pace: StepDurations, step: TimedStep): number | undefined {
  const sort = sortOf(step)
  const taken = Object.hasOwn(pace, sort) ? (pace[sort] ?? []) : []
  return taken.toSorted((a, b) => a - b)[Math.floor(taken.length / 2)]
}

export function kindOf({ id }: Pick<TimedStep, 'id'>): string {
  return id.split('/')[0] ?? ''
}

export function usesEtcd({ uses }: Pick<TimedStep, 'uses'>): boolean {
  return uses.some((resource) => resource.startsWith('etcd:'))
}

/** An upgrade takes minutes on a control plane and seconds on a worker: one median for both would fit neither. */
function sortOf(step: TimedStep): string {
  return usesEtcd(step) ? `${kindOf(step)} beside etcd` : kindOf(step)
}
