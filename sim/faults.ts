import type { Random } from './random.ts'

/**
 * When to inject a fault: with a probability per call, at specific calls (1 is the first eligible call), or whenever
 * `when` returns true. `match` limits the rule to requests or commands that contain the string.
 */
export interface FaultRule {
  readonly probability?: number
  readonly calls?: readonly number[]
  readonly when?: (call: string) => boolean
  readonly match?: string
}

export type Faults<Name extends string> = { readonly [N in Name]?: FaultRule }

/** Counts calls per fault and decides when to inject it. Rules can be changed while the server runs. */
export class FaultPlan<Name extends string> {
  readonly #counts = new Map<Name, number>()
  #faults: Faults<Name>
  readonly #random: Random

  constructor(faults: Faults<Name>, random: Random) {
    this.#faults = faults
    this.#random = random
  }

  set(faults: Faults<Name>): void {
    this.#faults = faults
    this.#counts.clear()
  }

  strikes(name: Name, call = ''): boolean {
    const rule = this.#faults[name]
    if (rule === undefined || (rule.match !== undefined && !call.includes(rule.match))) return false
    const count = (this.#counts.get(name) ?? 0) + 1
    this.#counts.set(name, count)
    if (rule.when?.(call) === true) return true
    return rule.calls?.includes(count) === true || this.#random() < (rule.probability ?? 0)
  }
}
