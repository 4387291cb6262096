import { digest } from '../../core/canonical.ts'
import { type Instant, noFacts } from '../../core/model/facts.ts'
import {
  type Job,
  type JobRequest,
  noProgress,
  PLANNED_WHILE_UNREACHABLE,
  VERSIONS_CHANGED,
} from '../../core/model/job.ts'
import { disruptsNodes } from '../../core/policy/maintenance-window.ts'
import { PLANNER } from '../../core/model/plan.ts'
import type { ProblemFields } from '../../core/model/problem.ts'
import type { RepoRef } from '../../ports/forge.ts'
import { after, type App, forgeOf } from '../app.ts'
import { updateDocument } from '../state/update-document.ts'
import { mergedCollisions } from '../repository/cluster-collisions.ts'
import { deriveCluster } from '../repository/derive-cluster.ts'
import {
  type ClusterDocument,
  type FactsDocument,
  type JobDocument,
  keys,
  RETENTION_MS,
  type StoredPlan,
  type PullRequestDocument,
  type DesiredState,
} from '../state/documents.ts'
import { evaluatePolicy } from './evaluate-policy.ts'
import { readPolicy } from '../repository/policy.ts'
import { schedulePublish } from '../publish/publish.ts'
import { releaseCluster } from './release-cluster.ts'
import { eligibleRunners, enrolledRunners } from './eligible-runners.ts'

/** How long a queued job may wait for a runner: over a long weekend, not over a holiday after which plans are stale. */
export const JOB_EXPIRY_MS = 4 * 24 * 3_600_000

/** Turns until nothing changes; each needs one, and somebody else's writes cost another. */
const TURNS = 10

/**
 * Brings a cluster's job in step with what the default branch asks and with the newest facts: makes it, queues it, lets
 * it wait and says why, or ends it. Repeating it changes nothing.
 * @param options.unlessDecided - Leave a decision alone that was made from the same request and facts. The sweep asks
 *   this way, since deciding reads from the forge; a policy that changed comes with a push, which decides again.
 */
export async function reconcileCluster(
  app: App,
  repo: RepoRef,
  cluster: string,
  options: { readonly unlessDecided?: boolean } = {},
): Promise<void> {
  const newId = app.random.id()
  for (let turn = 0; turn < TURNS; turn += 1) {
    if ((await settleOnce(app, repo, cluster, newId, options.unlessDecided ?? false)) === 'settled') return
  }
  app.log.warn('a cluster did not settle', { repo: repo.id, cluster })
}

