import { ALL } from '../../support/wide-run.ts'

/**
 * The kinds of durable writes in a rotation: the runner's files, cluster objects, reports to the app, the app's
 * documents and changes on the forge.
 */
export type WriteKind = 'keystore' | 'lan' | 'report' | 'store' | 'forge'

/** A crash point: the nth write of one kind, before or after it takes effect. */
export interface CrashPoint {
  readonly at: WriteKind
  readonly nth: number
  readonly when: 'before' | 'after'
}

/** Simulates a process crash. Nothing after it runs, and nothing is reported. */
class Crash extends Error {}

/** Ignores a simulated crash in a call that the test itself makes to the app. */
export async function ignoringCrash(work: Promise<unknown>): Promise<void> {
  await work.catch((error: unknown) => {
    if (!(error instanceof Crash)) throw error
  })
}

/** Counts the writes of one kind and crashes the process at the chosen one. */
export class CrashInjector {
  #place: CrashPoint | undefined
  #count = 0
  /** Whether the crash has happened. */
  struck = false

  set(next: CrashPoint | undefined): void {
    this.#place = next
    this.#count = 0
    this.struck = false
  }

  /** @param effect - A write that changes something. A write without effect is not a crash point. */
  around<T>(at: WriteKind, effect: () => T): T {
    const place = this.#place
    if (place?.at !== at) return effect()
    this.#count += 1
    if (this.#count !== place.nth) return effect()
    const end = (): never => {
      this.struck = true
      throw new Crash(`${place.when} ${at} ${place.nth}`)
    }
    if (place.when === 'before') return end()
    const result = effect()
    return result instanceof Promise ? (result.then(end) as T) : end()
  }
}

/** Environments share nothing, so they run concurrently. */
export const CONCURRENT = { concurrent: true }
/** The tests of one environment run in order. Each crash point takes a second or two, or ten on a busy machine. */
export const SEQUENTIAL = { concurrent: false, timeout: ALL ? 3_600_000 : 600_000 }

/** Several times the number of writes of one kind in any rotation. */
const MAX_CRASH_POINTS = 200
/** The crash point of each kind that a sampled run uses. Every rotation reaches it and continues past it. */
const SAMPLE: Readonly<Record<WriteKind, number>> = { keystore: 2, lan: 1, report: 2, store: 9, forge: 1 }

/** A title for each kind: which process crashes, and where. */
const CRASHES: readonly (readonly [string, WriteKind])[] = [
  ['the runner crashes while it reports to the app', 'report'],
  ['the runner crashes while it writes to the cluster', 'lan'],
  ['the runner crashes while it writes to its keystore', 'keystore'],
  ['the app crashes while it writes to its store', 'store'],
  ['the app crashes while it writes to the forge', 'forge'],
]

const APP_WRITES: ReadonlySet<WriteKind> = new Set(['store', 'forge'])

/**
 * The crash kinds to try in one of several environments. The app does not depend on the engine, so its crashes are
 * tried once per forge. A sampled run tries one kind per environment, a different one in each.
 */
export function crashKindsFor(
  sites: readonly (readonly [engine: string, forge: string])[],
  engine: string,
  forge: string,
): readonly (readonly [string, WriteKind])[] {
  const at = sites.findIndex((site) => site[0] === engine && site[1] === forge)
  if (!ALL) return [CRASHES[at % CRASHES.length]!]
  const isFirst = sites.findIndex((site) => site[1] === forge) === at
  return CRASHES.filter(([, kind]) => isFirst || !APP_WRITES.has(kind))
}

/**
 * Every crash point of a kind, in order. Only writes survive a crash, so crashing before a write equals crashing after
 * the previous one, and `before` is tried only for the first. A report has two points, because either the request or
 * the response can be lost.
 */
function* everyPlace(at: WriteKind): Generator<CrashPoint> {
  for (let nth = 1; nth <= MAX_CRASH_POINTS; nth += 1) {
    if (nth === 1 || at === 'report') yield { at, nth, when: 'before' }
    yield { at, nth, when: 'after' }
  }
}

/**
 * Runs a scenario with a crash at each point in turn, until it completes without reaching the next point. A sampled run
 * uses only one point.
 * @param scenario - Returns whether the crash happened.
 * @returns The number of crash points.
 */
export async function sweepCrashPoints(
  at: WriteKind,
  scenario: (place: CrashPoint) => Promise<boolean>,
): Promise<number> {
  let ended = 0
  for (const place of ALL ? everyPlace(at) : [{ at, nth: SAMPLE[at], when: 'after' as const }]) {
    if (!(await scenario(place))) return ended
    ended += 1
  }
  if (ALL) throw new Error(`there is no end to the places of kind ${at}`)
  return ended
}
