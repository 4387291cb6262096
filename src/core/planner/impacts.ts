import type { MachineImpact } from '../model/plan.ts'
import { hasRole, moreDisruptive, type Impact, type PlannedStep, type StepKind } from '../model/step.ts'
import { providerOf } from '../providers/index.ts'
import {
  isMember,
  isRepairOnly,
  isUnreachableMember,
  type MachineView,
  type PlanContext,
  wasMember,
} from '../planning/context.ts'

/** One row per machine: those of the spec in spec order, then the leaving ones. */
export function machineImpacts(context: PlanContext, steps: readonly PlannedStep[]): readonly MachineImpact[] {
  const { machines, leaving } = context
  const stepsOf = (name: string) => steps.filter(({ machine }) => machine === name)
  const names = [...new Set(leaving.map(({ name }) => name))]
  return [
    ...machines.map((view) => machineImpact(context, view, stepsOf(view.machine.name))),
    ...names.map((name) => ({
      machine: name,
      change: 'leaves' as const,
      impact: mostDisruptive(stepsOf(name)),
      summary: stepsOf(name).at(-1)?.summary ?? '',
    })),
  ]
}

function machineImpact(context: PlanContext, view: MachineView, steps: readonly PlannedStep[]): MachineImpact {
  const { machine } = view
  const impact = mostDisruptive(steps)
  if (steps.length === 0) {
    return { machine: machine.name, change: 'untouched', impact, summary: whyUnplanned(context, view) }
  }
  const isRepaired = isRepairOnly(context) && wasMember(context, view)
  if (isMember(view) || isRepaired || steps.some(({ step }) => step.kind === 'renew-certificates')) {
    const notable = steps.filter(({ step }) => !hasRole(step.kind, 'boot'))
    const summary =
      maintenanceSummary(steps) ?? (notable.length === 0 ? steps : notable).map((step) => step.summary).join('; ')
    return { machine: machine.name, change: 'changes', impact, summary }
  }
  return { machine: machine.name, change: 'joins', impact, summary: providerOf(machine).describeJoin(view) }
}

function whyUnplanned(context: PlanContext, view: MachineView): string {
  if (view.skipped) return 'unreachable and optional, so skipped'
  if (isRepairOnly(context)) return 'planned when the API is back'
  return isUnreachableMember(view) ? 'unreachable over SSH, so planned when it is back' : ''
}

/** Folds the steps of an upgrade, an OS update or a resize into one phrase, followed by the node's other changes. */
function maintenanceSummary(steps: readonly PlannedStep[]): string | undefined {
  const implied: readonly StepKind[] = [
    'drain-node',
    'prepare-host',
    'uncordon-node',
    'await-host',
    'find-gpu-driver',
    'await-mig',
  ]
  const ofKind = (kind: StepKind) => steps.find(({ step }) => step.kind === kind)
  const upgrade = steps.find(({ step }) => hasRole(step.kind, 'upgrade'))
  const updates = ofKind('update-packages')
  const drained = ofKind('drain-node') !== undefined
  const reboot = steps.find(({ impact }) => impact === 'reboot')
  const main = upgrade ?? (ofKind('prepare-host') === undefined ? (updates ?? reboot) : undefined)
  if (main === undefined) return undefined
  const others = steps.filter((one) => one !== main && !implied.includes(one.step.kind)).map(({ summary }) => summary)
  const first =
    main === updates
      ? `${drained ? 'drained for ' : ''}${main.summary}`
      : `${main.summary}, ${drained ? 'drained first' : 'its pods restart'}`
  return [first, ...others].join('; ')
}

function mostDisruptive(steps: readonly PlannedStep[]): Impact {
  return steps.reduce<Impact>((impact, step) => moreDisruptive(impact, step.impact), 'nothing')
}