async function settleOnce(
  app: App,
  repo: RepoRef,
  cluster: string,
  newId: string,
  unlessDecided: boolean,
): Promise<'settled' | 'again'> {
  const stored = await app.store.get<ClusterDocument>(keys.cluster(repo, cluster))
  if (!stored) return 'settled'
  const document = stored.value
  const now = await app.store.now()
  const current = document.job === undefined ? undefined : await app.store.get<JobDocument>(keys.job(document.job))
  const job = current?.value.job

  if (current && job?.state === 'running') {
    const silent = document.lease === undefined || document.lease.until <= now
    if (silent && job.cancelAsked) {
      const over: Job = { order: job.order, state: 'cancelled', by: 'request', progress: job.progress }
      return replaceJob(app, current.value, over, now)
    }
    const replan = silent && ((await otherEyes(app, document, job)) || (await needsNewPlanner(app, document, job, now)))
    if (!replan) {
      await showBehind(app, document, current.value)
      return 'settled'
    }
  }
  if (current && document.lease?.job === current.value.job.order.id && document.lease.until <= now) {
    await releaseCluster(app, current.value)
  }
  const open = job?.state === 'queued' || job?.state === 'waiting' || job?.state === 'running'
  if (document.orphaned || document.wanted === undefined) {
    if (!current || !open) return 'settled'
    return replaceJob(
      app,
      current.value,
      { order: current.value.job.order, state: 'cancelled', by: 'removal of the cluster file', progress: noProgress },
      now,
    )
  }
  const { wanted } = document
  if (
    current &&
    current.value.asked >= wanted.asked &&
    !open &&
    !(await answersSince(app, document, current.value.job))
  ) {
    await linkToPull(app, current.value)
    return 'settled'
  }
  if (wanted.asked === 0) return 'settled'
  // What was done and is so long ago that its job is forgotten was not asked for again.
  if (!current && document.served !== undefined && document.served >= wanted.asked) return 'settled'

  const facts = (await app.store.get<FactsDocument>(keys.facts(repo, cluster)))?.value
  const decidedFrom = digest({ wanted, facts: facts?.hash ?? null })
  const served = current && open && current.value.asked === wanted.asked
  if (served && job.state === 'queued' && job.order.expiresAt <= now) {
    const { order } = job
    return replaceJob(
      app,
      current.value,
      { order, state: 'stopped', problem: expired(order), progress: noProgress },
      now,
    )
  }
  if (served && unlessDecided && job.order.planner === PLANNER && current.value.decidedFrom === decidedFrom) {
    const { turnsAt } = current.value
    if (turnsAt === undefined || turnsAt > now) return 'settled'
  }

  // What a runner has begun goes on at any hour.
  const begun = served === true && current.value.fence > 0
  const next = await decide(app, { repo, cluster, wanted, facts, begun }, now)
  const { plan, turnsAt } = next
  if (served) {
    await linkToPull(app, current.value)
    const { order } = current.value.job
    const same = next.job({ ...next.order, id: order.id, createdAt: order.createdAt, expiresAt: order.expiresAt })
    // Runners have their time from when they may take it, however long it waited for people or for its hour.
    const queued = same.state === 'queued' && job.state !== 'queued'
    const decided = queued ? { ...same, order: { ...same.order, expiresAt: next.order.expiresAt } } : same
    return replaceJob(app, current.value, decided, now, { plan, decidedFrom, turnsAt })
  }

  const order = { ...next.order, id: newId }
  const made: JobDocument = {
    repo,
    job: next.job(order),
    asked: wanted.asked,
    fence: 0,
    ...(plan === undefined ? {} : { plan }),
    ...(turnsAt === undefined ? {} : { turnsAt }),
    decidedFrom,
    log: { chunks: 0, characters: 0, dropped: 0 },
    since: now,
  }
  await updateDocument<JobDocument>(app.store, keys.job(newId), () => made, { expiresAt: after(now, RETENTION_MS) })
  if (current && open) {
    const superseded: Job = { order: current.value.job.order, state: 'superseded', byJob: newId }
    if ((await replaceJob(app, current.value, superseded, now)) === 'again') {
      const check = await app.store.get<JobDocument>(keys.job(current.value.job.order.id))
      if (check?.value.job.state !== 'superseded') return 'again'
    }
  }
  const linked = await app.store.put(stored.key, { ...document, job: newId, served: wanted.asked }, stored.version)
  if (linked === undefined) {
    // Somebody else decided meanwhile; what was made here is nobody's job.
    const orphan = await app.store.get<JobDocument>(keys.job(newId))
    if (orphan !== undefined) await app.store.delete(orphan.key, orphan.version)
    return 'again'
  }
  app.log.info('job made', { job: newId, cluster, state: made.job.state, commit: wanted.commit })
  await linkToPull(app, made)
  await showJob(app, made)
  return 'settled'
}

/**
 * A runner has died in the middle, and another one that asked for its job has looked at the cluster since. A runner
 * performs only plans that it can work out from facts of its own, so what is left is planned from those and queued again.
 */
async function otherEyes(
  app: App,
  { repo, cluster, wanted, orphaned }: ClusterDocument,
  job: Extract<Job, { state: 'running' }>,
): Promise<boolean> {
  if (wanted === undefined || orphaned || job.order.factsHash === undefined) return false
  const facts = (await app.store.get<FactsDocument>(keys.facts(repo, cluster)))?.value
  return facts !== undefined && facts.hash !== job.order.factsHash && facts.runner !== job.runner
}

