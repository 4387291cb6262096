import { byCodeUnit } from '../base/order.ts'
import type { PlannedStep, StepId, StepKind } from '../model/step.ts'

/**
 * A plan under construction. Rules add steps in a valid sequential order. A step waits for the previous step on its
 * machine, and for the steps in `after` that are part of the plan.
 */
export class PlanDraft {
  readonly #steps = new Map<StepId, PlannedStep>()
  readonly #last = new Map<string, StepId>()
  readonly #ofKind = new Map<StepKind, StepId[]>()
  #barrier: readonly StepId[] = []

  /** Adds a step unless its id is already planned. `after` may name steps that are not planned. */
  add(step: Omit<PlannedStep, 'after' | 'uses'> & { after?: readonly StepId[]; uses?: readonly string[] }): void {
    if (this.#steps.has(step.id)) return
    const before = step.machine === undefined ? undefined : this.#last.get(step.machine)
    const after = [...(before === undefined ? [] : [before]), ...this.#barrier, ...(step.after ?? [])]
    this.#steps.set(step.id, {
      ...step,
      after: [...new Set(after)].filter((id) => this.#steps.has(id)).sort(byCodeUnit),
      uses: [...(step.uses ?? [])].sort(byCodeUnit),
    })
    if (step.machine !== undefined) this.#last.set(step.machine, step.id)
    const { kind } = step.step
    const sameKind = this.#ofKind.get(kind)
    if (sameKind === undefined) this.#ofKind.set(kind, [step.id])
    else sameKind.push(step.id)
  }

  /** Makes every step that is added from now on wait for all steps so far. */
  barrier(): void {
    this.#barrier = this.leaves
  }

  has(id: StepId): boolean {
    return this.#steps.has(id)
  }

  /** Ids of the steps of the given kinds, in plan order. */
  ids(...kinds: readonly StepKind[]): readonly StepId[] {
    // Called once per machine, so the common case must not scan every step.
    const planned = kinds.filter((kind) => this.#ofKind.has(kind))
    if (planned.length <= 1) return planned.flatMap((kind) => this.#ofKind.get(kind) ?? [])
    return this.steps.filter(({ step }) => kinds.includes(step.kind)).map(({ id }) => id)
  }

  /** Steps that nothing waits for yet. */
  get leaves(): readonly StepId[] {
    const waitedFor = new Set(this.steps.flatMap(({ after }) => after))
    return this.steps.map(({ id }) => id).filter((id) => !waitedFor.has(id))
  }

  get steps(): readonly PlannedStep[] {
    return [...this.#steps.values()]
  }
}
