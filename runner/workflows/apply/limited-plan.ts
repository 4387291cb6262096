import { digest } from '../../../src/core/canonical.ts'
import { type Plan, finalizePlan } from '../../../src/core/model/plan.ts'
import { Problem } from '../../../src/core/model/problem.ts'
import type { StepId } from '../../../src/core/model/step.ts'

/**
 * Limits a plan to the steps of some machines and their dependencies.
 * @throws Problem `cli.machine` for a machine that is not in the plan.
 */
export function limitedPlan(plan: Plan, machines: readonly string[]): Plan {
  const unknown = machines.filter((name) => !plan.machines.some(({ machine }) => machine === name))
  if (unknown.length > 0)
    throw new Problem({
      code: 'cli.machine',
      what: `${plan.cluster} has no machine ${unknown.map((name) => `"${name}"`).join(' or ')}`,
      remedy: `Its machines are ${plan.machines.map(({ machine }) => machine).join(', ')}.`,
      retry: 'never',
    })
  const included = new Set<StepId>()
  // A step's dependencies always precede it, so one backward pass finds them all.
  for (const { id, machine, after } of plan.steps.toReversed()) {
    if (!included.has(id) && (machine === undefined || !machines.includes(machine))) continue
    for (const needed of [id, ...after]) included.add(needed)
  }
  const steps = plan.steps.filter(({ id }) => included.has(id))
  const touched = new Set(steps.map(({ machine }) => machine))
  const left = new Set(plan.machines.map(({ machine }) => machine).filter((name) => !touched.has(name)))
  return finalizePlan({
    cluster: plan.cluster,
    // The partial plan derives from the full plan, so that plan's digest stands in for the spec's.
    specDigest: digest({ whole: plan.digest, machines }),
    steps,
    machines: plan.machines.map((entry) =>
      left.has(entry.machine) && entry.change !== 'untouched'
        ? { machine: entry.machine, change: 'untouched', impact: 'nothing', summary: 'skipped by --limit' }
        : entry,
    ),
    destroys: plan.destroys.filter(({ name }) => !left.has(name)),
  })
}