/**
 * True if an interrupted job was planned by another release and an upgraded runner could take over. Until there is one,
 * the job stays as it is, so that the old runner can finish it.
 */
async function needsNewPlanner(app: App, { repo, cluster }: ClusterDocument, job: Job, now: Instant): Promise<boolean> {
  if (job.order.planner === PLANNER) return false
  return eligibleRunners(await enrolledRunners(app, repo), cluster, now).some(({ planners }) =>
    planners?.includes(PLANNER),
  )
}

/** A runner left a plan alone because its facts were outdated, and has uploaded new ones: that makes another job. */
async function answersSince(app: App, { repo, cluster }: ClusterDocument, job: Job): Promise<boolean> {
  if (job.state !== 'stopped' || ![PLANNED_WHILE_UNREACHABLE, VERSIONS_CHANGED].includes(job.problem.code)) return false
  const facts = (await app.store.get<FactsDocument>(keys.facts(repo, cluster)))?.value
  return facts !== undefined && facts.hash !== job.order.factsHash
}

/** The pull of a later merge says what it waits for. */
async function showBehind(app: App, { repo, wanted }: ClusterDocument, ahead: JobDocument): Promise<void> {
  if (wanted?.pull === undefined || wanted.asked <= ahead.asked || wanted.pull === ahead.job.order.pull) return
  await schedulePublish(app, { repo, kind: 'run', number: wanted.pull })
}

interface Decision {
  readonly order: JobRequest
  /** The job, once its order has its id and times. */
  readonly job: (order: JobRequest) => Job
  readonly plan?: StoredPlan
  readonly turnsAt?: Instant
}

interface Request {
  readonly repo: RepoRef
  readonly cluster: string
  readonly wanted: DesiredState
  readonly facts: FactsDocument | undefined
  /** A runner has had it already. */
  readonly begun: boolean
}

/** What is to be done about a request now: a pure decision over spec, facts, review and policy, all read here. */
async function decide(app: App, { repo, cluster, wanted, facts, begun }: Request, now: Instant): Promise<Decision> {
  const forge = forgeOf(app, repo)
  const info = await forge.repository(repo)
  const derived = await deriveCluster(app, info, wanted.commit, cluster, facts)
  const order: JobRequest = {
    id: '',
    repository: repo.id,
    cluster,
    commit: wanted.commit,
    planner: PLANNER,
    planDigest: derived.plan?.digest ?? '0'.repeat(64),
    ...(facts === undefined ? {} : { factsHash: facts.hash }),
    ...(wanted.pull === undefined ? {} : { pull: wanted.pull }),
    createdAt: now,
    expiresAt: after(now, JOB_EXPIRY_MS),
  }
  if (wanted.look !== undefined && !(facts !== undefined && facts.receivedAt >= wanted.look.since))
    return { order, job: (to) => ({ order: to, state: 'waiting', why: AWAITING_FACTS }) }
  const { plan, spec } = derived
  if (!plan || !spec) {
    const [first] = derived.problems
    const why: ProblemFields = first ?? { code: 'plan.none', what: `${cluster} has no plan`, retry: 'never' }
    return { order, job: (to) => ({ order: to, state: 'waiting', why }) }
  }
  const kept = keptPlan(plan)
  if (plan.steps.length === 0) {
    const notes = ['nothing had to be changed', ...(plan.notes ?? [])]
    return { order, plan: kept, job: (to) => ({ order: to, state: 'succeeded', progress: noProgress, notes }) }
  }
  const [taken] = begun
    ? []
    : await mergedCollisions(app, info, { cluster, commit: wanted.commit, facts: facts?.facts ?? noFacts(cluster) })
  if (taken !== undefined) return { order, plan: kept, job: (to) => ({ order: to, state: 'waiting', why: taken }) }
  const policy = await readPolicy(app, info)
  const disturbing = !begun && facts !== undefined && disruptsNodes(plan, facts.facts)
  const verdict = evaluatePolicy(policy, wanted, plan, now, disturbing ? spec.upgrades.window : undefined)
  const { turnsAt } = verdict
  const decision = { order, plan: kept, ...(turnsAt === undefined ? {} : { turnsAt }) }
  if (verdict.run) return { ...decision, job: (to) => ({ order: to, state: 'queued' }) }
  return { ...decision, job: (to) => ({ order: to, state: 'waiting', why: verdict.why }) }
}

