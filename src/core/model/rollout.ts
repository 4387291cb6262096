import * as z from 'zod'
import { type Infer, Timestamp } from '../base/stored.ts'

/** The longest lists, and the longest texts in characters. The sender truncates anything longer. */
export const ROLLOUT_LIMITS = {
  units: 100,
  objects: 300,
  faults: 20,
  workloads: 20,
  name: 600,
  message: 1_000,
} as const

/** A workload counts as healthy once none of its new pods has restarted for this long. */
export const SETTLING_MS = 120_000

const Commit = z.string().regex(/^[0-9a-f]{40}$/)
const Name = z.string().max(ROLLOUT_LIMITS.name)

/** An object in the cluster. `namespace` is empty for a cluster-scoped one. */
const ObjectName = z.object({ kind: Name, namespace: Name, name: Name })
export type ObjectName = Infer<typeof ObjectName>

/** `Deployment photos/immich`. It identifies the object in results, and is shown to users. */
export function objectKey({ kind, namespace, name }: ObjectName): string {
  return `${kind} ${namespace === '' ? name : `${namespace}/${name}`}`
}

/** What an engine applies as a whole: a Kustomization, HelmRelease, Application or GitRepo. */
const ScopeUnit = ObjectName.extend({
  /** For a GitRepo, the one bundle that is meant. */
  bundle: Name.optional(),
  /** The index of the unit that applies this one, if the commit changes this one's own manifest. */
  parent: z.int().nonnegative().optional(),
  /** It reads the repository, so it must reach the commit. Otherwise it installs a chart from elsewhere. */
  followsGit: z.boolean(),
  /** Its objects cannot be known from Git, as with a chart, so all its workloads count as changed. */
  opaque: z.boolean(),
  /** A release whose own manifest is the same, but whose chart source or values have changed. */
  indirect: z.literal(true).optional(),
  /** The commit makes its files invalid. */
  invalid: z.literal(true).optional(),
})
export type ScopeUnit = Infer<typeof ScopeUnit>

/** The runner builds the path of a request from it. */
export const API_VERSION = /^(?:[a-z0-9][a-z0-9.-]{0,252}\/)?v[a-z0-9]{1,62}$/

const ScopeObject = ObjectName.extend({
  /** Earlier releases did not record it. Without it, only workloads and SopsSecrets can be read. */
  apiVersion: z.string().regex(API_VERSION).optional(),
  /** The index of the unit that applies it. */
  unit: z.int().nonnegative(),
  removed: z.literal(true).optional(),
  /** What the commit leaves as it was in a workload: its whole pod template, or at least its images. */
  keeps: z.enum(['pods', 'images']).optional(),
})
export type ScopeObject = Infer<typeof ScopeObject>

/** What one commit changes of what a cluster's engine applies. */
export const RolloutScope = z.object({
  engine: z.enum(['flux', 'argocd', 'fleet']),
  units: z.array(ScopeUnit).max(ROLLOUT_LIMITS.units),
  objects: z.array(ScopeObject).max(ROLLOUT_LIMITS.objects),
  /** The releases beside a changed ConfigMap or Secret, and their workloads. They only give the readers names that are in Git. */
  nearby: z.array(ObjectName).max(ROLLOUT_LIMITS.units).optional(),
  /** The changed objects whose names have variables. They only give the cluster's objects names that are in Git. */
  templated: z.array(ObjectName).max(ROLLOUT_LIMITS.units).optional(),
  /** The names of the changed workloads' containers, which may be published. */
  containers: z.array(z.string().max(ROLLOUT_LIMITS.name)).max(ROLLOUT_LIMITS.units).optional(),
  /** How many changed objects are missing from `objects`, because of its limit or because Git does not tell their names. */
  unlisted: z.int().positive().optional(),
  /** Units were left out, so the rollout cannot be seen to be healthy. */
  incomplete: z.literal(true).optional(),
})
export type RolloutScope = Infer<typeof RolloutScope>

/** Why an object is not healthy. `publicDisclosure` decides what of it appears in comments and notifications. */
export const Fault = z.object({
  /** As {@link objectKey} writes it. */
  object: Name,
  /** A code such as `CrashLoopBackOff`, `Invalid` or `UpgradeFailed`. */
  reason: z.string().regex(/^[A-Za-z0-9]{1,63}$/),
  /** The path of the field that the API server rejected. */
  field: Name.optional(),
  container: Name.optional(),
  /** The unit that this stops from applying anything. */
  unit: Name.optional(),
  /** Text from the cluster. It can quote a Secret, so only the CLI and the signed-in dashboard show it. */
  message: z.string().max(ROLLOUT_LIMITS.message).optional(),
})
export type Fault = Infer<typeof Fault>

/** The ready pods of a workload's newest generation. */
const WorkloadCount = z.object({ object: Name, ready: z.int(), desired: z.int() })
export type WorkloadCount = Infer<typeof WorkloadCount>

/** Why nothing shows that a changed object works. `NotRestarted` is for a ConfigMap or Secret that no pod has started with. */
export type UnprovenReason = 'OnlyApplied' | 'Forbidden' | 'NotFound' | 'NotRestarted'

/** Why no result is known. The runner reports the first four, and the app decides the others. */
const UNKNOWN_CAUSES = [
  'forbidden',
  'unreachable',
  'denied',
  'too-large',
  'no-runner',
  'outdated-runner',
  'timeout',
] as const

export const RolloutResult = z.object({
  /** `watching` has no result yet. Every state except `healthy` can still change. */
  state: z.enum(['watching', 'healthy', 'failed', 'blocked', 'not-applied', 'unknown']),
  /** What has failed or is suspended. While `watching`, what is awaited. */
  faults: z.array(Fault).max(ROLLOUT_LIMITS.faults),
  /** The workloads that the commit changed, the unready ones first. */
  workloads: z.array(WorkloadCount).max(ROLLOUT_LIMITS.workloads),
  /** For `healthy`: the objects that were not seen to work, named as in Git. A later release may add reasons. */
  unproven: z
    .array(Fault.pick({ object: true, reason: true }))
    .max(ROLLOUT_LIMITS.faults)
    .optional(),
  /** How many more were only applied. */
  moreUnproven: z.int().positive().optional(),
  /** For `blocked`: the rollout that broke it. Absent if no rollout did. */
  by: Commit.optional(),
  /** Later rollouts that changed some of its objects again. Those objects are judged with them. */
  changedAgainBy: z.array(Commit).max(ROLLOUT_LIMITS.faults).optional(),
  /** For `unknown`. `detail` is Slipway's own text, such as the permission that is missing. */
  cause: z.enum(UNKNOWN_CAUSES).optional(),
  detail: Name.optional(),
})
export type RolloutResult = Infer<typeof RolloutResult>

/** A commit on the default branch that changes what a cluster's engine applies. */
export const Rollout = z.object({
  commit: Commit,
  /** When the commit reached the branch. */
  since: Timestamp,
  scope: RolloutScope,
  /** The latest result. Absent until there is one. */
  result: RolloutResult.optional(),
})
export type Rollout = Infer<typeof Rollout>

/** A fault that counts as a failure once it has lasted for `graceMs`. Until then it is something to wait for. */
export interface Symptom extends Fault {
  readonly graceMs: number
  /** A count, such as that of ready pods. The grace period begins again when it reaches a new high. */
  readonly progress?: number | undefined
}
