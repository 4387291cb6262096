import * as z from 'zod'
import { FORGE_NAMES } from '../../core/model/forges.ts'
import type { Facts } from '../../core/model/facts.ts'
import type { RunEvent } from '../../core/model/run-event.ts'
import { IMPACTS } from '../../core/model/step.ts'
import { StoredProblem } from '../../core/base/stored.ts'
import { FactsJson } from '../../core/protocol/wire.ts'
import type { Check, ForgeEvent, AppToken } from '../../ports/forge.ts'

// Schemas for values that documents embed but other modules define. The compiler checks them against those types.

export const StoredForgeName = z.enum(FORGE_NAMES)

export const StoredRepo = z.object({ forge: StoredForgeName, id: z.string() })

export const StoredFileProblem = StoredProblem.and(z.object({ file: z.string(), line: z.int(), column: z.int() }))

export const StoredCheck: z.ZodType<Check> = z.object({
  name: z.string(),
  commit: z.string(),
  state: z.enum(['pending', 'success', 'failure', 'action-required', 'neutral']),
  title: z.string(),
  summary: z.string(),
  detailsUrl: z.string().exactOptional(),
  annotations: z.array(StoredFileProblem),
  asked: z.string().exactOptional(),
})

const Event = z.object({ repo: StoredRepo, delivery: z.string() })

export const StoredEvent: z.ZodType<ForgeEvent> = z.discriminatedUnion('kind', [
  Event.extend({ kind: z.literal('pull-changed'), number: z.number() }),
  Event.extend({ kind: z.literal('comment-added'), number: z.number(), commentId: z.string() }),
  Event.extend({ kind: z.literal('review-added'), number: z.number() }),
  Event.extend({ kind: z.literal('branch-pushed'), branch: z.string(), commit: z.string() }),
  Event.extend({ kind: z.literal('check-rerequested'), commit: z.string(), number: z.number().exactOptional() }),
  Event.extend({ kind: z.literal('merge-queued'), branch: z.string(), commit: z.string() }),
  Event.extend({ kind: z.literal('ping') }),
])

export const StoredOwnToken: z.ZodType<AppToken> = z.object({
  name: z.string(),
  createdAt: z.string().exactOptional(),
  expiresAt: z.string().exactOptional(),
})

const StepEvent = z.object({ seq: z.int(), at: z.string(), step: z.string() })

/** The events that a large run buffers. Redaction can make their text longer than the wire allows. */
export const StoredRunEvent: z.ZodType<RunEvent> = z.discriminatedUnion('kind', [
  StepEvent.extend({ kind: z.literal('step-started') }),
  StepEvent.extend({ kind: z.literal('step-progress'), text: z.string() }),
  StepEvent.extend({
    kind: z.literal('step-done'),
    outcome: z.enum(['applied', 'already', 'away']),
    tookMs: z.number(),
  }),
])

const Impact = z.enum(IMPACTS)

/** A plan as stored with its job: what reports need, without the contents of its steps. */
export const StoredPlan = z.object({
  planner: z.int(),
  cluster: z.string(),
  digest: z.string(),
  detached: z.literal(true).exactOptional(),
  apiUnreachable: z.object({ lastSeenAt: z.string().exactOptional() }).exactOptional(),
  repairsOnly: z.literal(true).exactOptional(),
  outages: z.array(z.string()).exactOptional(),
  unreachableHosts: z.array(z.object({ machine: z.string(), lastSeenAt: z.string().exactOptional() })).exactOptional(),
  steps: z.array(
    z.object({
      id: z.string(),
      kind: z.string(),
      after: z.array(z.string()),
      machine: z.string().exactOptional(),
      impact: Impact,
      summary: z.string(),
      uses: z.array(z.string()),
    }),
  ),
  machines: z.array(
    z.object({
      machine: z.string(),
      impact: Impact,
      change: z.enum(['joins', 'changes', 'leaves', 'untouched']),
      summary: z.string(),
    }),
  ),
  destroys: z.array(
    z.object({
      kind: z.enum(['machine', 'disk', 'volume', 'cluster', 'retention']),
      name: z.string(),
      /** Absent in format version 1. */
      fingerprint: z.string().exactOptional(),
      detail: z.string(),
      volumes: z.string().exactOptional(),
      copies: z.string().exactOptional(),
    }),
  ),
  moves: z
    .array(
      z.object({
        volume: z.string(),
        claim: z.string().exactOptional(),
        released: z.literal(true).exactOptional(),
        from: z.string(),
        to: z.string(),
        group: z.string().exactOptional(),
        budgets: z.array(z.string()).readonly().exactOptional(),
        bytes: z.number().exactOptional(),
      }),
    )
    .readonly()
    .exactOptional(),
  notes: z.array(z.string()).exactOptional(),
})

const Gitops = FactsJson.shape.gitops.unwrap()
/** Redaction can make the engine's message longer than the wire allows. */
const GitopsStatus = Gitops.shape.status.unwrap().extend({ message: z.string().optional() })

// The wire schema's optional fields admit `undefined`, which JSON cannot hold.
export const StoredFacts = FactsJson.extend({
  gitops: Gitops.extend({ status: GitopsStatus.optional() }).optional(),
}) as z.ZodType<Facts>