/** A job that waits for facts from after the moment when somebody asked for another look. */
export const AWAITING_FACTS: ProblemFields = {
  code: 'plan.looking',
  what: 'a runner is asked to look at it',
  remedy: 'Nothing to do. If this stays: start a runner that is enrolled for this repository.',
  retry: 'later',
}

/** Contents of steps stay out: they are large, and the runner derives them itself. */
function keptPlan(plan: NonNullable<Awaited<ReturnType<typeof deriveCluster>>['plan']>): StoredPlan {
  return { ...plan, steps: plan.steps.map(({ step, ...rest }) => ({ ...rest, kind: step.kind })) }
}

/** Writes a job's next state unless somebody changed it meanwhile or it is the same already. */
async function replaceJob(
  app: App,
  before: JobDocument,
  job: Job,
  now: Instant,
  decision?: {
    readonly plan: StoredPlan | undefined
    readonly decidedFrom: string
    readonly turnsAt: Instant | undefined
  },
): Promise<'settled' | 'again'> {
  const decidedFrom = decision?.decidedFrom ?? before.decidedFrom
  const turnsAt = decision?.turnsAt
  const same = decidedFrom === before.decidedFrom && turnsAt === before.turnsAt
  if (same && JSON.stringify(job) === JSON.stringify(before.job)) return 'settled'
  let next: JobDocument = before
  const { changed } = await updateDocument<JobDocument>(
    app.store,
    keys.job(job.order.id),
    (current) => {
      if (!current || JSON.stringify(current) !== JSON.stringify(before)) return undefined
      const { plan: old, turnsAt: _, ...rest } = current
      // A decision that came to no plan leaves none that somebody could approve.
      const plan = decision === undefined ? old : decision.plan
      next = {
        ...rest,
        job,
        since: job.state === current.job.state && plan?.digest === old?.digest ? current.since : now,
        ...(plan && { plan }),
        ...(decidedFrom !== undefined && { decidedFrom }),
        ...(turnsAt !== undefined && { turnsAt }),
      }
      return next
    },
    { expiresAt: after(now, RETENTION_MS) },
  )
  if (changed) await showJob(app, next)
  return 'again'
}

async function showJob(app: App, { repo, job }: JobDocument): Promise<void> {
  await schedulePublish(app, { repo, kind: 'deployment', cluster: job.order.cluster })
  if (job.order.pull !== undefined) await schedulePublish(app, { repo, kind: 'run', number: job.order.pull })
}

/** Lets the pull know its job, so that its comment shows it. */
async function linkToPull(app: App, { repo, job }: JobDocument): Promise<void> {
  const { pull, cluster, id } = job.order
  if (pull === undefined) return
  const { changed } = await updateDocument<PullRequestDocument>(
    app.store,
    keys.pull(repo, pull),
    (now) => (now && now.jobs[cluster] !== id ? { ...now, jobs: { ...now.jobs, [cluster]: id } } : undefined),
    { expiresAt: after(await app.store.now(), RETENTION_MS) },
  )
  if (changed) await schedulePublish(app, { repo, kind: 'run', number: pull })
}

function expired(order: JobRequest): ProblemFields {
  return {
    code: 'job.expired',
    what: `no runner took the job for ${order.cluster} before ${order.expiresAt}`,
    remedy: 'Start a runner that is enrolled for this repository, then comment "/slipway apply".',
    retry: 'later',
  }
}
