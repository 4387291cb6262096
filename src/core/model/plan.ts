import { digest } from '../canonical.ts'
import type { Impact, PlannedStep, Step } from './step.ts'
import type { ClusterSpec } from '../spec/cluster-spec.ts'

/**
 * Version of the planning rules. The app and the runner must have the same one. Raise it in any release that can compute a
 * different digest from the same spec and facts.
 */
export const PLANNER = 2

/** Something that is lost for good when the plan runs, by name. */
export interface Destruction {
  /** `machine`, `disk`, `cluster`, `volume` */
  readonly kind: 'machine' | 'disk' | 'volume' | 'cluster'
  readonly name: string
  /** Digest of the values that identify what is lost, such as VM ID, node and disks. Approvals compare this, never `detail`. */
  readonly fingerprint: string
  /** What a reader must know: its size and what is on it. */
  readonly detail: string
  /** What pods keep there. It is told as long as there is a Node to ask, and comes and goes with pods: the loss is the same one. */
  readonly volumes?: string
  /** What is known of copies elsewhere. A backup that comes meanwhile makes the loss no other one. */
  readonly copies?: string
}

export interface MachineImpact {
  readonly machine: string
  readonly impact: Impact
  /** `joins`, `changes`, `leaves`, `untouched` */
  readonly change: 'joins' | 'changes' | 'leaves' | 'untouched'
  readonly summary: string
}

/** What has to be done to a cluster, as a value. Carries no time: the same inputs give the same bytes. */
export interface Plan {
  readonly planner: number
  readonly cluster: string
  /** In an order in which they could run one by one; `after` says what may run side by side. */
  readonly steps: readonly PlannedStep[]
  readonly machines: readonly MachineImpact[]
  readonly destroys: readonly Destruction[]
  /** What a reader has to know beside the steps, one sentence each, without an end mark; absent when there is nothing. */
  readonly notes?: readonly string[]
  /** SHA-256 over the spec, the steps and what is destroyed. It covers no human-readable text. */
  readonly digest: string
}

/** Covers the resolved versions, not how the file wrote them. */
export function digestSpec(spec: ClusterSpec): string {
  const { floatingVersions: _, ...resolved } = spec
  return digest(resolved)
}

/** Puts the parts of a plan together and seals them with their digest. */
export function finalizePlan(parts: Omit<Plan, 'planner' | 'digest'> & { readonly specDigest: string }): Plan {
  const { specDigest, ...plan } = parts
  return {
    planner: PLANNER,
    ...plan,
    digest: digest({
      planner: PLANNER,
      cluster: plan.cluster,
      spec: specDigest,
      steps: plan.steps.map((planned) => ({ ...planned, summary: undefined, step: withoutText(planned.step) })),
      destroys: plan.destroys.map(({ kind, name, fingerprint }) => ({ kind, name, fingerprint })),
    }),
  }
}

/** Drops the fields of a step that only label its result for people. */
function withoutText(step: Step): object {
  if (step.kind === 'snapshot-etcd') return { ...step, reason: undefined }
  if (step.kind === 'register-deploy-key') return { ...step, title: undefined }
  return step
}
