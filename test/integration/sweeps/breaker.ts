import { ALL } from '../breadth.ts'

/**
 * What lasts of a rotation: the runner's files, the objects of the cluster, what is said to the app, the app's documents,
 * and what it changes at the forge.
 */
export type Kind = 'keystore' | 'lan' | 'report' | 'store' | 'forge'

/** Where a process ends: at its nth write of one kind, before its effect or after it. */
export interface Place {
  readonly at: Kind
  readonly nth: number
  readonly when: 'before' | 'after'
}

/** The process ends here: nothing after it happens, and nobody is told. */
class Crash extends Error {}

/** What the test itself asks of the app may end with it. */
export async function unlessEnded(work: Promise<unknown>): Promise<void> {
  await work.catch((error: unknown) => {
    if (!(error instanceof Crash)) throw error
  })
}

/** Counts the writes of one kind, and ends the process at the chosen one. */
export class Breaker {
  #place: Place | undefined
  #count = 0
  /** Whether the process has ended at its place. */
  struck = false

  set(next: Place | undefined): void {
    this.#place = next
    this.#count = 0
    this.struck = false
  }

  /** @param effect - A write that changes something: one without effect leaves the world as it was, and is no place. */
  around<T>(at: Kind, effect: () => T): T {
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

/** Sites have nothing in common, so they are visited side by side. */
export const SIDE_BY_SIDE = { concurrent: true }
/** What is told of one site is told in its order. Every place of a kind takes a second or two, or ten on a busy machine. */
export const IN_ORDER = { concurrent: false, timeout: ALL ? 3_600_000 : 600_000 }

/** Several times what any rotation writes of one kind. */
const MOST_PLACES = 200
/** Which place of each kind a sample has: every rotation comes to it, with more to come. */
const SAMPLE: Readonly<Record<Kind, number>> = { keystore: 2, lan: 1, report: 2, store: 9, forge: 1 }

/** Each kind, by who ends at what. */
const ENDINGS: readonly (readonly [string, Kind])[] = [
  ['the runner ends while it reports to the app', 'report'],
  ['the runner ends while it writes to the cluster', 'lan'],
  ['the runner ends while it writes to its keystore', 'keystore'],
  ['the app ends while it writes to its store', 'store'],
  ['the app ends while it changes something at the forge', 'forge'],
]

const OF_THE_APP: ReadonlySet<Kind> = new Set(['store', 'forge'])

/**
 * The endings that are tried on one of several sites. The app does not know which engine a cluster has, so where it ends
 * is tried once with each forge; a sample has one ending for each site, the next with each.
 */
export function endingsOn(
  sites: readonly (readonly [engine: string, forge: string])[],
  engine: string,
  forge: string,
): readonly (readonly [string, Kind])[] {
  const at = sites.findIndex((site) => site[0] === engine && site[1] === forge)
  if (!ALL) return [ENDINGS[at % ENDINGS.length]!]
  const isFirst = sites.findIndex((site) => site[1] === forge) === at
  return ENDINGS.filter(([, kind]) => isFirst || !OF_THE_APP.has(kind))
}

/**
 * Every place of a kind, in order. Nothing but what was written outlives a process, so to end before a write leaves the
 * same behind as to end after the one before it, whoever did that: `before` is tried at the first alone. A report is two
 * places, as it may be lost on its way, or its answer on the way back.
 */
function* everyPlace(at: Kind): Generator<Place> {
  for (let nth = 1; nth <= MOST_PLACES; nth += 1) {
    if (nth === 1 || at === 'report') yield { at, nth, when: 'before' }
    yield { at, nth, when: 'after' }
  }
}

/**
 * Tells a story with a process that ends at one place after the other, until it is told to its end without having come
 * to the next; or, in a sample, at one of them.
 * @param story - Says whether the process ended where it should.
 * @returns How many places there were.
 */
export async function sweepPlaces(at: Kind, story: (place: Place) => Promise<boolean>): Promise<number> {
  let ended = 0
  for (const place of ALL ? everyPlace(at) : [{ at, nth: SAMPLE[at], when: 'after' as const }]) {
    if (!(await story(place))) return ended
    ended += 1
  }
  if (ALL) throw new Error(`there is no end to the places of kind ${at}`)
  return ended
}
