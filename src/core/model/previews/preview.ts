// A preview is read-only work that a runner does for an unmerged pull request. To add a kind, give it a switch, a task
// and a result here, and an entry in `runner/agent/previews/perform.ts`.
import * as z from 'zod'
import type { Infer } from '../../base/stored.ts'
import { RENDER_FAILURES } from './chart-release.ts'
import { DryRunResult } from './dry-run.ts'
import { ObjectChanges } from './object-change.ts'

export const PREVIEW_LIMITS = {
  /** The hosts of one pull request that are inspected, and the findings on each. */
  hosts: 20,
  unmet: 20,
  /** The clusters of one pull request whose objects are previewed. Their results share a document of at most 2 MB. */
  clusters: 8,
  /** The releases of one cluster that are rendered, and the losses and notes of each. */
  releases: 20,
  losses: 10,
  notes: 5,
  /** The values of one release that are hidden one by one. With more, all are hidden. */
  secretValues: 100,
  /** The minutes after which no further release is rendered. */
  renderMinutes: 5,
  /** The characters of one text, and of a whole result as JSON. */
  text: 1_000,
  result: 150_000,
} as const

/** How long the check of a pull request waits for a preview. A runner finishes its job first. */
export const PREVIEW_WAIT_MINUTES = 15

const Commit = z.string().regex(/^[0-9a-f]{40}$/)
const MachineName = z.string().max(63)
const Text = z.string().max(PREVIEW_LIMITS.text)

/** The kinds that `runner.yaml` turns on. The app sends a runner no other kind, so an older runner gets none. */
export const PreviewSwitches = z.object({
  hosts: z.boolean().optional(),
  charts: z.boolean().optional(),
  dryRun: z.boolean().optional(),
})

/** It holds only names. Addresses, logins and host keys come from the commit, which the runner reads itself. */
export const PreviewTask = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('hosts'), machines: z.array(MachineName).max(PREVIEW_LIMITS.hosts) }),
  z.object({ kind: z.literal('objects'), charts: z.boolean(), dryRun: z.boolean() }),
])
export type PreviewTask = Infer<typeof PreviewTask>

/** The switches of `runner.yaml` that a task needs. */
export function switchesOf(task: PreviewTask): readonly (keyof Infer<typeof PreviewSwitches>)[] {
  return task.kind === 'hosts' ? ['hosts'] : (['charts', 'dryRun'] as const).filter((name) => task[name])
}

export const Preview = z.object({
  id: z.string().max(100),
  /** The pull request's branch in the repository itself, and the commit that must be its tip. */
  branch: z.string(),
  head: Commit,
  mergeBase: Commit,
  task: PreviewTask,
})
export type Preview = Infer<typeof Preview>

/** Why a runner did not do a preview of any kind. */
const PreviewFailure = z.enum(['denied', 'git', 'moved', 'spec', 'too-complex', 'unexpected'])
export type PreviewFailure = Infer<typeof PreviewFailure>

/** Why one host was not inspected. It is a code, because an error message could quote whatever answers at the address. */
const HostFailure = z.enum(['not-added', 'address', 'unreachable', 'host-key', 'login', 'sudo', 'script'])
export type HostFailure = Infer<typeof HostFailure>

const Unmet = z.object({ code: z.string().max(100), what: Text, remedy: Text })

const HostOutcome = z.union([
  z.object({ machine: MachineName, unmet: z.array(Unmet).max(PREVIEW_LIMITS.unmet) }),
  z.object({ machine: MachineName, failure: HostFailure }),
])
export type HostOutcome = Infer<typeof HostOutcome>

/** See `DataLoss`. */
const RenderedLoss = z.object({ kind: Text, name: Text, size: Text.optional(), certain: z.boolean(), detail: Text })
export type RenderedLoss = Infer<typeof RenderedLoss>

const PreviewedRelease = z.object({
  /** A digest that identifies the release across commits. */
  id: z.string().max(64),
  /** `namespace/name` */
  name: Text,
  file: Text,
  /** Set if the chart's version changes. */
  versions: z.object({ before: Text, after: Text }).optional(),
  /** Why it was not rendered. `side` is the commit at which that failed. */
  problem: z
    .object({
      reason: z.enum([...RENDER_FAILURES, 'time-limit']),
      side: z.enum(['base', 'head']).optional(),
      location: Text.optional(),
      /** The change is the cause, and the engine will fail in the same way. */
      isCertain: z.boolean().optional(),
      /** Where the repository names a chart version that does not exist. */
      place: z.object({ file: Text, line: z.int().positive() }).optional(),
    })
    .optional(),
  losses: z.array(RenderedLoss).max(PREVIEW_LIMITS.losses),
  /** One sentence each, without final punctuation. */
  notes: z.array(Text).max(PREVIEW_LIMITS.notes),
  /** It was rendered with everything that the engine would use, and the engine upgrades it in place. */
  isExact: z.boolean(),
  /** Its chart has a schema for the values, which is not checked. */
  hasSchema: z.boolean().optional(),
  /** The places of the values that the chart writes to a Secret. See `secretPlaces`. */
  secretValues: z.array(z.string().max(8)).max(PREVIEW_LIMITS.secretValues).optional(),
})
export type PreviewedRelease = Infer<typeof PreviewedRelease>

/** What a change does to a cluster's objects, beyond what the review of its files shows. */
const ObjectsPreview = z.object({
  kind: z.literal('objects'),
  /** The app may add those of an earlier result. */
  releases: z.array(PreviewedRelease).max(2 * PREVIEW_LIMITS.releases),
  omittedReleases: z.int().nonnegative(),
  /** The differences between the rendered objects. */
  changes: ObjectChanges,
  dryRun: DryRunResult.optional(),
  /** Why a requested dry run was not started. */
  noDryRun: z.enum(['spec', 'denied', 'unreachable']).optional(),
  /** Set by the app if a later preview has failed. */
  failure: PreviewFailure.optional(),
})
export type ObjectsPreview = Infer<typeof ObjectsPreview>

export const PreviewResult = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('failed'), failure: PreviewFailure }),
  z.object({ kind: z.literal('hosts'), hosts: z.array(HostOutcome).max(PREVIEW_LIMITS.hosts) }),
  ObjectsPreview,
])
export type PreviewResult = Infer<typeof PreviewResult>
