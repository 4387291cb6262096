import type { Blueprint } from '../model/blueprint.ts'
import type { Facts } from '../model/facts.ts'
import { digestSpec, finalizePlan, type MachineImpact, type Plan } from '../model/plan.ts'
import { planCertificates, planExpiredCertificates } from './certificates.ts'
import { planComponents } from './component.ts'
import { planDestruction } from './destroy.ts'
import { PlanDraft } from './draft.ts'
import { planGitops } from './gitops.ts'
import { planHosts } from './host.ts'
import { planKubeVip } from '../distributions/kubeadm/plan-kube-vip.ts'
import { planAwait, planInit, planJoins, planLabels } from './nodes.ts'
import { planMounts } from './mounts.ts'
import { planNotes } from './notes.ts'
import { planProxmox, describeSize } from '../providers/proxmox/plan.ts'
import { preflight } from './preflight/index.ts'
import { checkRenames } from './preflight/renamed.ts'
import { destructions, planRebuilds, planRemovals } from './removal.ts'
import { planTailnet } from '../distributions/k3s/plan-tailnet.ts'
import { planFirstUpdates } from './updates.ts'
import { planUpgrades } from './upgrade.ts'
import { isMember, createPlanContext, withoutRemovals, type MachineView, type PlanContext } from './context.ts'
import type { ProblemFields } from '../model/problem.ts'
import type { ClusterSpec } from '../spec/cluster-spec.ts'
import { moreDisruptive, type Impact, type PlannedStep, type StepKind } from '../model/step.ts'

/**
 * Compares what is wanted with what was seen and says what has to be done. Facts of a cluster that nobody has seen
 * ({@link noFacts}) give the plan of a new one.
 * @returns either a plan, or every reason why there is none.
 */
export function planCluster(
  spec: ClusterSpec,
  blueprint: Blueprint,
  facts: Facts,
): { readonly plan?: Plan; readonly problems: readonly ProblemFields[] } {
  const seen = createPlanContext(spec, blueprint, facts)
  if (spec.lifecycle === 'destroy') return planDestruction(seen)
  const now = facts.apiSilent === true ? withoutRemovals(seen) : seen
  const renamed = checkRenames(seen)
  // Whatever else is wrong with such a machine comes of that.
  const others = preflight(now).filter(({ where }) => !renamed.some((one) => one.where === where))
  const problems = [...renamed, ...others]
  if (problems.length > 0) return { problems }

  const draft = new PlanDraft()
  planExpiredCertificates(now, draft)
  // What else there is to do is known when the API answers again; until then nothing is made, and nobody leaves.
  if (draft.steps.length > 0) return { plan: sealed({ ...now, leaving: [] }, draft), problems: [] }
  planRebuilds(now, draft)
  planRemovals(now, draft, 'first')
  planProxmox(now, draft)
  planHosts(now, draft)
  planMounts(now, draft)
  planFirstUpdates(now, draft)
  planTailnet(now, draft)
  planInit(now, draft)
  planComponents(now, draft)
  planCertificates(now, draft)
  planUpgrades(now, draft)
  planJoins(now, draft)
  planLabels(now, draft)
  planGitops(now, draft)
  planRemovals(now, draft, 'last')
  planKubeVip(now, draft)
  planAwait(now, draft)
  return { plan: sealed(now, draft), problems: [] }
}

function sealed(now: PlanContext, { steps }: PlanDraft): Plan {
  const notes = planNotes(now)
  return finalizePlan({
    cluster: now.spec.name,
    specDigest: digestSpec(now.spec),
    steps,
    machines: impacts(now, steps),
    destroys: destructions(now),
    ...(notes.length === 0 ? {} : { notes }),
  })
}

/** One line per machine: those of the spec in its order, then those that leave. */
function impacts({ machines, leaving }: PlanContext, steps: readonly PlannedStep[]): readonly MachineImpact[] {
  const stepsOf = (name: string) => steps.filter(({ machine }) => machine === name)
  const names = [...new Set(leaving.map(({ name }) => name))]
  return [
    ...machines.map((view) => impactOf(view, stepsOf(view.machine.name))),
    ...names.map((name) => ({
      machine: name,
      change: 'leaves' as const,
      impact: gravest(stepsOf(name)),
      summary: stepsOf(name).at(-1)?.summary ?? '',
    })),
  ]
}

function impactOf(view: MachineView, steps: readonly PlannedStep[]): MachineImpact {
  const { machine } = view
  const impact = gravest(steps)
  if (steps.length === 0) {
    const summary = view.skipped ? 'not reachable; optional, so left for another time' : ''
    return { machine: machine.name, change: 'untouched', impact, summary }
  }
  if (isMember(view) || steps.some(({ step }) => step.kind === 'renew-certificates')) {
    const telling = steps.filter(({ step }) => step.kind !== 'await-host' && step.kind !== 'start-vm')
    const summary =
      renewalSummary(steps) ?? (telling.length === 0 ? steps : telling).map((step) => step.summary).join('; ')
    return { machine: machine.name, change: 'changes', impact, summary }
  }
  const what = view.vm === 'there' || view.vm === 'unseen' ? 'exists' : view.rebuilt ? 'made anew' : 'new'
  const summary =
    machine.kind === 'host'
      ? `existing machine at ${machine.address}: takes this name; swap and automatic updates are switched off`
      : `${what} on ${machine.node}: ${describeSize(machine)}`
  return { machine: machine.name, change: 'joins', impact, summary }
}

/** One phrase for the steps that bring a node another Kubernetes, updates or another size, and whatever else happens to it. */
function renewalSummary(steps: readonly PlannedStep[]): string | undefined {
  const around: readonly StepKind[] = ['drain-node', 'prepare-host', 'uncordon-node', 'await-host']
  const ofKind = (kind: StepKind) => steps.find(({ step }) => step.kind === kind)
  const version = ofKind('upgrade-node')
  const updates = ofKind('update-packages')
  const drained = ofKind('drain-node') !== undefined
  const size = steps.find(({ step, impact }) => step.kind === 'resize-vm' && impact === 'reboot')
  const renewal = version ?? (ofKind('prepare-host') === undefined ? (updates ?? size) : undefined)
  if (renewal === undefined) return undefined
  const others = steps.filter((one) => one !== renewal && !around.includes(one.step.kind)).map(({ summary }) => summary)
  const first =
    renewal === updates
      ? `${drained ? 'drained for ' : ''}${renewal.summary}`
      : `${renewal.summary}, ${drained ? 'drained meanwhile' : 'its pods start anew'}`
  return [first, ...others].join('; ')
}

function gravest(steps: readonly PlannedStep[]): Impact {
  return steps.reduce<Impact>((impact, step) => moreDisruptive(impact, step.impact), 'nothing')
}
