import * as z from 'zod'
import { blueprint } from '../../../src/blueprint/blueprint.ts'
import { resolveVersions } from '../../../src/blueprint/versions.ts'
import type { Blueprint } from '../../../src/core/model/blueprint.ts'
import { noFacts, type Facts } from '../../../src/core/model/facts.ts'
import { clusterFile } from '../../../src/core/layout.ts'
import { PLANNER, type Plan } from '../../../src/core/model/plan.ts'
import { planCluster } from '../../../src/core/planner/plan-cluster.ts'
import { Problem } from '../../../src/core/model/problem.ts'
import type { ClusterSpec } from '../../../src/core/spec/cluster-spec.ts'
import { parseClusterSpec } from '../../../src/blueprint/spec.ts'
import { JobRequest, type SignedJob } from '../../../src/core/model/wire.ts'
import { jobText, verifySignature } from '../../../src/secrets/signing.ts'
import type { RunnerConfig } from '../../config.ts'
import type { FactsArchive } from '../../state/facts-archive.ts'
import type { GitMirror } from '../git-mirror.ts'
import { repositoryOf, type RunnerIdentity } from '../../state/identity.ts'
import type { Keystore } from '../../state/keystore.ts'
import { backupProblems } from './backup-policy.ts'
import { policyProblems, siteProblems } from './policy.ts'

/** A verified job. The runner computed the plan itself, from its own copy of the commit. */
export interface AcceptedJob {
  readonly order: z.infer<typeof JobRequest>
  readonly fence: number
  readonly spec: ClusterSpec
  readonly blueprint: Blueprint
  readonly facts: Facts
  readonly plan: Plan
}

export interface Acceptance {
  readonly identity: RunnerIdentity
  readonly config: RunnerConfig
  readonly keys: Keystore
  readonly archive: FactsArchive
  readonly mirror: (repository: string) => GitMirror
  /** Epoch milliseconds. */
  readonly now: number
}

const appliedFile = (repository: string, cluster: string): string => `clusters/${repository}/${cluster}/applied-commit`

/** The commit that this runner applied last, if any. */
export function appliedCommit(keys: Keystore, repository: string, cluster: string): string | undefined {
  return keys.read(appliedFile(repository, cluster))?.trim()
}

/** Verifies a job's signature and returns its request. */
export async function verifyJobRequest(signed: SignedJob, appKey: string): Promise<z.infer<typeof JobRequest>> {
  if (!(await verifySignature(appKey, jobText(signed.fence, signed.order), signed.signature)))
    throw refused(
      'runner.job-signature',
      'the job is not signed by the app that this runner was enrolled with',
      "Check which server responds at the app's URL.",
    )
  return JobRequest.parse(JSON.parse(signed.order))
}

/**
 * Verifies a job without trusting the app: fetches the commit with the runner's own key, plans it again, compares the
 * digests and evaluates the runner's policy.
 * @throws Problem that says why the job was rejected and where to allow it.
 */
