import { backupSteps } from './steps/backup.ts'
import type { StepDefinition, StepRole } from './steps/definition.ts'
import { destroySteps } from './steps/destroy.ts'
import { endpointSteps } from './steps/endpoint.ts'
import { gitopsSteps } from './steps/gitops.ts'
import { hostSteps } from './steps/host.ts'
import { importedSteps } from './steps/imported.ts'
import { k3sSteps } from './steps/k3s.ts'
import { kubeadmSteps } from './steps/kubeadm.ts'
import { nodeSteps } from './steps/node.ts'
import { proxmoxSteps } from './steps/proxmox.ts'
import { volumeSteps } from './steps/volumes.ts'

const STEPS = {
  ...proxmoxSteps,
  ...hostSteps,
  ...kubeadmSteps,
  ...k3sSteps,
  ...nodeSteps,
  ...endpointSteps,
  ...importedSteps,
  ...gitopsSteps,
  ...volumeSteps,
  ...backupSteps,
  ...destroySteps,
}

export type StepKind = keyof typeof STEPS

/** Every kind of step, in lifecycle order. */
export const STEP_KINDS = Object.keys(STEPS) as readonly StepKind[]

/** The fields of each kind of step. */
export type StepFields = { readonly [K in StepKind]: NonNullable<(typeof STEPS)[K]['fields']> }

/** One operation for a runner, as data. */
export type Step<K extends StepKind = StepKind> = { [P in K]: { readonly kind: P } & Readonly<StepFields[P]> }[K]

/** `kind/target`, stable across plans: `join-node/w-2`, `fetch-image/pve1:local:debian-13….qcow2`. */
export type StepId = string

/** Returns `undefined` for a kind that only a newer release knows. */
export function stepDefinition(kind: string): StepDefinition | undefined {
  return Object.hasOwn(STEPS, kind) ? STEPS[kind as StepKind] : undefined
}

/** The parts of a cluster that `slipway apply --only` and `--skip` select. */
export const PARTS = ['vms', 'hosts', 'kubernetes', 'components', 'gitops'] as const
export type Part = (typeof PARTS)[number]

/** `undefined` for a step that only prepares for or follows up on others. */
export function partOf(kind: StepKind): Part | undefined {
  const { part } = STEPS[kind]
  if (part !== undefined) return part === 'any' ? undefined : part
  return kind in proxmoxSteps ? 'vms' : kind in hostSteps ? 'hosts' : kind in gitopsSteps ? 'gitops' : 'kubernetes'
}

/** True if the kind has one of the roles. */
export function hasRole(kind: StepKind, ...roles: readonly StepRole[]): boolean {
  return roles.some((role) => stepDefinition(kind)?.role === role)
}

export function kindsWithRole(...roles: readonly StepRole[]): readonly StepKind[] {
  return STEP_KINDS.filter((kind) => hasRole(kind, ...roles))
}

/** A step's effect on its machine or cluster, from least to most disruptive. */
export const IMPACTS = ['nothing', 'live', 'restart', 'drain', 'reboot', 'replace', 'data-loss'] as const
export type Impact = (typeof IMPACTS)[number]

/** A step with its dependencies, its impact and its description. */
export interface PlannedStep {
  readonly id: StepId
  readonly step: Step
  /** Steps that must complete first. They always come earlier in the plan. */
  readonly after: readonly StepId[]
  /** Absent for a cluster-wide step. */
  readonly machine?: string
  readonly impact: Impact
  /** One human-readable line, such as `new on pve2: 8 cores, 32 GiB, 100 GiB disk`. */
  readonly summary: string
  /** Shared resources that limit how many steps run at once, such as `storage:pve1/local-zfs`. */
  readonly uses: readonly string[]
}

export function moreDisruptive(a: Impact, b: Impact): Impact {
  return IMPACTS.indexOf(a) >= IMPACTS.indexOf(b) ? a : b
}

/** The kind of a step in a stored plan or run, which keeps only IDs. It may be one that only a newer release knows. */
export function kindOf({ id }: { readonly id: StepId }): string {
  return id.split('/')[0] ?? ''
}
