import { createHash } from 'node:crypto'
import type { JournalEntry } from '../../../runner/executor/journal.ts'
import type { FaultRule } from '../../../sim/faults.ts'

/**
 * Where a run can be cut off: at the nth time, from 1, that it does something. Steps go on side by side, so the number of a
 * call among all others would mean another call in each run.
 */
export type Place = readonly [what: string, nth: number]

export class Crash extends Error {}

/** A script of the runner, after the variables that it is given. */
const SCRIPT = /^slipway_main\(\) \{$.*/ms

/**
 * Notes the places that a run comes to, and cuts it off at one of them. Without that one it only notes them: the places
 * of a sweep are those of a clean run.
 */
export function trail(cut?: Place) {
  const places: Place[] = []
  const times = (what: string): number => places.filter(([other]) => other === what).length
  let struck = false
  const strikes = (what: string): boolean => {
    const nth = times(what) + 1
    places.push([what, nth])
    const here = what === cut?.[0] && nth === cut[1]
    struck ||= here
    return here
  }
  return {
    places: places as readonly Place[],
    /** For a run: its process ends before the journal keeps that entry. */
    onEntry: ({ step, kind }: JournalEntry, stop: () => void): void => {
      if (!struck && !strikes(`${kind} of ${step}`)) return
      stop()
      throw new Crash('power loss')
    },
    /** For a fault of hosts. */
    scripts: { when: (call) => strikes(scriptName(call)) } satisfies FaultRule,
    /** For a fault of an API: all requests that change something. */
    writes: { when: (call) => !call.startsWith('GET ') && strikes(requestName(call)) } satisfies FaultRule,
    /**
     * Whether the run got past its place unharmed. How often it asks for something that it waits for is a matter of time:
     * to have asked less often than the clean run is no miss, never to have asked is one.
     */
    missed: (): boolean => !struck && times(cut?.[0] ?? '') === 0,
  }
}

/** The same in each run: variables hold keys and tokens, and are left out. */
function scriptName(call: string): string {
  const [command = ''] = call.split('\n', 1)
  const digest = createHash('sha256').update(command + (SCRIPT.exec(call)?.[0] ?? ''))
  return `script ${digest.digest('hex').slice(0, 8)}`
}

const requestName = (call: string): string => call.replace(/\?.*/, '').replace(/(?<=bootstrap-token-)\w+/, '…')
