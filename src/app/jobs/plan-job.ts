import type { Instant } from '../../core/base/instant.ts'
import { noFacts } from '../../core/model/facts.ts'
import { type Job, type JobRequest, noProgress } from '../../core/model/job.ts'
import { type Plan, PLANNER } from '../../core/model/plan.ts'
import type { ProblemFields } from '../../core/base/problem.ts'
import { disruptsNodes } from '../../core/policy/maintenance-window.ts'
import type { RepoRef } from '../../ports/forge.ts'
import { after, type App, forgeOf } from '../app.ts'
import { mergedCollisions } from '../repository/cluster-collisions.ts'
import { deriveCluster } from '../repository/derive-cluster.ts'
import { readPolicy } from '../repository/policy.ts'
import { unapprovedRootChanges } from '../repository/root-access.ts'
import type { DesiredState, FactsDocument, StoredPlan } from '../state/documents.ts'
import { evaluatePolicy } from './evaluate-policy.ts'
import { abandonedProblem } from '../tasks/abandoned-problem.ts'
import { isUnplannable } from '../tasks/mark-unplannable.ts'
import { unreachableHostsProblem } from '../../core/model/facts/unreachable-hosts.ts'
import { unobservedMachinesProblem } from '../../core/providers/provider-outage.ts'

/** How long a queued job may wait for a runner: a long weekend, but not so long that its plan is stale. */
export const JOB_EXPIRY_MS = 4 * 24 * 3_600_000

/** Why a job waits after a user requested a refresh. */
export const AWAITING_FACTS: ProblemFields = {
  code: 'plan.looking',
  what: 'a runner has been asked to refresh the facts',
  remedy: 'If this persists, start a runner that is enrolled for this repository.',
  retry: 'later',
}

interface JobInputs {
  readonly id: string
  readonly repo: RepoRef
  readonly cluster: string
  readonly desired: DesiredState
  readonly facts: FactsDocument | undefined
  /** A runner has claimed the job before. It then resumes regardless of collisions and the maintenance window. */
  readonly started: boolean
}

export interface PlannedJob {
  readonly job: Job
  readonly plan?: StoredPlan
  /** When time alone changes the job's state. */
  readonly turnsAt?: Instant
}

/** Plans the desired commit and evaluates the policy. Reads from the forge and writes nothing. */
export async function planJob(app: App, inputs: JobInputs, now: Instant): Promise<PlannedJob> {
  const { id, repo, cluster, desired, facts, started } = inputs
  const info = await forgeOf(app, repo).repository(repo)
  const { plan, spec, problems } = isUnplannable(desired)
    ? { plan: undefined, spec: undefined, problems: [abandonedProblem('crashed')] }
    : await deriveCluster(app, info, desired.commit, cluster, facts)
  const order: JobRequest = {
    id,
    repository: repo.id,
    cluster,
    commit: desired.commit,
    planner: PLANNER,
    planDigest: plan?.digest ?? '0'.repeat(64),
    ...(facts === undefined ? {} : { factsHash: facts.hash }),
    ...(desired.pull === undefined ? {} : { pull: desired.pull }),
    ...(desired.ignoresUnhealthy === desired.asked && { ignoreUnhealthy: true }),
    createdAt: now,
    expiresAt: after(now, JOB_EXPIRY_MS),
  }
  const waiting = (why: ProblemFields): Job => ({ order, state: 'waiting', why })
  if (desired.look !== undefined && (facts === undefined || facts.receivedAt < desired.look.since)) {
    return { job: waiting(AWAITING_FACTS) }
  }
  if (!plan || !spec) {
    return { job: waiting(problems[0] ?? { code: 'plan.none', what: `${cluster} has no plan`, retry: 'never' }) }
  }
  const stored = storedPlan(plan)
  if (plan.steps.length === 0) {
    const unknown = unreachableHostsProblem(plan) ?? (facts && unobservedMachinesProblem(spec, plan, facts.facts))
    if (unknown !== undefined) return { job: waiting(unknown) }
    const notes = ['no changes were needed from the runner', ...(plan.notes ?? [])]
    return { plan: stored, job: { order, state: 'succeeded', progress: noProgress, notes } }
  }
  const [collision] = started
    ? []
    : await mergedCollisions(app, info, { cluster, commit: desired.commit, facts: facts?.facts ?? noFacts(cluster) })
  if (collision !== undefined) return { plan: stored, job: waiting(collision) }
  const disruptive = !started && facts !== undefined && disruptsNodes(plan, facts.facts)
  const window = disruptive ? spec.upgrades.window : undefined
  const rootChanges = await unapprovedRootChanges(app, info, spec, facts?.facts)
  const decision = evaluatePolicy(await readPolicy(app, info), desired, { ...plan, rootChanges }, now, window)
  return {
    plan: stored,
    job: decision.run ? { order, state: 'queued' } : waiting(decision.why),
    ...(decision.turnsAt !== undefined && { turnsAt: decision.turnsAt }),
  }
}

/** Omits the contents of steps: they are large, and the runner derives them itself. */
function storedPlan(plan: Plan): StoredPlan {
  return { ...plan, steps: plan.steps.map(({ step, ...rest }) => ({ ...rest, kind: step.kind })) }
}
