import type { ObjectName } from '../../model/rollout.ts'
import { RETRIED_MS } from '../apply-error.ts'
import { type Attributed, faultKey, type RolloutObservation, workloadsOf } from './observation.ts'
import { unitKey } from './progress.ts'

/** What earlier rounds saw of one rollout. Without it, as after a restart, the waits only begin again. */
export interface WatchMemory {
  /** By {@link unitKey}. */
  readonly applied: ReadonlySet<string>
  /** By {@link unitKey}. Finding them lists a namespace, so it is done once. */
  readonly readers?: ReadonlyMap<string, readonly ObjectName[] | undefined>
  /** By {@link faultKey}: the failures of its units before they got to the commit. */
  readonly failingBefore?: ReadonlySet<string>
  /** By workload: when it began to crash, or else when it was last seen not to, in epoch milliseconds. */
  readonly crashes?: ReadonlyMap<string, { readonly isCrashing: boolean; readonly at: number }>
  /** By workload: when it last had a reason to crash that will pass, and its restarts by then. */
  readonly excuses?: ReadonlyMap<string, { readonly at: number; readonly restarts: string }>
  /** By {@link faultKey}: when the grace period of each symptom began, and when it was last seen. */
  readonly symptoms?: ReadonlyMap<string, { readonly first: number; readonly last: number; readonly progress: number }>
  /** By {@link faultKey}: when each symptom of the last round began, in epoch milliseconds. */
  readonly began?: ReadonlyMap<string, number | undefined>
  /** Since when everything has been ready with these restart counts. */
  readonly ready?: { readonly since: number; readonly restarts: string } | undefined
}

export const NO_MEMORY: WatchMemory = { applied: new Set() }

export interface Round {
  /** By commit. */
  readonly memories: ReadonlyMap<string, WatchMemory>
  /** Epoch milliseconds, to compare with the timestamps of objects. */
  readonly now: number
  /** Measures the grace periods and the settling time. */
  readonly monotonicNow: number
  readonly settlingMs: number
}

/** Adds what a round has read. */
export function withObservation({ rollout, units }: RolloutObservation, { memories, now }: Round): WatchMemory {
  const before = memories.get(rollout.commit) ?? NO_MEMORY
  const earlier = units.flatMap(({ phase, status }) =>
    phase === 'pending' ? [status?.failure?.symptom ?? [], status?.unhealthy ?? []].flat() : [],
  )
  const crashes = workloadsOf({ units }).map(({ object, crashingSince, symptom }) => {
    const known = before.crashes?.get(object)
    // New pods do not end a crash loop until they work.
    if (known?.isCrashing === true && (crashingSince ?? symptom) !== undefined) return [object, known] as const
    const at = Math.max(crashingSince ?? now, known?.at ?? 0)
    return [object, { isCrashing: crashingSince !== undefined, at }] as const
  })
  return {
    ...before,
    applied: new Set(units.filter(({ phase }) => phase === 'applied').map(({ unit }) => unitKey(unit))),
    readers: new Map(units.map(({ unit, readers }) => [unitKey(unit), readers])),
    failingBefore: new Set([...(before.failingBefore ?? []), ...earlier.map(faultKey)]),
    crashes: new Map(crashes),
  }
}

/** Progress restarts the grace period of a symptom, and a container's restart the settling time. */
export function withSymptoms(
  before: WatchMemory,
  { units }: RolloutObservation,
  found: readonly Attributed[],
  { monotonicNow: now }: Round,
): WatchMemory {
  // An engine clears its error while it retries.
  const symptoms = new Map([...(before.symptoms ?? [])].filter(([, { last }]) => now - last < RETRIED_MS))
  for (const { symptom } of found) {
    const [known, progress] = [symptoms.get(faultKey(symptom)), symptom.progress ?? 0]
    const period = known === undefined || progress > known.progress ? { first: now, progress } : known
    symptoms.set(faultKey(symptom), { ...period, last: now })
  }
  const restarts = units.flatMap(({ workloads }) => workloads.map((one) => one.restarts)).join()
  const ready = before.ready?.restarts === restarts ? before.ready : { since: now, restarts }
  const isReady = found.length === 0 && units.every(({ phase }) => phase !== 'queued')
  const began = new Map(found.map(({ symptom, since }) => [faultKey(symptom), since]))
  return { ...before, symptoms, began, ready: isReady ? ready : undefined }
}

/** How long a symptom has lasted without progress. */
export const lastedMs = ({ symptom }: Attributed, { symptoms }: WatchMemory, { monotonicNow }: Round): number =>
  monotonicNow - (symptoms?.get(faultKey(symptom))?.first ?? monotonicNow)
