import { digest } from '../../../src/core/base/canonical.ts'
import type { Facts } from '../../../src/core/model/facts.ts'
import { replacedFileNotes } from '../../../src/core/planner/hosts/replaced-files.ts'
import { type Plan, finalizePlan, moveStepId } from '../../../src/core/model/plan.ts'
import { Problem } from '../../../src/core/base/problem.ts'
import { type Part, partOf, type PlannedStep, type StepId, hasRole } from '../../../src/core/model/step.ts'

/** The selected part of a plan. A partial plan has no notes, except for the user's files that its own steps replace. */
export function selectedPlan(
  whole: Plan,
  { parts, limit }: { readonly parts?: readonly Part[] | undefined; readonly limit?: readonly string[] | undefined },
  facts: Facts,
): Plan {
  const ofParts = parts === undefined ? whole : planOfParts(whole, parts)
  const plan = limit === undefined ? ofParts : limitedPlan(ofParts, limit)
  if (plan === whole) return plan
  const notes = replacedFileNotes(facts, plan.steps)
  const unreachableHosts = (whole.unreachableHosts ?? []).filter(
    ({ machine }) => (parts?.includes('hosts') ?? true) && (limit?.includes(machine) ?? true),
  )
  return { ...plan, ...(notes.length > 0 && { notes }), ...(unreachableHosts.length > 0 && { unreachableHosts }) }
}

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
  const steps = withDependencies(plan, ({ machine }) => machine !== undefined && machines.includes(machine))
  return partialPlan(plan, steps, { machines }, 'skipped by --limit')
}

/**
 * Limits a plan to some parts. No other part is touched: a step that must follow one is left out too, and so is a drain
 * whose node could not be uncordoned.
 * @throws Problem `apply.needs-part` if that leaves none of the selected steps.
 */
export function planOfParts(plan: Plan, parts: readonly Part[]): Plan {
  const isSelected = ({ step }: PlannedStep): boolean => parts.some((part) => part === partOf(step.kind))
  const isExcluded = (planned: PlannedStep): boolean => partOf(planned.step.kind) !== undefined && !isSelected(planned)
  const ofMachine = (role: 'drain' | 'uncordon', machine: string | undefined): readonly StepId[] =>
    plan.steps.filter((one) => one.machine === machine && hasRole(one.step.kind, role)).map(({ id }) => id)
  const blocked = new Set<StepId>()
  for (let size = -1; size !== blocked.size;) {
    size = blocked.size
    for (const planned of plan.steps) {
      const { id, step, machine, after } = planned
      const staysCordoned =
        hasRole(step.kind, 'drain') && ofMachine('uncordon', machine).some((one) => blocked.has(one))
      if (isExcluded(planned) || staysCordoned || after.some((other) => blocked.has(other))) blocked.add(id)
    }
  }
  const runnable = withDependencies(plan, (planned) => isSelected(planned) && !blocked.has(planned.id))
  if (runnable.length === 0 && plan.steps.some(isSelected)) {
    const needed = new Set(plan.steps.filter(isExcluded).map(({ step }) => partOf(step.kind)))
    throw new Problem({
      code: 'apply.needs-part',
      what: `the selected steps depend on pending changes in other parts (${[...needed].join(', ')})`,
      remedy: 'Select those parts too, or apply the whole plan.',
      retry: 'never',
    })
  }
  const ids = new Set(runnable.map(({ id }) => id))
  const steps = withDependencies(plan, ({ id, step, machine }) =>
    (hasRole(step.kind, 'uncordon') ? ofMachine('drain', machine) : [id]).some((one) => ids.has(one)),
  )
  return partialPlan(plan, steps, { parts }, 'skipped by --only or --skip')
}

function withDependencies(plan: Plan, isSelected: (step: PlannedStep) => boolean): readonly PlannedStep[] {
  const included = new Set<StepId>()
  // A step's dependencies always precede it, so one backward pass finds them all.
  for (const step of plan.steps.toReversed())
    if (included.has(step.id) || isSelected(step)) for (const id of [step.id, ...step.after]) included.add(id)
  return plan.steps.filter(({ id }) => included.has(id))
}

function partialPlan(plan: Plan, steps: readonly PlannedStep[], selection: object, summary: string): Plan {
  const touched = new Set(steps.map(({ machine }) => machine))
  const left = new Set(plan.machines.map(({ machine }) => machine).filter((name) => !touched.has(name)))
  const moves = (plan.moves ?? []).filter((move) => steps.some(({ id }) => id === moveStepId(move)))
  return finalizePlan({
    ...(moves.length > 0 && { moves }),
    cluster: plan.cluster,
    // The partial plan derives from the full plan, so that plan's digest stands in for the spec's.
    specDigest: digest({ whole: plan.digest, ...selection }),
    steps,
    machines: plan.machines.map((entry) =>
      left.has(entry.machine) && entry.change !== 'untouched'
        ? { machine: entry.machine, change: 'untouched', impact: 'nothing', summary }
        : entry,
    ),
    destroys: plan.destroys.filter(({ name }) => !left.has(name)),
  })
}
