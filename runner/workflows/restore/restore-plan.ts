import { digest } from '../../../src/core/canonical.ts'
import { type Plan, finalizePlan } from '../../../src/core/model/plan.ts'
import { Problem } from '../../../src/core/model/problem.ts'
import type { PlannedStep, Step, StepId } from '../../../src/core/model/step.ts'

/** A restore: what is done to the machine before, and the step whose place the backup takes. */
export interface RestorePlan {
  /** Without the making of the control plane itself; may be empty. */
  readonly preparation: Plan
  readonly init: Step<'init-control-plane' | 'init-k3s'>
  /** All of it, for the policy of the runner. */
  readonly whole: Plan
}

/**
 * Of the plan of a new cluster, the making of its first control plane and all that this waits for.
 * @throws Problem `restore.no-control-plane`
 */
export function restorePlan(plan: Plan): RestorePlan {
  const planned = plan.steps.find(({ step }) => step.kind === 'init-control-plane' || step.kind === 'init-k3s')
  if (planned?.step.kind !== 'init-control-plane' && planned?.step.kind !== 'init-k3s')
    throw new Problem({
      code: 'restore.no-control-plane',
      what: `the plan of ${plan.cluster} makes no control plane that a backup could be restored on`,
      retry: 'never',
    })
  const wanted = new Set<StepId>()
  for (const { id, after } of plan.steps.toReversed())
    if (wanted.has(id) || id === planned.id) for (const needed of [id, ...after]) wanted.add(needed)
  const steps = plan.steps.filter(({ id }) => wanted.has(id))
  return {
    preparation: partOf(
      plan,
      steps.filter(({ id }) => id !== planned.id),
    ),
    init: planned.step,
    whole: partOf(plan, steps),
  }
}

function partOf(plan: Plan, steps: readonly PlannedStep[]): Plan {
  const touched = new Set(steps.map(({ machine }) => machine))
  return finalizePlan({
    cluster: plan.cluster,
    specDigest: digest({ whole: plan.digest, steps: steps.map(({ id }) => id) }),
    steps,
    machines: plan.machines.filter(({ machine }) => touched.has(machine)),
    destroys: [],
  })
}