export async function acceptJob(
  order: z.infer<typeof JobRequest>,
  fence: number,
  with_: Acceptance,
): Promise<AcceptedJob> {
  const { identity, config, keys, archive } = with_
  if (Date.parse(order.expiresAt) <= with_.now)
    throw refused(
      'runner.job-expired',
      `the job expired at ${order.expiresAt}`,
      'Comment `/slipway apply` to queue it again.',
    )
  const offer = identity.repositories.find((known) => known.repository === order.repository)
  if (offer === undefined)
    throw refused(
      'runner.denied',
      `this runner was not enrolled for repository ${order.repository}`,
      'Enrol it with a token for that repository.',
    )
  if (order.planner !== PLANNER)
    throw refused(
      'runner.planner',
      `the plan was made with planner version ${order.planner}, but this runner has version ${PLANNER}`,
      order.planner > PLANNER ? 'Upgrade the runner.' : 'Upgrade the app.',
    )

  const mirror = with_.mirror(order.repository)
  const tip = await mirror.fetch()
  if (!(await mirror.isAncestor(order.commit, tip)))
    throw refused(
      'runner.not-merged',
      `commit ${order.commit.slice(0, 12)} is not on ${offer.branch}`,
      'Merge it first.',
    )
  const newest = appliedCommit(keys, order.repository, order.cluster)
  if (newest !== undefined && newest !== order.commit && !(await mirror.isAncestor(newest, order.commit)))
    throw refused(
      'runner.older-commit',
      `commit ${order.commit.slice(0, 12)} is not a descendant of the last applied commit, ${newest.slice(0, 12)}`,
      `If you mean to roll back, or the branch was rewritten, remove ${keys.path(appliedFile(order.repository, order.cluster))} on the runner.`,
    )

  const file = clusterFile(order.cluster)
  const text = await mirror.readFile(order.commit, file)
  if (text === undefined)
    throw refused(
      'runner.no-spec',
      `${file} is not in commit ${order.commit.slice(0, 12)}`,
      'Merge a commit that has it.',
    )
  // A job that was already started here may finish, as it would if the file changed during the run.
  if (newest !== order.commit && (await mirror.readFile(tip, file)) !== text)
    throw refused(
      'runner.changed-since',
      `${file} was changed on ${offer.branch} after commit ${order.commit.slice(0, 12)}`,
      'No action needed: the latest commit is planned automatically.',
    )
  const { spec: parsed, problems } = parseClusterSpec(text, file, { repository: repositoryOf(offer) })
  if (parsed === undefined || problems.length > 0)
    throw refused(
      'runner.spec',
      problems.map((problem) => `${problem.file}:${problem.line}: ${problem.what}`).join('; '),
      'Fix the spec in a new pull request.',
    )
  const facts =
    order.factsHash === undefined
      ? noFacts(order.cluster)
      : archive.byHash(order.repository, order.cluster, order.factsHash)
  if (facts === undefined)
    throw refused(
      'runner.facts-unknown',
      'the plan was made with facts that this runner did not upload',
      'Comment `/slipway plan`, then `/slipway apply`.',
    )

  const spec = resolveVersions(parsed, facts)
  const drawn = blueprint(spec)
  const planned = planCluster(spec, drawn, facts)
  if (planned.plan === undefined || planned.problems.length > 0)
    throw refused(
      'runner.plan',
      planned.problems.map((problem) => problem.what).join('; '),
      planned.problems[0]?.remedy ?? 'Fix the spec in a new pull request.',
    )
  if (planned.plan.digest !== order.planDigest)
    throw refused(
      'runner.digest',
      `the runner computed plan ${planned.plan.digest.slice(0, 12)} for commit ${order.commit.slice(0, 12)}, but the app requested ${order.planDigest.slice(0, 12)}`,
      'Check that the app and the runner are the same version, then comment `/slipway plan`.',
    )
  // Prefer the plan's violations, which are more specific.
  const refusals = policyProblems(planned.plan, facts, offer.fullName, config)
  const denied =
    refusals.length > 0 ? refusals : [...siteProblems(spec, offer.fullName, config), ...backupProblems(spec, config)]
  if (denied.length > 0)
    throw denied.length === 1
      ? denied[0]!
      : refused('runner.denied', denied.map((problem) => problem.what).join('; '), denied[0]!.remedy ?? '')
  return { order, fence, spec, blueprint: drawn, facts, plan: planned.plan }
}

/** Records a commit as applied, so that applying an older one needs manual action on the runner. */
export function recordAppliedCommit(job: AcceptedJob, keys: Keystore): void {
  keys.write(appliedFile(job.order.repository, job.order.cluster), `${job.order.commit}\n`)
}

function refused(code: string, what: string, remedy: string): Problem {
  return new Problem({ code, what, remedy, retry: 'later' })
}
