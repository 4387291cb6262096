import type { Plan } from '../../../src/core/model/plan.ts'
import type { ProblemFields } from '../../../src/core/model/problem.ts'
import { addedRisk } from '../../../src/core/policy/risk.ts'

const SHOWN_NEXT = 'Comment `/slipway apply`: the plan as it is needed now is shown, and waits for your word.'

/** Most ways on in one sentence; the others come up when these are done. */
const WAYS_ON = 3

/**
 * Why a plan that was reviewed is not run on machines as they are now: something worse would happen than was read, or
 * there can be no plan until people have done something.
 * @param fresh - What planning from facts of this moment gives.
 * @param second - What speaks against it beyond that.
 */
export function changedMachines(
  reviewed: Plan,
  fresh: { readonly plan?: Plan; readonly problems: readonly ProblemFields[] },
  second?: string,
): ProblemFields | undefined {
  const risks =
    fresh.plan === undefined
      ? fresh.problems.map(({ what }) => what)
      : [...(second === undefined ? [] : [second]), ...addedRisk(reviewed, fresh.plan)]
  if (risks.length === 0) return undefined
  const ways = fresh.plan === undefined ? [...new Set(fresh.problems.flatMap(({ remedy }) => remedy ?? []))] : []
  return {
    code: 'runner.impact-rose',
    what: `the machines are not as they were when this was planned: ${risks.join('; ')}`,
    remedy: ways.length === 0 ? SHOWN_NEXT : ways.slice(0, WAYS_ON).join(' '),
    retry: 'later',
  }
}
