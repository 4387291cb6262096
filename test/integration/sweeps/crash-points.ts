import { createHash } from 'node:crypto'
import type { JournalEntry } from '../../../runner/executor/journal.ts'
import type { FaultRule } from '../../../sim/faults.ts'

/**
 * A crash point: the nth occurrence, from 1, of one operation. Steps run in parallel, so an index among all calls would
 * mean a different call in each run.
 */
export type CrashPoint = readonly [what: string, nth: number]

export class Crash extends Error {}

/** Matches a runner script after its variable assignments. */
const SCRIPT = /^slipway_main\(\) \{$.*/ms

/**
 * Records the crash points that a run passes, and crashes at the given ones, if any. A sweep uses the points that a
 * clean run records.
 */
export function traceCrashPoints(...cuts: readonly CrashPoint[]) {
  const places: CrashPoint[] = []
  const times = (what: string): number => places.filter(([other]) => other === what).length
  let struck = false
  const strikes = (what: string): boolean => {
    const nth = times(what) + 1
    places.push([what, nth])
    const here = cuts.some((cut) => what === cut[0] && nth === cut[1])
    struck ||= here
    return here
  }
  return {
    places: places as readonly CrashPoint[],
    /** Journal hook: crashes before the entry is stored. */
    onEntry: ({ step, kind }: JournalEntry, stop: () => void): void => {
      if (!struck && !strikes(`${kind} of ${step}`)) return
      stop()
      throw new Crash('power loss')
    },
    /** Matcher for host faults. */
    scripts: { when: (call) => strikes(scriptName(call)) } satisfies FaultRule,
    /** Matcher for API faults: every request that changes something. */
    writes: { when: (call) => !call.startsWith('GET ') && strikes(requestName(call)) } satisfies FaultRule,
    /**
     * Whether the run missed a crash point. The number of polls depends on timing, so fewer polls than in the clean
     * run is not a miss, but none at all is.
     */
    missed: (): boolean => cuts.some(([what]) => times(what) === 0),
  }
}

/**
 * Fails each operation the first time that it occurs. Runs that resume each other then pass all crash points on one
 * cluster, which suits a change whose cluster is slow to build.
 * @param sample - Limits the failures to the operations whose names match.
 */
export function crashAtEveryPoint(sample = /./) {
  const struck = new Set<string>()
  const strikes = (what: string): boolean => sample.test(what) && !struck.has(what) && struck.add(what).has(what)
  return {
    struck: struck as ReadonlySet<string>,
    /** The journal hook for one run, which crashes once. */
    nextRun() {
      let hasCrashed = false
      return ({ step, kind }: JournalEntry, stop: () => void): void => {
        if (hasCrashed || !strikes(`${kind} of ${step}`)) return
        hasCrashed = true
        stop()
        throw new Crash('power loss')
      }
    },
    scripts: { when: (call) => strikes(scriptName(call)) } satisfies FaultRule,
    writes: { when: (call) => !call.startsWith('GET ') && strikes(requestName(call)) } satisfies FaultRule,
  }
}

/** A name that is stable across runs. Variables hold keys and tokens, so they are omitted. */
function scriptName(call: string): string {
  const [command = ''] = call.split('\n', 1)
  const digest = createHash('sha256').update(command + (SCRIPT.exec(call)?.[0] ?? ''))
  return `script ${digest.digest('hex').slice(0, 8)}`
}

const requestName = (call: string): string => call.replace(/\?.*/, '').replace(/(?<=bootstrap-token-)\w+/, '…')
