import { digest } from '../../../src/core/base/canonical.ts'
import { type Plan, finalizePlan } from '../../../src/core/model/plan.ts'
import { Problem } from '../../../src/core/base/problem.ts'
import type { PlannedStep, Step, StepId } from '../../../src/core/model/step.ts'
import type { BuiltSpec } from '../../../src/core/spec/cluster-spec.ts'

/** The steps that prepare the machine for a restore, and the init step that the restore replaces. */
export interface RestorePlan {
  /** Excludes the init step. May be empty. */
  readonly preparation: Plan
  readonly init: Step<'init-control-plane' | 'init-k3s'>
  /** The preparation and the init step, for the runner's policy check. */
  readonly whole: Plan
}

/** A restore needs only the control plane, so the planner skips workers that are down, and later plans cover them. */
export function withOptionalWorkers(spec: BuiltSpec): BuiltSpec {
  return { ...spec, machines: spec.machines.map((one) => (one.role === 'worker' ? { ...one, optional: true } : one)) }
}

/**
 * Takes the init step and its dependencies from the plan for a new cluster.
 * @throws Problem `restore.no-control-plane`
 */
export function restorePlan(plan: Plan): RestorePlan {
  const planned = plan.steps.find(({ step }) => step.kind === 'init-control-plane' || step.kind === 'init-k3s')
  if (planned?.step.kind !== 'init-control-plane' && planned?.step.kind !== 'init-k3s')
    throw new Problem({
      code: 'restore.no-control-plane',
      what: `the plan for ${plan.cluster} creates no control plane to restore the backup on`,
      retry: 'never',
    })
  const included = new Set<StepId>()
  for (const { id, after } of plan.steps.toReversed())
    if (included.has(id) || id === planned.id) for (const needed of [id, ...after]) included.add(needed)
  const steps = plan.steps.filter(({ id }) => included.has(id))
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
