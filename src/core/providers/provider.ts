import type { ProblemFields } from '../base/problem.ts'
import type { Step, StepFields, StepId } from '../model/step.ts'
import type { Instance, LeavingMachine, MachineView, PlanContext, Presence } from '../planning/context.ts'
import type { PlanDraft } from '../planning/draft.ts'
import type { BuiltSpec, Machine } from '../spec/cluster-spec.ts'
import type { ProviderSpec } from './provider-spec.ts'
import type { Denial, RunnerPolicy } from '../model/runner-policy.ts'
import type { PlanFacts } from '../model/facts/observations.ts'

/**
 * Where machines come from. A provider delivers machines that accept SSH; everything after that is the planner's and the
 * distribution's job. `M` is the provider's kind of machine in the spec.
 */
export interface Provider<M extends Machine = Machine> {
  /** Resolution and validation of the provider's part of the spec. */
  readonly spec: ProviderSpec
  /** How the runner reaches the machine. */
  access(spec: BuiltSpec, machine: M): StepFields['await-host']
  /** The CIDR from which other nodes' firewalls admit the machine. */
  nodeNetwork(machine: M): string
  /** What the provider's machines have, and need, inside the operating system. */
  readonly guest: { readonly cloudInit: boolean; readonly packages: readonly string[] }
  presence(facts: PlanFacts, machine: M): Presence
  /** What identifies the machine apart from its name, for messages: `id 401`. */
  describeIdentity(machine: M): string
  /** True if a machine that left the spec is this machine under another name. */
  isSameMachine(context: PlanContext, view: MachineView<M>, leaving: LeavingMachine): boolean
  /** The machine's row in a plan that joins it to the cluster. */
  describeJoin(view: MachineView<M>): string
  /** True if a member must be drained and rebooted to match the spec. */
  needsReboot(context: PlanContext, view: MachineView<M>): boolean
  /** Plans the change for which {@link needsReboot} is true. The planner adds the drain and the uncordon. */
  planReboot(context: PlanContext, draft: PlanDraft, view: MachineView<M>, after: readonly StepId[]): void

  /** Absent if the provider creates nothing. */
  readonly infrastructure?: Infrastructure
}

/**
 * The resources that a provider creates and destroys. These methods see the whole cluster, because an instance can
 * outlive its machine's entry in the spec, and a machine can be moved to another provider.
 */
export interface Infrastructure {
  /** State of the instance that was observed under a machine's name. `foreign`: it lacks this cluster's owner marker. */
  instanceState(facts: PlanFacts, machine: string): 'running' | 'stopped' | 'foreign' | undefined
  /** Instances with this cluster's owner marker. */
  ownedInstances(context: PlanContext): readonly Instance[]
  /** Owned instances whose machine is no longer in the spec. */
  removedInstances(spec: BuiltSpec, facts: PlanFacts): readonly Instance[]
  /** Preflight errors for one machine, of any provider. */
  checkMachine(context: PlanContext, view: MachineView): readonly ProblemFields[]
  /** Preflight errors that concern several machines. */
  preflight(context: PlanContext): readonly ProblemFields[]
  /** Errors that prevent destroying the cluster. */
  preflightDestroy(context: PlanContext): readonly ProblemFields[]
  /** Creates and starts instances, and plans every change that needs no drain. */
  plan(context: PlanContext, draft: PlanDraft): void
  /** True if the machine's place, such as its Proxmox node, is offline, so that no instance can be created there. */
  isPlacedOffline(spec: BuiltSpec, facts: PlanFacts, machine: Machine): boolean
  /** One phrase for each outage that hides instances of the cluster, such as `pve3 is offline`. */
  outages(facts: PlanFacts): readonly string[]
  /** A phrase for the outage that a preflight error is due to. `undefined` if the error has another cause. */
  outageBehind(problem: ProblemFields): string | undefined
  /** Notes for the plan: one sentence each, without a final period. */
  notes(context: PlanContext): readonly string[]
  /** The provider's resources that a step uses and `runner.yaml` does not allow. */
  denials(step: Step, facts: PlanFacts, allow: RunnerPolicy['allow']): readonly Denial[]
}
